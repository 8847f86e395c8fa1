//! `bellwether silence`, on Alertmanager's API. The flags of `amtool silence` are accepted as aliases.

use std::slice;

use alerts::{Matchers, Silence, SilenceMatcher};
use clap::{Args, Subcommand};
use model::{Millis, ResourceId, WallTime};
use reqwest::StatusCode;
use serde_json::{Value, json};
use series::{Matcher, Operator};

use super::print_list;
use crate::{
    client::{Client, Query, RESOURCES},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, items, names, text},
    short_names,
    table::TableView,
    text::{age, counted, now, printable},
    time,
};

const SILENCES: [&str; 3] = ["api", "v2", "silences"];
const SILENCE: [&str; 3] = ["api", "v2", "silence"];

/// `bellwether silence`.
#[derive(Debug, Clone, Subcommand)]
pub enum SilenceCommand {
    /// Mute the notifications of a resource, or of all alerts with matching labels
    #[command(after_help = "Examples:\n  \
        bellwether silence add shop\n  \
        bellwether silence add team=shop severity=warning --for 2h --comment \"load test\"")]
    Add(SilenceArgs),
    /// List active and pending silences
    #[command(aliases = ["query", "ls"], after_help = "Example:\n  bellwether silence list team=shop")]
    List {
        /// Only silences for this resource, or with these matchers
        #[arg(value_name = "ID|MATCHER")]
        matchers: Vec<String>,
        /// Include expired silences
        #[arg(long)]
        expired: bool,
    },
    /// End silences now
    #[command(aliases = ["end", "delete", "rm"], after_help = "Examples:\n  \
        bellwether silence expire 3f9a1c0b\n  \
        bellwether silence expire $(bellwether silence list shop -o name)")]
    Expire {
        /// IDs of the silences, or unique prefixes of them
        #[arg(value_name = "SILENCE", required = true)]
        ids: Vec<String>,
    },
}

/// `bellwether silence add`.
#[derive(Debug, Clone, Args)]
pub struct SilenceArgs {
    /// A resource ID or short name, or label matchers such as team=shop, which must all match
    #[arg(value_name = "ID|MATCHER", required = true)]
    matchers: Vec<String>,
    /// Length of the silence
    #[arg(
        long = "for",
        alias = "duration",
        short_alias = 'd',
        value_name = "DURATION",
        default_value = "1h"
    )]
    lasts: Millis,
    /// Start, in local time ("2027-01-31 22:00") or RFC 3339 [default: now]
    #[arg(long, alias = "start", value_name = "TIME", value_parser = time::parse)]
    starts: Option<WallTime>,
    /// End, in local time or RFC 3339
    #[arg(long, alias = "end", value_name = "TIME", value_parser = time::parse, conflicts_with = "lasts")]
    until: Option<WallTime>,
    /// Reason for the silence
    #[arg(short, long, alias = "reason", value_name = "TEXT")]
    comment: Option<String>,
    /// Author of the silence [default: the name of your token, or else $USER]
    #[arg(long, alias = "author", short_alias = 'a', value_name = "NAME")]
    by: Option<String>,
}

pub(super) async fn run(
    command: &SilenceCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        SilenceCommand::Add(args) => add(args, client, output).await,
        SilenceCommand::List { matchers, expired } => {
            list(matchers, *expired, client, output).await
        }
        SilenceCommand::Expire { ids } => expire(ids, client, output).await,
    }
}

/// Parses matchers. A word without an operator names a resource.
async fn parse_matchers(words: &[String], client: &Client) -> Result<Matchers, CliError> {
    let mut all: Vec<Matcher> = Vec::new();
    for word in words {
        let written = match ResourceId::new(word) {
            Ok(id) if !word.contains(['=', '~']) => {
                format!("resource_id={}", existing_resource(id, client).await?)
            }
            _ => word.clone(),
        };
        all.extend(written.parse::<Matchers>().map_err(CliError::Usage)?.0);
    }
    for exact in all.iter().filter(|one| one.operator == Operator::Equal) {
        if all.iter().any(|other| other.name == exact.name && !other.matches(&exact.value)) {
            return Err(CliError::Usage(format!(
                "no alert can match all of the values for `{0}`; use one at a time, or '{0}=~a|b'",
                exact.name
            )));
        }
    }
    Ok(Matchers(all))
}

/// Rejects unknown resources, because a silence with a typo would mute nothing.
async fn existing_resource(mut id: ResourceId, client: &Client) -> Result<ResourceId, CliError> {
    short_names::resolve(slice::from_mut(&mut id), client).await?;
    let response = client.get(&RESOURCES, &[id.as_str()], &Query::new()).await;
    match response {
        Err(CliError::Api(error)) if error.status == StatusCode::NOT_FOUND => {
            Err(CliError::Failed(format!(
                "there is no resource `{id}`; see `bellwether get`, or write a matcher such as alertname={id}"
            )))
        }
        response => response.map(|_| id),
    }
}

