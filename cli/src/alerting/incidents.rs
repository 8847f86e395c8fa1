//! `bellwether incident`.

mod find;
pub(super) mod statistics;

use std::collections::BTreeMap;

use api_types::alerting::IncidentView;
use clap::Subcommand;
use model::{Millis, WallTime};
use serde_json::{Value, json};

use super::{lines, print_list};
use crate::{
    adjust::hint,
    args::{Spelling, label},
    client::Client,
    error::{CliError, Verdict},
    logs::{self, LogsArgs},
    members::TEAMS,
    output::{Output, note},
    rows::decode,
    short_names::display,
    table::TableView,
    text::{age_of, now, printable, printable_lines},
    time::local,
    user::USERS,
};
pub(super) use find::Filter;

const PATH: [&str; 3] = ["api", "v1", "incidents"];

/// The subcommands of `incident`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum IncidentsCommand {
    /// List the latest incidents
    #[command(after_help = "Example:\n  bellwether incident list --open")]
    List {
        /// Only unresolved incidents
        #[arg(long)]
        open: bool,
        /// Maximum number of incidents [default: 30]
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_000))]
        limit: Option<u16>,
        #[command(flatten)]
        filter: Filter,
    },
    /// Show response times, pages and the noisiest causes of a month, per team
    Stats(statistics::StatisticsArgs),
    /// The subcommands that act on one incident.
    #[command(flatten)]
    One(IncidentCommand),
}

/// The subcommands that act on one incident.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum IncidentCommand {
    /// Show an incident's timeline, notes, impact, runbook and earlier incidents with the same cause
    #[command(alias = "show", after_help = "Example:\n  bellwether incident get 12")]
    Get {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
    },
    /// Show an incident's lines from the log stores
    #[command(after_help = "Example:\n  bellwether incident logs 12 --limit 20")]
    Logs {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
        #[command(flatten)]
        lines: LogsArgs,
    },
    /// Print an incident report in Markdown
    #[command(after_help = "Example:\n  bellwether incident report 12 > incident-12.md")]
    Report {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
    },
    /// Acknowledge an incident, which stops repeat notifications and escalation
    #[command(
        visible_alias = "acknowledge",
        after_help = "Example:\n  bellwether incident ack shop --for 2h --comment 'replacing the disk'"
    )]
    Ack {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
        /// Comment for the timeline
        #[arg(long, value_name = "TEXT")]
        comment: Option<String>,
        /// End the acknowledgement and notify again after this duration
        #[arg(long = "for", value_name = "SPAN")]
        lasts: Option<Millis>,
        /// Your name, if the node does not require authentication
        #[arg(long, env = "USER", value_name = "NAME")]
        by: Option<String>,
    },
    /// Unacknowledge an incident and notify its receivers again
    #[command(after_help = "Example:\n  bellwether incident release 12")]
    Release {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
    },
    /// Add a note to an incident, also after it has ended
    #[command(
        after_help = "Example:\n  bellwether incident note 12 'alert on disk growth' --follow-up"
    )]
    Note {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
        /// Text of the note
        text: String,
        /// List the note under the follow-ups of the report
        #[arg(long)]
        follow_up: bool,
        /// Your name, if the node does not require authentication
        #[arg(long, env = "USER", value_name = "NAME")]
        by: Option<String>,
    },
    /// Set the person who is responsible for an incident
    #[command(after_help = "Example:\n  bellwether incident assign 12 ann")]
    Assign {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
        /// Name of the assignee
        #[arg(required_unless_present = "nobody")]
        name: Option<String>,
        /// Remove the assignee
        #[arg(long, conflicts_with = "name")]
        nobody: bool,
        /// Your name, if the node does not require authentication
        #[arg(long, env = "USER", value_name = "NAME")]
        by: Option<String>,
    },
    /// Open an incident by hand, which notifies like an alert until it is closed
    #[command(
        alias = "open",
        after_help = "Example:\n  bellwether incident create 'Checkout fails' -l team=shop"
    )]
    Create {
        /// The problem in one line
        title: String,
        /// Label that selects the routes; can be repeated
        #[arg(short, long = "label", value_name = "KEY=VALUE", value_parser = label)]
        labels: Vec<(String, String)>,
        /// Value of the label `severity` [default: critical]
        #[arg(long)]
        severity: Option<String>,
        /// Your name, if the node does not require authentication
        #[arg(long, env = "USER", value_name = "NAME")]
        by: Option<String>,
    },
    /// Close an incident that was opened by hand
    #[command(after_help = "Example:\n  bellwether incident close 12 --comment 'rolled back'")]
    Close {
        /// Incident number, or the name of its resource or alert
        #[arg(value_name = "INCIDENT")]
        id: String,
        /// Comment for the timeline
        #[arg(long, value_name = "TEXT")]
        comment: Option<String>,
        /// Your name, if the node does not require authentication
        #[arg(long, env = "USER", value_name = "NAME")]
        by: Option<String>,
    },
}

