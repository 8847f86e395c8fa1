//! The verbs of `bellwether team` with which a team runs itself.

use std::slice;

use api_types::{
    access::{CreatedTokenView, MemberRemovalView, TeamMemberListView, TeamMemberView},
    config::ExportView,
};
use clap::Subcommand;
use model::access::Role;
use serde_json::{Value, json};

use crate::{
    args::Format,
    client::{Client, Query, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    table::TableView,
    text::printable,
    time::local,
};

pub(crate) const TEAMS: [&str; 3] = ["api", "v1", "teams"];

/// The verbs of `bellwether team` for its members.
#[derive(Debug, Clone, Subcommand)]
pub enum MemberCommand {
    /// Add a user to a team, or change the membership; for a new user, print the invitation link
    #[command(
        after_help = "Examples:\n  bellwether team invite shop ann --manager\n  bellwether team invite shop bob --role viewer"
    )]
    Invite {
        /// Name of the team
        team: String,
        /// Name to sign in with, in lower case
        user: String,
        /// Role in the team: viewer, reporter or operator [default: unchanged, and operator for a new member]
        #[arg(long)]
        role: Option<Role>,
        /// Let the user manage the team's members, tokens and agents
        #[arg(long)]
        manager: bool,
        /// Make a manager an ordinary member
        #[arg(long, conflicts_with = "manager")]
        no_manager: bool,
    },
    /// Remove a user from a team, and list the team's tokens that the user has created
    #[command(after_help = "Example:\n  bellwether team remove shop bob --revoke-tokens")]
    Remove {
        /// Name of the team
        team: String,
        /// Name of the user
        user: String,
        /// Also revoke those tokens
        #[arg(long)]
        revoke_tokens: bool,
        /// Only show what the removal affects
        #[arg(long)]
        dry_run: bool,
    },
    /// List the members of a team
    #[command(after_help = "Example:\n  bellwether team members shop")]
    Members {
        /// Name of the team
        team: String,
    },
}

/// Invites, removes or lists the members of a team.
pub async fn run(
    command: &MemberCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        MemberCommand::Invite { team, user, role, manager, no_manager } => {
            let mut body = json!({});
            if let Some(role) = role {
                body["role"] = json!(role.as_str());
            }
            if *manager || *no_manager {
                body["manager"] = json!(manager);
            }
            let path = [&TEAMS[..], &[team.as_str(), "members"]].concat();
            show_member(&client.write(&path, user, Some(&body)).await?.body, output)?;
        }
        MemberCommand::Remove { team, user, revoke_tokens, dry_run } => {
            let query = query_of([
                ("revoke_tokens", revoke_tokens.then(|| "true".to_owned())),
                ("dry_run", dry_run.then(|| "true".to_owned())),
            ]);
            let rest = [team.as_str(), "members", user.as_str()];
            let json = client.delete_where(&TEAMS, &rest, &query).await?.body;
            let MemberRemovalView { tokens, tokens_revoked, warnings } = decode(&json)?;
            output.show(&json, |_| Vec::new(), |_| String::new())?;
            let verb = if *dry_run { "would be" } else { "is" };
            note(&printable(&format!("{user} {verb} removed from {team}")));
            note_warnings(&warnings);
            note_tokens(&tokens, user, tokens_revoked);
        }
        MemberCommand::Members { team } => {
            let json = client.get(&TEAMS, &[team, "members"], &Query::new()).await?.body;
            let TeamMemberListView { items } = decode(&json)?;
            output.show_table(&json, names(&items, |member| &member.user), &table(&items))?;
        }
    }
    Ok(Verdict::Good)
}

fn show_member(json: &Value, output: &Output) -> Result<(), CliError> {
    let member: TeamMemberView = decode(json)?;
    note_warnings(&member.warnings);
    let Some((link, until)) = member.invitation_url.as_ref().zip(member.invitation_expires_at)
    else {
        return output.show_table(
            json,
            vec![member.user.clone()],
            &table(slice::from_ref(&member)),
        );
    };
    output.show(json, |_| vec![link.clone()], |_| format!("{}\n", printable(link)))?;
    if output.format == Format::Table {
        let user = printable(&member.user);
        note(&format!("Send this link to {user}. It works once, until {}.", local(until)));
    }
    if link.starts_with('/') {
        note("Put the node's URL in front of the link, or set `alerts.external_url`.");
    }
    Ok(())
}

fn table(members: &[TeamMemberView]) -> TableView {
    let mut table = TableView::new(&["USER", "ROLE", "MANAGER", "STATE"]);
    for member in members {
        let manager = if member.manager { "yes" } else { "no" }.to_owned();
        table.row([&member.user, &member.role, &manager, &member.state]);
    }
    table
}

/// Prints the warnings about a change of a user.
pub(crate) fn note_warnings(warnings: &[String]) {
    for warning in warnings {
        note(&format!("warning: {}", printable(warning)));
    }
}

/// Says what has become of the tokens of someone who leaves.
pub(crate) fn note_tokens(tokens: &[CreatedTokenView], user: &str, are_revoked: bool) {
    for CreatedTokenView { id, name, kind } in tokens {
        let (what, command) = match kind.as_str() {
            "enrolment" => (format!("the enrolment token {id}"), "agent token"),
            _ => (format!("the token {id} ({name})"), "token"),
        };
        note(&printable(&if are_revoked {
            format!("{what} is revoked")
        } else {
            format!(
                "warning: {user} has created {what}, which works until `bellwether {command} delete {id}`"
            )
        }));
    }
}

/// Prints a team's resources and objects as one file.
pub async fn export(team: &str, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&TEAMS, &[team, "export"], &Query::new()).await?.body;
    let ExportView { document, yaml, omitted } = decode(&json)?;
    output.show(&document, |_| Vec::new(), |_| yaml)?;
    for line in omitted {
        note(&printable(&format!("left out: {line}")));
    }
    Ok(Verdict::Good)
}
