//! `bellwether change`.

use std::time::Duration;

use api_types::changes::{
    ChangeListView, ChangeRecordView, MAX_DESCRIPTION_BYTES, MAX_TITLE_BYTES, NewChange,
};
use clap::{Args, Subcommand};
use model::{Millis, ResourceId, WallTime};
use serde_json::json;

use crate::{
    actions::start::retry,
    args::selector,
    client::{Client, RESOURCES, query_of},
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
/// Three times the wait for a commit, so that an election or a broken link does not fail a pipeline.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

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
    /// Title of the change; further lines, as in a commit message, become its description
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
    let (title, description) = split_message(&args.title, args.description.as_deref());
    let change = NewChange {
        title,
        selector: args.selector,
        resource_id: args.resource.map(|id| id.to_string()),
        kind: args.kind,
        description,
        url: args.url.filter(|url| !url.is_empty()),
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
    if change.selector.is_some() {
        let query = query_of([("labels", change.selector), ("limit", Some("1".to_owned()))]);
        // Only a hint, which a reporter may not read.
        if client.list(&RESOURCES, &[], &query, 1).await.is_ok_and(|found| found.is_empty()) {
            note(
                "no resource has these labels; the change applies to series and alerts that have them",
            );
        }
    }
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

/// Returns the title and the description. No commit message may fail a pipeline, so both are cut to their limits.
fn split_message(message: &str, description: Option<&str>) -> (String, Option<String>) {
    let message = message.trim();
    let (title, body) = message.split_once('\n').unwrap_or((message, ""));
    let title = cut(&title.replace(char::is_control, " "), MAX_TITLE_BYTES);
    let rest = cut(&format!("{}\n{body}", description.unwrap_or_default()), MAX_DESCRIPTION_BYTES);
    (title, Some(rest).filter(|text| !text.is_empty()))
}

fn cut(text: &str, max_bytes: usize) -> String {
    let text = text.trim();
    if text.len() <= max_bytes {
        return text.to_owned();
    }
    format!("{}…", &text[..text.floor_char_boundary(max_bytes - '…'.len_utf8())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_commit_message_gives_a_valid_title() {
        assert_eq!(split_message("Fix\tcart\n", None), ("Fix cart".to_owned(), None));
        let message = format!("{}\r\n\r\nIt was empty.\r\n", "é".repeat(200));
        let (title, description) = split_message(&message, None);
        assert!(title.len() <= MAX_TITLE_BYTES && title.ends_with("é…"), "{title}");
        assert_eq!(description.unwrap(), "It was empty.");
    }
}