fn non_empty(text: Option<&str>) -> Option<&str> {
    text.filter(|text| !text.is_empty())
}

fn incident_duration(incident: &IncidentView) -> String {
    let ended = incident.ended_at.as_deref().and_then(WallTime::parse_rfc3339);
    age_of(&incident.started_at, ended.unwrap_or_else(now))
}

pub(super) async fn list(
    open: bool,
    limit: u16,
    filter: &Filter,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let all = filter.fetch(open, limit, client).await?;
    let mut table =
        TableView::new(&["ID", "STATE", "SEVERITY", "AGE", "LASTED", "ACKNOWLEDGED BY", "TITLE"]);
    let incidents: Vec<IncidentView> = decode(&all)?;
    for row in &incidents {
        let state = match row.muted.as_ref().filter(|mute| mute.kind != "acknowledgement") {
            Some(mute) => format!("{}, {}", row.state, super::mute::brief(mute)),
            None => row.state.clone(),
        };
        table.row([
            &row.id.to_string(),
            &state,
            &row.severity,
            &age_of(&row.started_at, now()),
            &incident_duration(row),
            row.acknowledged_by.as_deref().unwrap_or_default(),
            &row.title,
        ]);
    }
    print_list(
        &all,
        incidents.iter().map(|incident| incident.id.to_string()).collect(),
        (&table, if open { "There are no open incidents." } else { "There are no incidents." }),
        output,
    )
}

pub(super) async fn run(
    command: &IncidentCommand,
    spelling: Spelling,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let write = async |id: &str, part: &str, body: Option<&Value>| {
        let number = find::number(id, spelling, client).await?;
        client.write(&[&PATH[..], &[number.as_str()]].concat(), part, body).await
    };
    let post = async |id: &str, part: &str, body: &Value| {
        let number = find::number(id, spelling, client).await?;
        client.create(&[&PATH[..], &[number.as_str(), part]].concat(), body).await
    };
    let response = match command {
        IncidentCommand::Get { id } => {
            client.get(&PATH, &[&find::number(id, spelling, client).await?], &Vec::new()).await?
        }
        IncidentCommand::Logs { id, lines } => {
            return logs::run(
                &PATH,
                &find::number(id, spelling, client).await?,
                lines,
                client,
                output,
            )
            .await;
        }
        IncidentCommand::Release { id } => write(id, "acknowledgement", None).await?,
        IncidentCommand::Ack { id, comment, lasts, by } => {
            let seconds = lasts.map(|lasts| lasts.0.div_ceil(1_000));
            let comment = non_empty(comment.as_deref());
            let body =
                json!({"by": non_empty(by.as_deref()), "comment": comment, "for_seconds": seconds});
            write(id, "acknowledgement", Some(&body)).await?
        }
        IncidentCommand::Note { id, text, follow_up, by } => {
            let body =
                json!({"by": non_empty(by.as_deref()), "text": text, "follow_up": follow_up});
            post(id, "notes", &body).await?
        }
        IncidentCommand::Assign { id, name, by, .. } => {
            let body = json!({"by": non_empty(by.as_deref()), "assignee": name});
            let response = write(id, "assignee", Some(&body)).await?;
            warn_if_unknown("user", &USERS, name.as_deref(), client).await;
            response
        }
        IncidentCommand::Create { title, labels, severity, by } => {
            let labels: BTreeMap<_, _> = labels.iter().cloned().collect();
            let body = json!({"by": non_empty(by.as_deref()), "title": title, "severity": severity, "labels": labels});
            let response = client.create(&PATH, &body).await?;
            warn_if_unknown("team", &TEAMS, labels.get("team").map(String::as_str), client).await;
            response
        }
        IncidentCommand::Close { id, comment, by } => {
            let body =
                json!({"by": non_empty(by.as_deref()), "comment": non_empty(comment.as_deref())});
            post(id, "close", &body).await?
        }
        IncidentCommand::Report { id } => {
            let number = find::number(id, spelling, client).await?;
            let report = client
                .text(&[&PATH[..], &[number.as_str(), "report"]].concat(), &Vec::new())
                .await?;
            return output.print(&printable_lines(&report)).map(|()| Verdict::Good);
        }
    };
    let incident: IncidentView = decode(&response.body)?;
    let hints = match command {
        IncidentCommand::Get { .. } => hint::of_incident(&incident, client).await,
        _ => String::new(),
    };
    output.show(
        &response.body,
        |_| vec![incident.id.to_string()],
        |_| format_incident(&incident) + &hints,
    )?;
    Ok(Verdict::Good)
}

