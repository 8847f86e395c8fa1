//! The CLI commands for alerts, incidents, silences and receivers.

mod incidents;
pub(crate) mod mute;
pub(crate) mod notify;
pub(crate) mod on_call;
mod silence;
mod silence_target;
pub(crate) mod status_page;
pub mod uptime;

use alerts::Matchers;
use api_types::{alerting::WhyView, alertmanager::AlertView};
use clap::{Args, Subcommand};
pub(crate) use incidents::IncidentsCommand;
use serde_json::Value;

use crate::{
    args::{Spelling, matchers},
    client::Client,
    error::{CliError, Verdict},
    objects::kind::SILENCE,
    output::{Output, note},
    rows::{decode, items, names, or_dash, text},
    short_names,
    table::TableView,
    text::{age, now, printable},
};

/// The alerting commands, which are flattened into the top level.
#[derive(Debug, Clone, Subcommand)]
pub enum AlertingCommand {
    /// List firing alerts, and explain why one sent no notification
    #[command(alias = "alerts")]
    Alert {
        /// The arguments of `list`, which is the default.
        #[command(flatten)]
        list: AlertsArgs,
        /// The verb.
        #[command(subcommand)]
        command: Option<AlertCommand>,
    },
    /// List, acknowledge and handle incidents (alerts grouped by root cause)
    #[command(
        after_help = "Examples:\n  bellwether incident list --open         list unresolved incidents\n  bellwether incident get 12              show the timeline, impact and runbook\n  bellwether incident ack shop --for 2h   stop repeats and escalation"
    )]
    Incident(IncidentArgs),
    /// Former name of `incident`
    Incidents(IncidentArgs),
    /// Mute notifications for a period, without changing health or uptime
    #[command(subcommand, alias = "silences", mut_subcommands(|verb| SILENCE.with_examples(verb)))]
    Silence(silence::SilenceCommand),
    /// Former name of `receiver`
    #[command(subcommand)]
    Notify(notify::NotifyCommand),
    /// Former name of `alert explain`
    WhyNot(ExplainArgs),
    /// Former name of `schedule on-call` and related verbs
    OnCall {
        /// What to do with one schedule; without it, the current shifts are listed.
        #[command(subcommand)]
        command: Option<on_call::OnCallCommand>,
    },
}

/// `bellwether incident`.
#[derive(Debug, Clone, Args)]
pub struct IncidentArgs {
    /// Only unresolved incidents
    #[arg(long)]
    open: bool,
    /// Maximum number of incidents
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    limit: u16,
    /// What to do with one incident; without it, incidents are listed.
    #[command(subcommand)]
    command: Option<IncidentsCommand>,
}

/// `bellwether alert`.
#[derive(Debug, Clone, Subcommand)]
pub enum AlertCommand {
    /// List firing alerts and their receivers
    #[command(
        after_help = "Examples:\n  bellwether alert list\n  bellwether alert list -l severity=critical -l 'team=~shop|web'"
    )]
    List(AlertsArgs),
    /// Explain why an alert sent no notification: maintenance, silences, inhibition, grouping and routing
    Explain(ExplainArgs),
}

/// `bellwether alert list`.
#[derive(Debug, Clone, Args)]
pub struct AlertsArgs {
    /// Only alerts with these labels, such as team=shop; can be repeated
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = matchers)]
    selector: Vec<Matchers>,
    /// The former spelling of --selector
    #[arg(hide = true)]
    matchers: Vec<String>,
}

impl AlertsArgs {
    fn filters(&self) -> Vec<String> {
        [matcher_texts(&self.selector), self.matchers.clone()].concat()
    }
}

/// `bellwether alert explain`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether alert explain database:orders\n  bellwether alert explain HighErrorRate"
)]
pub struct ExplainArgs {
    /// The ID or name of a resource, an alert name or fingerprint, or an incident number
    #[arg(value_name = "ID")]
    id: String,
}

/// Formats each matcher as the API takes it: `team="shop"`.
fn matcher_texts(selectors: &[Matchers]) -> Vec<String> {
    let all = selectors.iter().flat_map(|selector| &selector.0);
    let braced = all.map(|matcher| Matchers(vec![matcher.clone()]).to_string());
    braced.map(|text| text.trim_matches(['{', '}']).to_owned()).collect()
}