fn to_api(matchers: &Matchers) -> Vec<SilenceMatcher> {
    let convert = |matcher: &Matcher| SilenceMatcher {
        name: matcher.name.clone(),
        value: matcher.value.clone(),
        is_regex: matches!(matcher.operator, Operator::Matches | Operator::MatchesNot),
        is_equal: matches!(matcher.operator, Operator::Equal | Operator::Matches),
    };
    matchers.0.iter().map(convert).collect()
}

async fn author(args: &SilenceArgs, client: &Client) -> Result<String, CliError> {
    if let Some(name) = &args.by {
        return Ok(name.clone());
    }
    let caller = client.get(&["api", "v1", "me"], &[], &Query::new()).await?.body;
    Ok(match text(&caller, "name") {
        "" => std::env::var("USER").unwrap_or_else(|_| "anonymous".to_owned()),
        name => name.to_owned(),
    })
}

async fn add(args: &SilenceArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let matchers = parse_matchers(&args.matchers, client).await?;
    let ends = args.until.unwrap_or_else(|| args.starts.unwrap_or_else(now).plus(args.lasts));
    let mut silence = json!({
        "matchers": to_api(&matchers),
        "startsAt": args.starts,
        "endsAt": ends,
        "createdBy": author(args, client).await?,
        "comment": args.comment.as_deref().unwrap_or_default(),
    });
    let response = client.create(&SILENCES, &silence).await?.body;
    let id = printable(text(&response, "silenceID"));
    silence["id"] = json!(id);
    // The silence exists now, so the failure of a later request must not fail the command.
    let stored = client.get(&SILENCE, &[&id], &Query::new()).await;
    let from = args.starts.map(|starts| format!(" from {starts}")).unwrap_or_default();
    output.show(
        &stored.map_or(silence, |stored| stored.body),
        |_| vec![id.clone()],
        |_| format!("Silenced {matchers}{from} until {ends}.\nTo end it: bellwether silence expire {id:.8}\n"),
    )?;
    let filter = vec![("filter", matchers.to_string())];
    if let Ok(firing) = client.get(&["api", "v2", "alerts"], &[], &filter).await {
        note(&format!(
            "It currently matches {}.",
            counted(items(&firing.body).len(), "firing alert")
        ));
    }
    Ok(Verdict::Good)
}

async fn list(
    words: &[String],
    with_expired: bool,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let wanted = to_api(&parse_matchers(words, client).await?);
    let all = client.get(&SILENCES, &[], &Query::new()).await?.body;
    let mut table = TableView::new(&["ID", "STATE", "MATCHERS", "BY", "COMMENT"]);
    let mut listed = Vec::new();
    for json in items(&all) {
        let (silence, state): (Silence, _) = (decode(json)?, text(&json["status"], "state"));
        let is_wanted = wanted.iter().all(|matcher| silence.matchers.contains(matcher));
        if is_wanted && (with_expired || state != "expired") {
            table.push(row(&silence, state));
            listed.push(json);
        }
    }
    let ids = listed.iter().map(|json| text(json, "id").to_owned()).collect();
    let if_empty = if words.is_empty() { "There are no silences." } else { "No silence matches." };
    print_list(&json!(listed), ids, (&table, if_empty), output)
}

fn row(silence: &Silence, state: &str) -> [String; 5] {
    let state = match state {
        "pending" => format!("begins in {}", age(now(), silence.starts_at)),
        "active" => format!("ends in {}", age(now(), silence.ends_at)),
        _ => format!("expired {} ago", age(silence.ends_at, now())),
    };
    let matchers = silence.compile().map_or_else(|error| error, |all| all.to_string());
    [
        format!("{:.8}", silence.id),
        state,
        matchers,
        silence.created_by.clone(),
        silence.comment.clone(),
    ]
}

async fn expire(
    prefixes: &[String],
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let all = client.get(&SILENCES, &[], &Query::new()).await?.body;
    let known = names(items(&all), |json| text(json, "id"));
    // Resolve every argument first, so that a typo expires nothing.
    let ids: Vec<String> =
        prefixes.iter().map(|prefix| full_id(prefix, &known)).collect::<Result<_, _>>()?;
    for id in &ids {
        client.delete(&SILENCE, &[id]).await?;
    }
    let expired: Value =
        ids.iter().map(|id| json!({"id": id, "status": {"state": "expired"}})).collect();
    output.show(
        &expired,
        |_| ids.clone(),
        |_| ids.iter().map(|id| format!("Silence {:.8} has expired.\n", printable(id))).collect(),
    )?;
    Ok(Verdict::Good)
}

fn full_id(prefix: &str, known: &[String]) -> Result<String, CliError> {
    let mut found = known.iter().filter(|id| !prefix.is_empty() && id.starts_with(prefix));
    match (found.next(), found.next()) {
        (Some(id), None) => Ok(id.clone()),
        (None, _) => Err(CliError::Failed(format!(
            "no silence has the ID `{prefix}`; see `bellwether silence list`"
        ))),
        _ => Err(CliError::Failed(format!(
            "several silences start with `{prefix}`; `bellwether silence list -o name` prints full IDs"
        ))),
    }
}
