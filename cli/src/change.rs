//! `bellwether change`.

use std::time::Duration;

use api_types::changes::{ChangeListView, ChangeRecordView, NewChange};
use clap::{Args, Subcommand};
use model::{Millis, ResourceId, WallTime};
use serde_json::json;

use crate::{
    actions::start::retry,
    args::selector,
    client::{Client, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    short_names,
    table::TableView,
    text::{now, printable},
    time::{self, local},
};

const CHANGES: [&str; 3] = ["api", "v1", "changes"];
/// The API's maximum.
const PAGE_SIZE: usize = 1_000;
/// Long enough for an election, so that one does not fail a pipeline.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);

/// `bellwether change`.
#[derive(Debug, Subcommand)]
pub enum ChangeCommand {
    /// Record a deployment or business event; a retry records nothing new
    #[command(
        after_help = "Examples:\n  bellwether change create \"Deploy shop 1.4.2\" -l team=shop\n  bellwether change create \"Newsletter sent\" --kind campaign"
    )]
    Create(CreateArgs),
    /// List deployments, rollouts, failovers and other changes, newest first
    #[command(
        after_help = "Examples:\n  bellwether change list --since 90d -l team=shop\n  bellwether change list --kind inventory"
    )]
    List(ListArgs),
    /// Delete a change
    #[command(after_help = "Example:\n  bellwether change delete 3f9a1c0b2d4e5f60")]
    Delete {
        /// Change ID from `change list`
        #[arg(value_name = "ID")]
        id: String,
    },
}

/// `bellwether change create`.
#[derive(Debug, Args)]
pub struct CreateArgs {
    /// One line that describes the change
    title: String,
    /// Labels of the resources that it concerns [default: all]
    #[arg(short = 'l', long, value_parser = selector)]
    selector: Option<String>,
    /// The one resource that it concerns
    #[arg(long, value_name = "ID", conflicts_with = "selector")]
    resource: Option<ResourceId>,
    /// A word such as campaign or migration [default: deployment]
    #[arg(long)]
    kind: Option<String>,
    /// Further text
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// A link, such as to the run of the pipeline
    #[arg(long)]
    url: Option<String>,
    /// Time of the change, in local time or RFC 3339 [default: now]
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    at: Option<WallTime>,
    /// Record only one change with this key, such as the ID of the pipeline's run
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
}

/// `bellwether change list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Only changes within this duration up to now
    #[arg(long, value_name = "SPAN", conflicts_with = "from")]
    since: Option<Millis>,
    /// Earliest time, in local time or RFC 3339
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    from: Option<WallTime>,
    /// Latest time
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    to: Option<WallTime>,
    /// Only changes that concern resources with these labels
    #[arg(short = 'l', long, value_parser = selector)]
    selector: Option<String>,
    /// Only changes that concern this resource or its direct dependencies
    #[arg(long, value_name = "ID")]
    resource: Option<ResourceId>,
    /// Only this kind; inventory lists the daily resource counts
    #[arg(long)]
    kind: Option<String>,
    /// Maximum number of changes
    #[arg(long, default_value_t = 100, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,
}

/// Records, lists or deletes changes.
pub async fn run(
    command: ChangeCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        ChangeCommand::Create(args) => Box::pin(create(args, client, output)).await?,
        ChangeCommand::List(args) => Box::pin(list(args, client, output)).await?,
        ChangeCommand::Delete { id } => {
            client.delete(&CHANGES, &[&id]).await?;
            let text = format!("Deleted change {}\n", printable(&id));
            output.show(&json!({"id": id}), |_| vec![id.clone()], |_| text.clone())?;
        }
    }
    Ok(Verdict::Good)
}

async fn create(mut args: CreateArgs, client: &Client, output: &Output) -> Result<(), CliError> {
    match short_names::resolve(args.resource.as_mut_slice(), client).await {
        // A reporter cannot search resources. The node then resolves the name, as it does for a push.
        Err(CliError::Api(response)) if response.status == 403 => {}
        other => other?,
    }
    let change = NewChange {
        title: args.title,
        selector: args.selector,
        resource_id: args.resource.map(|id| id.to_string()),
        kind: args.kind,
        description: args.description,
        url: args.url,
        at: args.at.map(|at| at.to_string()),
    };
    let body = json!(change);
    let key = args.idempotency_key;
    let send = async || match &key {
        Some(key) => client.create_once(&CHANGES, &body, key).await,
        None => client.create(&CHANGES, &body).await,
    };
    let json = retry(RETRY_TIMEOUT, send).await?;
    let stored: ChangeRecordView = decode(&json)?;
    let line =
        format!("Recorded change {} for {} at {}", stored.id, target(&stored), local(&stored.at));
    output.show(&json, |_| vec![stored.id.clone()], |_| printable(&line) + "\n")
}

async fn list(mut args: ListArgs, client: &Client, output: &Output) -> Result<(), CliError> {
    short_names::resolve(args.resource.as_mut_slice(), client).await?;
    let from = args.since.map(|span| now().minus(span).max(WallTime(0))).or(args.from);
    let limit = args.limit as usize;
    let mut all = ChangeListView::default();
    loop {
        let query = query_of([
            ("from", from.map(|time| time.to_string())),
            ("to", args.to.map(|time| time.to_string())),
            ("selector", args.selector.clone()),
            ("resource_id", args.resource.as_ref().map(ToString::to_string)),
            ("kind", args.kind.clone()),
            ("limit", Some(PAGE_SIZE.min(limit - all.items.len()).to_string())),
            ("continue", all.next.take()),
        ]);
        let page: ChangeListView = decode(&client.get(&CHANGES, &[], &query).await?.body)?;
        all.next = page.next.filter(|_| !page.items.is_empty());
        all.items.extend(page.items);
        all.warning = all.warning.or(page.warning);
        if all.next.is_none() || all.items.len() >= limit {
            break;
        }
    }
    let mut table = TableView::new(&["ID", "TIME", "KIND", "FOR", "BY", "TITLE"]);
    for one in &all.items {
        let by = if one.by.is_empty() { "-" } else { one.by.as_str() };
        table.row([&one.id, &local(&one.at), &one.kind, target(one), by, &one.title]);
    }
    output.show_table(&json!(all), names(&all.items, |one| &one.id), &table)?;
    if all.next.is_some() {
        note("there are older changes; raise --limit");
    }
    if let Some(warning) = &all.warning {
        note(&printable(warning));
    }
    Ok(())
}

fn target(change: &ChangeRecordView) -> &str {
    let named = change.resource_id.as_deref().or(change.selector.as_deref());
    named.filter(|text| !text.is_empty()).unwrap_or("everything")
}
