//! `bellwether receiver`: the verbs and arguments that only receivers have.

mod add;

use alerts::{Matchers, channel_title};
use api_types::receivers::{ReceiverTestView, ReceiversView};
use clap::{Args, Subcommand};
use reqwest::Method;
use serde_json::{Value, json};
use series::{RESOURCE_LABELS, label_name};

use super::{lines, matcher_texts, print_list};
use crate::{
    args::matchers,
    client::{Client, Query},
    error::{CliError, Verdict},
    objects::{
        self, CommonVerb, NameArgs, Verb,
        edit::{EditArgs, edit},
        kind::RECEIVER,
        settings::Assignment,
    },
    output::{Output, note},
    rows::{decode, items, names, or_dash},
    short_names,
    table::TableView,
    text::{age, now, printable},
};

const PATH: [&str; 3] = ["api", "v1", "receivers"];
const ADD: &str = "run `bellwether receiver create NAME URL`";
/// The labels of a health alert that are neither labels of its resource nor among [`RESOURCE_LABELS`].
const ALERT_LABELS: [&str; 4] = ["alertname", "severity", "instance", "region"];

/// `bellwether receiver`.
#[derive(Debug, Clone, Subcommand)]
pub enum ReceiverCommand {
    #[command(flatten)]
    Verb(Verb<add::AddArgs, EditReceiverArgs>),
    /// Send a test message; exits 1 if it is not delivered
    #[command(after_help = "Example:\n  bellwether receiver test ops")]
    Test {
        /// A receiver, or a schedule to test the receiver on call
        receiver: String,
    },
}

/// `bellwether receiver edit`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether receiver edit ops\n  bellwether receiver edit ops -l team=shop\n\nAn integration that you leave unchanged keeps its URL and keys."
)]
pub struct EditReceiverArgs {
    #[command(flatten)]
    edit: EditArgs,
    /// Notify it only of alerts with these labels; an empty selector stands for all alerts
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = matchers, conflicts_with = "file")]
    selector: Vec<Matchers>,
}

/// `bellwether notify`, the former name of `receiver`.
#[derive(Debug, Clone, Subcommand)]
pub enum NotifyCommand {
    /// Former name of `receiver create`
    Add(add::AddArgs),
    /// Former name of `receiver list`
    List,
    /// Former name of `receiver test`
    Test(NameArgs),
    /// Former name of `receiver delete`
    Delete(NameArgs),
}

pub(crate) async fn run_receiver(
    command: &ReceiverCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let verb = match command {
        ReceiverCommand::Test { receiver } => return test(receiver, client, output).await,
        ReceiverCommand::Verb(verb) => verb,
    };
    match verb {
        Verb::Create(args) => add::run(args, client, output).await,
        Verb::Edit(EditReceiverArgs { edit: args, selector }) => {
            let mut args = args.clone();
            if !selector.is_empty() {
                args.set.push(Assignment::new("matchers", &json!(matcher_texts(selector))));
            }
            edit(&RECEIVER, &args, client, output).await
        }
        Verb::Delete(args) => {
            let verdict = objects::delete(&RECEIVER, args, client, output).await?;
            if !args.dry_run {
                warn_if_no_one_is_notified(client).await;
            }
            Ok(verdict)
        }
        Verb::Common(CommonVerb::List) => list(client, output).await,
        Verb::Common(verb) => objects::run_common(&RECEIVER, verb, client, output).await,
    }
}

pub(super) async fn run(
    command: &NotifyCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        NotifyCommand::Add(args) => add::run(args, client, output).await,
        NotifyCommand::List => list(client, output).await,
        NotifyCommand::Test(args) => test(&args.name, client, output).await,
        NotifyCommand::Delete(NameArgs { name: receiver }) => {
            client.delete(&PATH, &[receiver]).await?;
            note(&format!("Deleted the receiver {}.", printable(receiver)));
            warn_if_no_one_is_notified(client).await;
            Ok(Verdict::Good)
        }
    }
}

