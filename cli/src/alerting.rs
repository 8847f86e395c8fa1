//! The CLI commands for alerts, incidents, silences and receivers.

mod incidents;
pub(crate) mod notify;
mod on_call;
mod silence;
mod status_page;
mod uptime;

use std::slice;

use api_types::{alerting::WhyView, alertmanager::AlertView};
use clap::{Args, Subcommand};
pub(crate) use incidents::IncidentsCommand;
use model::ResourceId;
use serde_json::Value;

use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, items, names, or_dash, text},
    short_names,
    table::TableView,
    text::{age, now, printable},
};

/// The alerting commands, which are flattened into the top level.
#[derive(Debug, Clone, Subcommand)]
pub enum AlertingCommand {
    /// List firing alerts and their receivers
    Alerts(AlertsArgs),
    /// Add, list, test and delete the receivers of notifications
    #[command(subcommand)]
    Notify(notify::NotifyCommand),
    /// List, show and handle incidents (alerts grouped by root cause)
    #[command(
        visible_alias = "incident",
        after_help = "Examples:\n  bellwether incidents                   list the latest incidents\n  bellwether incidents show 12           show the timeline, impact and runbook\n  bellwether incidents ack 12 --for 2h   stop repeats and escalation"
    )]
    Incidents {
        /// Only unresolved incidents
        #[arg(long)]
        open: bool,
        /// Maximum number of incidents
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=1_000))]
        limit: u16,
        /// What to do with one incident; without it, incidents are listed.
        #[command(subcommand)]
        command: Option<IncidentsCommand>,
    },
    /// Mute notifications for a period, without changing health or uptime
    #[command(subcommand, alias = "silences")]
    Silence(silence::SilenceCommand),
    /// Explain why an alert sent no notification: silences, inhibition, grouping and routing
    #[command(
        after_help = "Examples:\n  bellwether why-not database:orders\n  bellwether why-not HighErrorRate"
    )]
    WhyNot {
        /// A resource ID, an alert name or fingerprint, or an incident number
        #[arg(value_name = "ID")]
        id: String,
    },
    /// Show who is on call, list shifts, and override them
    #[command(
        after_help = "Examples:\n  bellwether on-call                              show who is on call now\n  bellwether on-call override duty bob --for 8h   put bob on call"
    )]
    OnCall {
        /// What to do with one schedule; without it, the current shifts are listed.
        #[command(subcommand)]
        command: Option<on_call::OnCallCommand>,
    },
    /// Show the uptime of resources, and how much of the period was monitored
    Uptime(uptime::UptimeArgs),
    /// Manage public status pages, and publish incidents on them
    #[command(subcommand)]
    StatusPage(status_page::StatusPageCommand),
}

/// `bellwether alerts`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether alerts\n  bellwether alerts severity=critical 'team=~shop|web'"
)]
pub struct AlertsArgs {
    /// Only alerts whose labels match, such as team=shop
    #[arg(value_name = "MATCHER")]
    matchers: Vec<String>,
}

/// Runs an alerting command.
pub async fn run(
    command: &AlertingCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        AlertingCommand::Alerts(args) => alerts(args, client, output).await,
        AlertingCommand::Incidents { open, limit, command } => match command {
            None => incidents::list(*open, *limit, client, output).await,
            // The flags may stand before or after `list`.
            Some(IncidentsCommand::List { open: also_open, limit: own_limit }) => {
                let limit = own_limit.unwrap_or(*limit);
                incidents::list(*open || *also_open, limit, client, output).await
            }
            Some(IncidentsCommand::Stats(args)) => {
                incidents::statistics::run(args, client, output).await
            }
            Some(IncidentsCommand::One(command)) => incidents::run(command, client, output).await,
        },
        AlertingCommand::Silence(command) => silence::run(command, client, output).await,
        AlertingCommand::Notify(command) => notify::run(command, client, output).await,
        AlertingCommand::WhyNot { id } => why_not(id, client, output).await,
        AlertingCommand::OnCall { command } => on_call::run(command.as_ref(), client, output).await,
        AlertingCommand::Uptime(args) => uptime::run(args, client, output).await,
        AlertingCommand::StatusPage(command) => status_page::run(command, client, output).await,
    }
}

/// Returns the value of `key` for each object in a list. String items are returned as they are.
pub fn texts(list: &Value, key: &str) -> Vec<String> {
    items(list)
        .iter()
        .map(|one| one.as_str().unwrap_or_else(|| text(one, key)).to_owned())
        .collect()
}