/// Warns of a name that is not in the list at `path`. Any name is valid, so there is no warning if the list is empty or
/// the caller may not read it.
async fn warn_if_unknown(noun: &str, path: &[&str], name: Option<&str>, client: &Client) {
    let Some(name) = name else { return };
    let Ok(response) = client.get(path, &[], &Vec::new()).await else { return };
    let Some(known) = response.body["items"].as_array() else { return };
    if !known.is_empty() && !known.iter().any(|item| item["name"] == name) {
        note(&printable(&format!(
            "warning: `bellwether {noun} list` has no {noun} {name}; check the spelling"
        )));
    }
}

fn format_incident(incident: &IncidentView) -> String {
    let more = match incident.impact.saturating_sub(incident.affected.len()) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let notified = Some(incident.notified.join(", ")).filter(|all| !all.is_empty());
    let earlier: Vec<String> = incident.similar.iter().map(ToString::to_string).collect();
    let affected: Vec<&str> =
        incident.affected.iter().map(|id| display(&incident.names, id)).collect();
    // An acknowledgement has its own line.
    let muted = incident.muted.as_ref().filter(|mute| mute.kind != "acknowledgement");
    let reason =
        incident.not_notified.as_ref().filter(|text| Some(*text) != muted.map(|mute| &mute.text));
    let duration = incident_duration(incident);
    let state = match incident.ended_at {
        Some(_) => format!("{} after {duration}", incident.state),
        None => format!("{}, began {duration} ago", incident.state),
    };
    let facts = [
        ("State", state),
        ("Acknowledged by", incident.acknowledged_by.clone().unwrap_or_default()),
        ("Assignee", incident.assignee.clone().unwrap_or_default()),
        ("Machine", incident.machine.clone().unwrap_or_default()),
        ("Cause", display(&incident.names, &incident.cause).to_owned()),
        ("Other team", incident.outside_cause.clone().unwrap_or_default()),
        ("Affected", affected.join(", ") + &more),
        ("Notified", notified.unwrap_or_else(|| "none".to_owned())),
        ("Muted", muted.map(|mute| mute.text.clone()).unwrap_or_default()),
        ("Reason", reason.cloned().unwrap_or_default()),
        ("Runbook", incident.runbook.clone().unwrap_or_default()),
        ("Earlier", earlier.join(", ")),
    ];
    let facts = facts
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("{:17}{value}", format!("{name}:")));
    let head = format!("Incident {}: {}", incident.id, incident.title);
    let links =
        incident.links.iter().map(|link| format!("{:17}{}: {}", "Link:", link.name, link.url));
    let all = [head].into_iter().chain(facts).chain(links);
    let all = all.chain([String::new()]).chain(timeline(incident)).chain(notes(incident));
    lines(&all.collect::<Vec<_>>())
}

fn notes(incident: &IncidentView) -> Vec<String> {
    let mut all = Vec::new();
    for note in &incident.notes {
        let kind = if note.follow_up { "Follow-up" } else { "Note" };
        all.extend([String::new(), format!("{kind} by {} at {}:", note.by, local(&note.at))]);
        all.extend(note.text.lines().map(|line| format!("  {line}")));
    }
    all
}

pub(super) fn timeline(incident: &IncidentView) -> impl Iterator<Item = String> {
    incident.timeline.iter().map(|moment| {
        let times =
            if moment.times == 1 { String::new() } else { format!(" ({} times)", moment.times) };
        format!("  {}  {}{times}", local(&moment.at), moment.text)
    })
}