/// Runs an alerting command.
pub async fn run(
    command: &AlertingCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        AlertingCommand::Alert { list, command } => match command {
            None => alerts(&list.filters(), client, output).await,
            Some(AlertCommand::List(args)) => {
                alerts(&[list.filters(), args.filters()].concat(), client, output).await
            }
            Some(AlertCommand::Explain(args)) => why_not(&args.id, client, output).await,
        },
        AlertingCommand::Incident(args) => incident(args, Spelling::Current, client, output).await,
        AlertingCommand::Incidents(args) => incident(args, Spelling::Former, client, output).await,
        AlertingCommand::Silence(command) => silence::run(command, client, output).await,
        AlertingCommand::Notify(command) => notify::run(command, client, output).await,
        AlertingCommand::WhyNot(args) => why_not(&args.id, client, output).await,
        AlertingCommand::OnCall { command } => on_call::run(command.as_ref(), client, output).await,
    }
}

async fn incident(
    IncidentArgs { open, limit, command }: &IncidentArgs,
    spelling: Spelling,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        None => incidents::list(*open, *limit, &incidents::Filter::default(), client, output).await,
        // The flags may stand before or after `list`.
        Some(IncidentsCommand::List { open: also_open, limit: own_limit, filter }) => {
            let limit = own_limit.unwrap_or(*limit);
            incidents::list(*open || *also_open, limit, filter, client, output).await
        }
        Some(IncidentsCommand::Stats(args)) => {
            incidents::statistics::run(args, client, output).await
        }
        Some(IncidentsCommand::One(command)) => {
            incidents::run(command, spelling, client, output).await
        }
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

async fn alerts(filters: &[String], client: &Client, output: &Output) -> Result<Verdict, CliError> {
    for matcher in filters {
        matcher.parse::<Matchers>().map_err(CliError::Failed)?;
    }
    let all = client
        .get(
            &["api", "v2", "alerts"],
            &[],
            &filters.iter().map(|one| ("filter", one.clone())).collect(),
        )
        .await?
        .body;
    let mut rows: Vec<AlertView> = decode(&all)?;
    let fingerprints = names(&rows, |row| &row.fingerprint);
    rows.sort_by_key(|row| (label(row, "severity") != "critical", row.starts_at));
    let mut table =
        TableView::new(&["ALERT", "SEVERITY", "AGE", "STATE", "INCIDENT", "RECEIVERS", "SUMMARY"]);
    for row in &rows {
        let state = match (&row.muted, &row.acknowledged_by) {
            (Some(muted), _) => mute::brief(muted),
            // A node of version 0.4.0 does not send `muted`.
            _ if !row.status.silenced_by.is_empty() => "silenced".to_owned(),
            _ if !row.status.inhibited_by.is_empty() => "inhibited".to_owned(),
            (None, Some(by)) => format!("acknowledged by {by}"),
            (None, None) => "firing".to_owned(),
        };
        let receivers: Vec<String> =
            row.receivers.iter().map(|receiver| receiver_title(&receiver.name)).collect();
        table.row([
            label(row, "alertname"),
            label(row, "severity"),
            &age(row.starts_at, now()),
            &state,
            &or_dash(Some(row.incident).filter(|number| *number > 0)),
            &receivers.join(","),
            row.annotations.get("summary").unwrap_or(&alerts::format_labels(&row.labels)),
        ]);
    }
    let verdict = print_list(&all, fingerprints, (&table, "No alerts are firing."), output)?;
    notify::warn_if_no_one_is_notified(client).await;
    Ok(verdict)
}

/// The target of a team's route is no receiver that users could look up.
fn receiver_title(name: &str) -> String {
    let Some(team) = name.strip_prefix(alerts::TEAM_PREFIX) else { return name.to_owned() };
    match team.split_once(':') {
        Some((team, alerts)) => format!("team {team} ({alerts})"),
        None => format!("team {team}"),
    }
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
    if !is_empty {
        return Ok(json);
    }
    let resources = match short_names::ids_of(id, client).await {
        Err(CliError::Usage(_)) => Vec::new(),
        found => found?,
    };
    let mut parts = Vec::new();
    for resource in resources.iter().filter(|resource| resource.as_str() != id) {
        parts.push(client.get(&PATH, &[resource.as_str()], &Vec::new()).await?.body);
    }
    Ok(parts.into_iter().reduce(merge_explanations).unwrap_or(json))
}

/// Adds the explanation of another view of a machine. They share incidents, and the remarks about the node.
fn merge_explanations(mut all: Value, mut other: Value) -> Value {
    for (key, more) in other.as_object_mut().into_iter().flatten() {
        if let (Some(Value::Array(known)), Value::Array(mut more)) =
            (all.get_mut(key.as_str()), more.take())
        {
            more.retain(|item| !known.contains(item));
            known.append(&mut more);
        }
    }
    all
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
            "no resource, rule, alert or incident matches {id:?}; see `bellwether alert list`"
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