/// Ignores errors, because older nodes do not have this route.
pub(crate) async fn warn_if_no_one_is_notified(client: &Client) {
    if let Ok(response) = client.get(&PATH, &[], &Query::new()).await
        && let Some(reason) = response.body["warning"].as_str()
    {
        note(&format!("warning: no one will be notified: {}; {ADD}", printable(reason)));
    }
}

/// Warns if no resource has the labels that a receiver selects, which is usually a typo. Errors are ignored, because
/// the receiver is saved.
pub(crate) async fn warn_if_nothing_matches(texts: &[String], client: &Client) {
    let parsed = texts.iter().filter_map(|text| text.parse::<Matchers>().ok());
    let mut wanted = Matchers(parsed.flat_map(|matchers| matchers.0).collect());
    wanted.0.retain(|one| {
        !ALERT_LABELS.contains(&&*one.name) && !RESOURCE_LABELS.contains(&&*one.name)
    });
    if wanted.0.is_empty() {
        return;
    }
    let Ok(rows) = short_names::select(None, "labels", client).await else { return };
    let is_match = |row: &Value| {
        let labels = row["labels"].as_object().into_iter().flatten();
        let labels =
            labels.filter_map(|(key, value)| Some((label_name(key), value.as_str()?.to_owned())));
        wanted.matches(&labels.collect())
    };
    if !rows.iter().any(is_match) {
        note(&printable(&format!(
            "warning: no resource has the labels {wanted}, so this receiver gets only alerts that have them from a \
             rule or metric; check their spelling"
        )));
    }
}

async fn list(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&PATH, &[], &Query::new()).await?.body;
    let ReceiversView { items, .. } = decode(&json)?;
    let mut table = TableView::new(&["RECEIVER", "KIND", "ALERTS", "LAST SENT", "OWNER", "ERROR"]);
    for one in &items {
        let alerts = match one.version {
            _ if one.contacts_only => "none (contact methods only)".to_owned(),
            _ if !one.routed => "none (no route)".to_owned(),
            None => "as configured".to_owned(),
            Some(_) if one.matchers.is_empty() => "all".to_owned(),
            Some(_) => one.matchers.join(","),
        };
        let sent = or_dash(one.last_success.map(|at| format!("{} ago", age(at, now()))));
        table.row([
            &one.name,
            &one.kinds.join(","),
            &alerts,
            &sent,
            one.declared_in.as_ref().unwrap_or(&one.managed_by),
            &or_dash(one.last_error.clone()),
        ]);
    }
    let if_empty = format!("There are no receivers; {ADD}.");
    print_list(&json, names(&items, |one| &one.name), (&table, &if_empty), output)
}

async fn test(receiver: &str, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let path = (&PATH[..], &[receiver, "test"][..]);
    let json = client.apply(Method::POST, path, &Query::new(), &Value::Null).await?.body;
    let outcomes: Vec<ReceiverTestView> = decode(&json)?;
    let line = |one: &ReceiverTestView| match &one.error {
        None => format!("{}: sent", channel_title(&one.integration)),
        Some(error) => format!("{}: failed: {error}", channel_title(&one.integration)),
    };
    let text = lines(&outcomes.iter().map(line).collect::<Vec<_>>());
    output.show(&json, |_| names(&outcomes, |one| &one.integration), |_| text)?;
    if let Ok(all) = client.get(&PATH, &[], &Query::new()).await
        && items(&all.body["items"])
            .iter()
            .any(|one| one["name"] == receiver && one["routed"] == false)
    {
        note(&format!(
            "warning: no route leads to {}, so it gets no alerts; add it to `route`",
            printable(receiver)
        ));
    }
    Ok(if outcomes.iter().all(|one| one.error.is_none()) { Verdict::Good } else { Verdict::Bad })
}
