//! `bellwether approval`.

use api_types::approvals::{ApprovalListView, ApprovalView};
use clap::Subcommand;

use crate::{
    client::{APPROVALS, Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, decode_each, items, names},
    table::TableView,
    text::{age, now, printable},
    time::local,
};

/// `bellwether approval`.
#[derive(Debug, Subcommand)]
pub enum ApprovalCommand {
    /// List the changes that wait for a second admin, or are approved and not made yet
    #[command(after_help = "Example:\n  bellwether approval list")]
    List,
    /// Show what a change would do
    #[command(after_help = "Example:\n  bellwether approval get 3f9a1c0b2d4e")]
    Get {
        /// Approval ID from `approval list`
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Approve another admin's change; it is made when that admin repeats the command
    #[command(after_help = "Example:\n  bellwether approval approve 3f9a1c0b2d4e")]
    Approve {
        /// Approval ID from `approval list`
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Reject a change, or withdraw your own
    #[command(after_help = "Example:\n  bellwether approval reject 3f9a1c0b2d4e")]
    Reject {
        /// Approval ID from `approval list`
        #[arg(value_name = "ID")]
        id: String,
    },
}

/// Lists, shows, approves or rejects changes.
pub async fn run(
    command: &ApprovalCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        ApprovalCommand::List => {
            let json = client.get(&APPROVALS, &[], &Query::new()).await?.body;
            let ApprovalListView { items } = decode(&json)?;
            output.show_table(&json, names(&items, |one| &one.id), &table(&items))?;
        }
        ApprovalCommand::Get { id } => {
            let list = client.get(&APPROVALS, &[], &Query::new()).await?.body;
            let all = decode_each::<ApprovalView>(items(&list).to_vec())?;
            let Some((approval, json)) = all.iter().find(|(one, _)| one.id == *id) else {
                return Err(CliError::Failed(format!(
                    "there is no approval {}; see `bellwether approval list`",
                    printable(id)
                )));
            };
            output.show(json, |_| vec![id.clone()], |_| describe(approval))?;
        }
        ApprovalCommand::Approve { id } => {
            let json = client.post(&APPROVALS, &[id, "approve"], &Query::new()).await?.body;
            let approval: ApprovalView = decode(&json)?;
            output.show(&json, |_| vec![id.clone()], |_| describe(&approval))?;
            note(&format!("{} can now repeat the command", printable(&approval.requested_by)));
        }
        ApprovalCommand::Reject { id } => {
            client.delete(&APPROVALS, &[id]).await?;
            note(&format!("{} is rejected", printable(id)));
        }
    }
    Ok(Verdict::Good)
}

fn state(approval: &ApprovalView) -> String {
    let approver = approval.approved_by.as_ref();
    approver.map_or_else(|| "pending".to_owned(), |name| format!("approved by {name}"))
}

fn table(approvals: &[ApprovalView]) -> TableView {
    let mut table = TableView::new(&["ID", "STATE", "REQUESTED BY", "AGE", "CHANGE"]);
    for one in approvals {
        let age = age(one.requested_at, now());
        table.row([&one.id, &state(one), &one.requested_by, &age, &one.summary]);
    }
    table
}

fn describe(approval: &ApprovalView) -> String {
    let mut lines = vec![
        format!("Change     {}", approval.summary),
        format!("Requested  by {} at {}", approval.requested_by, local(approval.requested_at)),
        format!("Expires    {}", local(approval.expires_at)),
        format!("State      {}", state(approval)),
    ];
    lines.extend(approval.details.iter().map(|line| format!("  {line}")));
    lines.iter().map(|line| printable(line) + "\n").collect()
}
