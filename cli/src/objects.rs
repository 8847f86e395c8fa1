//! The commands for named objects, such as `bellwether rule` and `bellwether receiver`.
//!
//! All kinds have the same routes, so objects stay untyped JSON here, and the node validates them.

mod apply;
mod kind;
mod secret;
#[cfg(test)]
mod tests;

use clap::{Args, Subcommand};
use config::yaml::to_yaml;
use serde_json::{Value, json};

use crate::{
    alerting::{print_list, texts},
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{items, names, text},
    text::printable,
};
pub(crate) use apply::{ApplyArgs, run as apply};
pub(crate) use kind::STATUS_PAGE;
use kind::{DASHBOARD, Kind, OBJECTIVE, RECEIVER, RULE, SCHEDULE, SCRAPE_JOB, SECRET};

/// The text that the node returns in place of a password, token or webhook URL.
const REDACTED: &str = "***";

/// The commands for each kind of object, which are flattened into the top level.
#[derive(Debug, Clone, Subcommand)]
pub enum ObjectsCommand {
    /// Manage groups of alerting and recording rules
    #[command(subcommand, alias = "rules", mut_subcommands(|verb| RULE.with_examples(verb)))]
    Rule(Verb),
    /// Manage the receivers of notifications
    #[command(subcommand, alias = "receivers", mut_subcommands(|verb| RECEIVER.with_examples(verb)))]
    Receiver(Verb),
    /// Manage on-call schedules
    #[command(subcommand, alias = "schedules", mut_subcommands(|verb| SCHEDULE.with_examples(verb)))]
    Schedule(Verb),
    /// Manage availability objectives (SLOs)
    #[command(subcommand, alias = "objectives", mut_subcommands(|verb| OBJECTIVE.with_examples(verb)))]
    Objective(Verb),
    /// Manage the jobs that scrape Prometheus metrics
    #[command(subcommand, alias = "scrape-jobs", mut_subcommands(|verb| SCRAPE_JOB.with_examples(verb)))]
    ScrapeJob(Verb),
    /// Manage saved dashboards
    #[command(subcommand, alias = "dashboards", mut_subcommands(|verb| DASHBOARD.with_examples(verb)))]
    Dashboard(Verb),
    /// Store passwords and tokens in the cluster; their values cannot be read back
    #[command(subcommand, alias = "secrets", mut_subcommands(|verb| SECRET.with_examples(verb)))]
    Secret(SecretCommand),
}

/// The subcommands that every kind has.
#[derive(Debug, Clone, Subcommand)]
pub enum Verb {
    /// List the objects and their owners: api or config
    List,
    /// Print one object as YAML, which `apply` accepts
    Get(NameArgs),
    /// Create or replace an object from a YAML or JSON file
    Apply(ApplyArgs),
    /// Delete an object that the API owns
    Delete(NameArgs),
}

/// The subcommands of `secret`.
#[derive(Debug, Clone, Subcommand)]
pub enum SecretCommand {
    /// Create or replace a secret; the value comes from a prompt, standard input or a file
    Set(secret::SetArgs),
    /// The subcommands that every kind has.
    #[command(flatten)]
    Common(Verb),
}

/// The argument of `get` and `delete`.
#[derive(Debug, Clone, Args)]
pub struct NameArgs {
    /// Name of the object
    name: String,
}

/// Runs a command for one kind of object.
pub async fn run(
    command: &ObjectsCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (kind, verb) = match command {
        ObjectsCommand::Rule(verb) => (&RULE, verb),
        ObjectsCommand::Receiver(verb) => (&RECEIVER, verb),
        ObjectsCommand::Schedule(verb) => (&SCHEDULE, verb),
        ObjectsCommand::Objective(verb) => (&OBJECTIVE, verb),
        ObjectsCommand::ScrapeJob(verb) => (&SCRAPE_JOB, verb),
        ObjectsCommand::Dashboard(verb) => (&DASHBOARD, verb),
        ObjectsCommand::Secret(SecretCommand::Common(verb)) => (&SECRET, verb),
        ObjectsCommand::Secret(SecretCommand::Set(args)) => {
            return secret::set(args, client, output).await;
        }
    };
    match verb {
        Verb::List => list(kind, client, output).await,
        Verb::Get(args) => get(kind, &args.name, client, output).await,
        Verb::Apply(args) => apply(kind, args, client, output).await,
        Verb::Delete(args) => delete(kind, &args.name, client, output).await,
    }
}

async fn list(kind: &Kind, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&kind.path(), &[], &Query::new()).await?.body;
    // Dashboards are listed as a bare array.
    let objects = items(json.get("items").unwrap_or(&json));
    let if_empty =
        format!("There are no {}s; see `bellwether {} --help`.", kind.noun, kind.command);
    let names = names(objects, |object| text(object, "name"));
    print_list(&json, names, (&kind.table(objects), &if_empty), output)
}

/// Prints one object.
pub(crate) async fn get(
    kind: &Kind,
    name: &str,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let json = client.get(&kind.path(), &[name], &Query::new()).await?.body;
    output.show(&json, |_| vec![name.to_owned()], |_| to_yaml(&json))?;
    if json.to_string().contains(REDACTED) {
        note(&format!(
            "note: keys are shown as {REDACTED}; before you apply this, replace each with its value or a *_secret key"
        ));
    }
    Ok(Verdict::Good)
}

/// Deletes one object.
pub(crate) async fn delete(
    kind: &Kind,
    name: &str,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let response = client.delete(&kind.path(), &[name]).await?.body;
    let line = format!("Deleted the {} {}.\n", kind.noun, printable(name));
    output.show(&json!({"deleted": name}), |_| vec![name.to_owned()], |_| line)?;
    note_problems(&response);
    Ok(Verdict::Good)
}

/// Prints the warnings in the response to a change, and a note for each node that does not run the change.
pub(crate) fn note_problems(response: &Value) {
    for line in problems(response) {
        note(&printable(&line));
    }
}

fn problems(response: &Value) -> Vec<String> {
    let warnings = texts(&response["warnings"], "detail");
    let warnings = warnings.iter().map(|warning| format!("warning: {warning}"));
    let nodes = items(&response["nodes"]).iter().filter(|node| text(node, "state") != "ok");
    warnings.chain(nodes.map(node_note)).collect()
}

fn node_note(node: &Value) -> String {
    let state = match text(node, "state") {
        "failed" => "cannot run the change".to_owned(),
        "stale" => "has configuration files that differ from the cluster's".to_owned(),
        other => format!("is {other}"),
    };
    let head = format!("note: node {} {state}", text(node, "name"));
    let reasons = texts(&node["problems"], "detail");
    if reasons.is_empty() { head } else { format!("{head}: {}", reasons.join("; ")) }
}