/// Prints a list as a table, or `if_empty` if it has no items.
pub fn print_list(
    all: &Value,
    names: Vec<String>,
    (table, if_empty): (&TableView, &str),
    output: &Output,
) -> Result<Verdict, CliError> {
    let is_empty = names.is_empty();
    output.show(
        all,
        |_| names,
        |output| {
            if is_empty {
                note(if_empty);
                return String::new();
            }
            output.table(table)
        },
    )?;
    Ok(Verdict::Good)
}

async fn alerts(args: &AlertsArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    for matcher in &args.matchers {
        matcher.parse::<alerts::Matchers>().map_err(CliError::Failed)?;
    }
    let all = client
        .get(
            &["api", "v2", "alerts"],
            &[],
            &args.matchers.iter().map(|one| ("filter", one.clone())).collect(),
        )
        .await?
        .body;
    let mut rows: Vec<AlertView> = decode(&all)?;
    let fingerprints = names(&rows, |row| &row.fingerprint);
    rows.sort_by_key(|row| (label(row, "severity") != "critical", row.starts_at));
    let mut table =
        TableView::new(&["ALERT", "SEVERITY", "AGE", "STATE", "INCIDENT", "RECEIVERS", "SUMMARY"]);
    for row in &rows {
        let state = match &row.acknowledged_by {
            _ if !row.status.silenced_by.is_empty() => "silenced".to_owned(),
            _ if !row.status.inhibited_by.is_empty() => "inhibited".to_owned(),
            Some(by) => format!("acknowledged by {by}"),
            None => "firing".to_owned(),
        };
        table.row([
            label(row, "alertname"),
            label(row, "severity"),
            &age(row.starts_at, now()),
            &state,
            &or_dash(Some(row.incident).filter(|number| *number > 0)),
            &names(&row.receivers, |receiver| &receiver.name).join(","),
            row.annotations.get("summary").unwrap_or(&alerts::format_labels(&row.labels)),
        ]);
    }
    let verdict = print_list(&all, fingerprints, (&table, "No alerts are firing."), output)?;
    notify::warn_if_no_one_is_notified(client).await;
    Ok(verdict)
}

fn label<'a>(alert: &'a AlertView, name: &str) -> &'a str {
    alert.labels.get(name).map_or("", String::as_str)
}

/// Fetches the explanation for `id`. Alert names and incident numbers take precedence over short names of resources.
async fn fetch_explanation(id: &str, client: &Client) -> Result<Value, CliError> {
    const PATH: [&str; 3] = ["api", "v1", "why-not"];
    let json = client.get(&PATH, &[id], &Vec::new()).await?.body;
    let WhyView { remarks: notes, alerts, incidents } = decode(&json)?;
    let is_empty = notes.is_empty() && alerts.is_empty() && incidents.is_empty();
    if is_empty && let Ok(mut resource) = ResourceId::new(id) {
        short_names::resolve(slice::from_mut(&mut resource), client).await?;
        if resource.as_str() != id {
            return Ok(client.get(&PATH, &[resource.as_str()], &Vec::new()).await?.body);
        }
    }
    Ok(json)
}

async fn why_not(id: &str, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = fetch_explanation(id, client).await?;
    let WhyView { remarks: notes, alerts, incidents } = decode(&json)?;
    let mut parts = Vec::from_iter(Some(notes).filter(|lines| !lines.is_empty()));
    for alert in &alerts {
        let head = format!("{} is {}:", alerts::format_labels(&alert.labels), alert.state);
        let reasons = alert.reasons.iter().map(|reason| format!("  - {reason}"));
        parts.push([head].into_iter().chain(reasons).collect());
    }
    for incident in &incidents {
        let head = format!("Incident {}, {}: {}", incident.id, incident.state, incident.title);
        parts.push([head].into_iter().chain(incidents::timeline(incident)).collect());
    }
    if parts.is_empty() {
        return Err(CliError::Failed(format!(
            "no resource, rule, alert or incident matches {id:?}; see `bellwether alerts`"
        )));
    }
    output.show(
        &json,
        |_| names(&alerts, |alert| &alert.fingerprint),
        |_| parts.iter().map(|part| lines(part)).collect::<Vec<_>>().join("\n"),
    )?;
    Ok(Verdict::Good)
}

/// Sanitises the lines for a terminal, and joins them.
pub fn lines(all: &[String]) -> String {
    all.iter().map(|line| printable(line) + "\n").collect()
}
