//! `bellwether incidents`.

use api_types::alerting::IncidentView;
use clap::Subcommand;
use model::{Millis, WallTime};
use serde_json::{Value, json};

use super::{lines, print_list};
use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
    rows::decode,
    table::TableView,
    text::{age_of, now, printable_lines},
};

const PATH: [&str; 3] = ["api", "v1", "incidents"];

/// The subcommands of `incidents`.
#[derive(Debug, Clone, Subcommand)]
pub enum IncidentsCommand {
    /// List the latest incidents
    #[command(after_help = "Example:\n  bellwether incident list --open")]
    List {
        /// Only unresolved incidents
        #[arg(long)]
        open: bool,
        /// Maximum number of incidents [default: 30]
        #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_000))]
        limit: Option<u16>,
    },
    /// The subcommands that act on one incident.
    #[command(flatten)]
    One(IncidentCommand),
}

/// The subcommands that act on one incident.
#[derive(Debug, Clone, Subcommand)]
pub enum IncidentCommand {
    /// Show an incident's timeline, impact, runbook and earlier incidents with the same cause
    #[command(after_help = "Example:\n  bellwether incidents show 12")]
    Show {
        /// Incident number
        id: u64,
    },
    /// Print an incident report in Markdown
    #[command(after_help = "Example:\n  bellwether incidents report 12 > incident-12.md")]
    Report {
        /// Incident number
        id: u64,
    },
    /// Acknowledge an incident, which stops repeat notifications and escalation
    #[command(
        visible_alias = "acknowledge",
        after_help = "Example:\n  bellwether incidents ack 12 --for 2h --comment 'replacing the disk'"
    )]
    Ack {
        /// Incident number
        id: u64,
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
    #[command(after_help = "Example:\n  bellwether incidents release 12")]
    Release {
        /// Incident number
        id: u64,
    },
}

fn incident_duration(incident: &IncidentView) -> String {
    let ended = incident.ended_at.as_deref().and_then(WallTime::parse_rfc3339);
    age_of(&incident.started_at, ended.unwrap_or_else(now))
}

pub(super) async fn list(
    open: bool,
    limit: u16,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let all = client
        .get(&PATH, &[], &vec![("open", open.to_string()), ("limit", limit.to_string())])
        .await?
        .body;
    let mut table =
        TableView::new(&["ID", "STATE", "SEVERITY", "AGE", "LASTED", "ACKNOWLEDGED BY", "TITLE"]);
    let incidents: Vec<IncidentView> = decode(&all)?;
    for row in &incidents {
        table.row([
            &row.id.to_string(),
            &row.state,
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
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let change = async |id: &u64, body: Option<&Value>| {
        client.write(&[&PATH[..], &[&id.to_string()]].concat(), "acknowledgement", body).await
    };
    let response = match command {
        IncidentCommand::Show { id } => client.get(&PATH, &[&id.to_string()], &Vec::new()).await?,
        IncidentCommand::Release { id } => change(id, None).await?,
        IncidentCommand::Ack { id, comment, lasts, by } => {
            let [by, comment] =
                [by, comment].map(|text| text.as_ref().filter(|text| !text.is_empty()));
            change(id, Some(&json!({"by": by, "comment": comment, "for_seconds": lasts.map(|lasts| lasts.0.div_ceil(1_000))}))).await?
        }
        IncidentCommand::Report { id } => {
            let report = client
                .text(&[&PATH[..], &[&id.to_string(), "report"]].concat(), &Vec::new())
                .await?;
            return output.print(&printable_lines(&report)).map(|()| Verdict::Good);
        }
    };
    let incident: IncidentView = decode(&response.body)?;
    output.show(
        &response.body,
        |_| vec![incident.id.to_string()],
        |_| format_incident(&incident),
    )?;
    Ok(Verdict::Good)
}

fn format_incident(incident: &IncidentView) -> String {
    let more = match incident.impact.saturating_sub(incident.affected.len()) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    let notified = Some(incident.notified.join(", ")).filter(|all| !all.is_empty());
    let earlier: Vec<String> = incident.similar.iter().map(ToString::to_string).collect();
    let facts = [
        ("State", format!("{}, for {}", incident.state, incident_duration(incident))),
        ("Acknowledged by", incident.acknowledged_by.clone().unwrap_or_default()),
        ("Cause", incident.cause.clone()),
        ("Affected", incident.affected.join(", ") + &more),
        ("Notified", notified.unwrap_or_else(|| "none".to_owned())),
        ("Reason", incident.not_notified.clone().unwrap_or_default()),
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
    let all = all.chain([String::new()]).chain(timeline(incident));
    lines(&all.collect::<Vec<_>>())
}

pub(super) fn timeline(incident: &IncidentView) -> impl Iterator<Item = String> {
    incident.timeline.iter().map(|moment| {
        let times =
            if moment.times == 1 { String::new() } else { format!(" ({} times)", moment.times) };
        format!("  {:.19}Z  {}{times}", moment.at, moment.text)
    })
}
