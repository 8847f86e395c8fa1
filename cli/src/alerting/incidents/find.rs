//! Finds incidents by name, label and time among the latest ones. The API has no such filters.

use alerts::Matchers;
use api_types::alerting::IncidentView;
use clap::Args;
use model::{Millis, WallTime};
use serde_json::Value;

use super::PATH;
use crate::{
    args::{Spelling, matchers},
    client::Client,
    error::CliError,
    output::note,
    rows::{decode, items},
    short_names::{NamedMachine, display},
    text::now,
};

/// The most that a node returns.
const MAX_INCIDENTS: u16 = 1_000;
/// The number of matches that an error lists.
const MAX_LISTED: usize = 10;

/// The filters of `incident list`.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Filter {
    /// Only incidents with an alert that has these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = matchers)]
    selector: Option<Matchers>,
    /// Only incidents that were open within this duration
    #[arg(long, value_name = "DURATION")]
    since: Option<Millis>,
}

impl Filter {
    pub(super) async fn fetch(
        &self,
        open: bool,
        limit: u16,
        client: &Client,
    ) -> Result<Value, CliError> {
        if self.selector.is_none() && self.since.is_none() {
            return latest(open, limit, client).await;
        }
        let all = latest(open, MAX_INCIDENTS, client).await?;
        let mut found = Vec::new();
        for json in items(&all) {
            if found.len() < usize::from(limit) && self.includes(&decode(json)?) {
                found.push(json.clone());
            }
        }
        if found.len() < usize::from(limit) && items(&all).len() >= usize::from(MAX_INCIDENTS) {
            note(&format!("note: only the last {MAX_INCIDENTS} incidents were searched"));
        }
        Ok(Value::Array(found))
    }

    fn includes(&self, incident: &IncidentView) -> bool {
        let ended = incident.ended_at.as_deref().and_then(WallTime::parse_rfc3339);
        let is_recent =
            self.since.zip(ended).is_none_or(|(span, ended)| ended >= now().minus(span));
        let has_alert = |selector: &Matchers| {
            incident.alerts.iter().any(|alert| selector.matches(&alert.labels))
        };
        is_recent && self.selector.as_ref().is_none_or(has_alert)
    }
}

async fn latest(open: bool, limit: u16, client: &Client) -> Result<Value, CliError> {
    let query = vec![("open", open.to_string()), ("limit", limit.to_string())];
    Ok(client.get(&PATH, &[], &query).await?.body)
}

/// Returns the number that an argument stands for: itself, or that of the only open incident with this name.
pub(super) async fn number(
    name: &str,
    spelling: Spelling,
    client: &Client,
) -> Result<String, CliError> {
    if let Ok(number) = name.parse::<u64>() {
        if number == 0 || i64::try_from(number).is_err() {
            let detail = format!("there is no incident {number}; see `bellwether incident list`");
            return Err(CliError::Failed(detail));
        }
        return Ok(number.to_string());
    }
    let mut found: Vec<IncidentView> = decode(&latest(true, MAX_INCIDENTS, client).await?)?;
    let mut names = vec![name.to_owned()];
    if !found.iter().any(|incident| is_named(incident, name))
        && let Some(machine) = NamedMachine::fetch(name, client).await?
    {
        names.extend(machine.views.into_iter().map(String::from));
    }
    found.retain(|incident| names.iter().any(|name| is_named(incident, name)));
    // In version 0.3.0, anything but a number was a usage error.
    let error = match spelling {
        Spelling::Former => CliError::Usage,
        Spelling::Current => CliError::Failed,
    };
    match &found[..] {
        [only] => Ok(only.id.to_string()),
        [] => Err(error(format!(
            "no open incident has a resource or alert named {name:?}; see `bellwether incident list`"
        ))),
        several => {
            let line = |incident: &IncidentView| format!("\n  {}  {}", incident.id, incident.title);
            let listed: String = several.iter().take(MAX_LISTED).map(line).collect();
            Err(error(format!(
                "{name:?} matches {} open incidents; use a number:{listed}",
                several.len()
            )))
        }
    }
}

fn is_named(incident: &IncidentView, name: &str) -> bool {
    let labels = incident
        .alerts
        .iter()
        .flat_map(|alert| ["resource_id", "alertname"].map(|key| alert.labels.get(key)));
    // `affected` is left out: it also has dependents that are healthy.
    let mut subjects = labels.flatten().chain([&incident.cause]);
    let suffix = format!(":{name}");
    incident.title == name
        || incident.machine.as_deref() == Some(name)
        || subjects
            .any(|id| id == name || id.ends_with(&suffix) || display(&incident.names, id) == name)
}
