//! `bellwether subscription`: manages the subscriptions on a sink's topic.

use api_types::sinks::{SinkView, SubscriptionView};
use clap::{Args, Subcommand};
use model::delivery::SubscribeFrom;

use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    prompt::confirm,
    rows::{decode, names, or_dash},
    sinks::SINKS,
    table::TableView,
    text::{grouped, printable},
};

/// `bellwether subscription`.
#[derive(Debug, Args)]
pub struct SubscriptionsArgs {
    /// Name of the sink [default: the only one that has subscriptions]
    #[arg(long, global = true, value_name = "NAME")]
    sink: Option<String>,
    #[command(subcommand)]
    command: SubscriptionsCommand,
}

/// The subcommands of `bellwether subscription`.
#[derive(Debug, Subcommand)]
enum SubscriptionsCommand {
    /// List subscriptions with their backlog of unacknowledged events
    #[command(after_help = "Examples:\n  \
        bellwether subscription list\n  \
        bellwether subscription list -o json | jq '.[] | select(.backlog > 1000) | .name'")]
    List,
    /// Create a subscription, so that events are retained for it before its first consumer connects
    #[command(after_help = "Examples:\n  \
        bellwether subscription create pager\n  \
        bellwether subscription create report --from oldest")]
    Create {
        /// Name of the subscription
        #[arg(value_name = "SUBSCRIPTION")]
        name: String,
        /// Event to start with
        #[arg(long, value_name = "oldest|latest|TIME", default_value = "latest")]
        from: SubscribeFrom,
    },
    /// Move a subscription's position to redeliver or skip events
    #[command(after_help = "Examples:\n  \
        bellwether subscription reset report --to oldest\n  \
        bellwether subscription reset pager --to 2027-01-31T22:00:00Z")]
    Reset {
        /// Name of the subscription
        #[arg(value_name = "SUBSCRIPTION")]
        name: String,
        /// Event to continue with
        #[arg(long, value_name = "oldest|latest|TIME")]
        to: SubscribeFrom,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Delete a subscription; its consumers must be disconnected
    #[command(after_help = "Example:\n  bellwether subscription delete report")]
    Delete {
        /// Name of the subscription
        #[arg(value_name = "SUBSCRIPTION")]
        name: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// Runs a `subscriptions` subcommand.
pub async fn run(
    args: &SubscriptionsArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let sink = match &args.sink {
        Some(sink) => sink.clone(),
        None => {
            default_sink(&decode::<Vec<_>>(&client.get(&SINKS, &[], &Query::new()).await?.body)?)?
        }
    };
    match &args.command {
        SubscriptionsCommand::List => list(&sink, client, output).await,
        SubscriptionsCommand::Create { name, from } => {
            let query = vec![("from", from.to_string())];
            client.put(&SINKS, &[&sink, "subscriptions", name], &query).await?;
            done(&format!("{} is created; events are retained for it from now on", printable(name)))
        }
        SubscriptionsCommand::Reset { name, to, yes } => {
            let what = format!("{} continues with {}", printable(name), describe_position(*to));
            if !yes && !confirm(&what)? {
                return unchanged();
            }
            let query = vec![("to", to.to_string())];
            client.post(&SINKS, &[&sink, "subscriptions", name, "reset"], &query).await?;
            done(&what)
        }
        SubscriptionsCommand::Delete { name, yes } => {
            let what = format!("events will no longer be retained for {}", printable(name));
            if !yes && !confirm(&what)? {
                return unchanged();
            }
            client.delete(&SINKS, &[&sink, "subscriptions", name]).await?;
            done(&format!("{} is deleted", printable(name)))
        }
    }
}

/// Returns true if sinks of this kind have subscriptions. The node that the CLI talks to may be another build.
fn has_subscriptions(kind: &str) -> bool {
    kind == "pulsar"
}

/// Returns the name of the only sink that has subscriptions.
fn default_sink(sinks: &[SinkView]) -> Result<String, CliError> {
    let topics = sinks.iter().filter(|sink| sink.kind.as_deref().is_some_and(has_subscriptions));
    let names: Vec<&str> = topics.map(|sink| &*sink.name).collect();
    match &names[..] {
        [only] => Ok((*only).to_owned()),
        [] => Err(CliError::Failed(
            "no sink has subscriptions; see `bellwether sink list`".to_owned(),
        )),
        several => Err(CliError::Failed(format!(
            "there are several sinks; choose one with --sink: {}",
            several.join(", ")
        ))),
    }
}

async fn list(sink: &str, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&SINKS, &[sink, "subscriptions"], &Query::new()).await?.body;
    let found: Vec<SubscriptionView> = decode(&json)?;
    output.show_table(&json, names(&found, |one| &one.name), &table(&found))?;
    Ok(Verdict::Good)
}

fn table(found: &[SubscriptionView]) -> TableView {
    let headings = ["NAME", "KIND", "CONSUMERS", "BACKLOG", "LAST ACKNOWLEDGED"];
    let mut table = TableView::new(&headings);
    for one in found {
        table.row([
            &one.name,
            &or_dash(one.kind.as_ref()),
            &one.consumers.to_string(),
            &grouped(one.backlog),
            &or_dash(one.last_acknowledged),
        ]);
    }
    table
}

fn describe_position(from: SubscribeFrom) -> String {
    match from {
        SubscribeFrom::Oldest => "the oldest stored event".to_owned(),
        SubscribeFrom::Latest => "the next new event, and skips those before".to_owned(),
        SubscribeFrom::Time(time) => format!("the events since {time}"),
    }
}

fn done(what: &str) -> Result<Verdict, CliError> {
    note(what);
    Ok(Verdict::Good)
}

fn unchanged() -> Result<Verdict, CliError> {
    note("nothing was changed");
    Ok(Verdict::Bad)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    #[test]
    fn only_sink_with_subscriptions_is_selected_by_default() {
        let sink = |name: &str, kind: &str| fixture(&json!({"name": name, "kind": kind}));
        let of = |sinks: Vec<SinkView>| default_sink(&sinks);
        assert_eq!(of(vec![sink("file", "file"), sink("p", "pulsar")]).unwrap(), "p");
        let none = of(vec![sink("file", "file")]).unwrap_err().to_string();
        assert!(none.contains("no sink has subscriptions"), "{none}");
        let several = of(vec![sink("p", "pulsar"), sink("q", "pulsar")]).unwrap_err().to_string();
        assert_eq!(several, "there are several sinks; choose one with --sink: p, q");
    }
}
