//! `bellwether audit`.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
};

use api_types::audit_chain::{self, ChainVerifier};
use clap::Subcommand;
use model::Millis;
use reqwest::StatusCode;
use serde_json::{Value, json};

use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{format_scalar, items, text},
    table::TableView,
    text::{grouped, printable},
    time::local,
};

const AUDIT: [&str; 3] = ["api", "v1", "audit"];
const EXPORT: [&str; 4] = ["api", "v1", "audit", "export"];
const PAGE_SIZE: usize = 5_000;

/// `bellwether audit`.
#[derive(Debug, Subcommand)]
pub enum AuditCommand {
    /// List changes, rejected calls and sign-ins, newest first, with the caller, source address and outcome
    #[command(
        after_help = "Examples:\n  bellwether audit list --since 24h\n  bellwether audit list -o json | jq '.[] | select(.deed.object==\"host:n1\")'    with the old and new values"
    )]
    List {
        /// Only entries within this duration
        #[arg(long, value_name = "DURATION")]
        since: Option<Millis>,
        /// Maximum number of entries
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1_000))]
        limit: u32,
        /// Leave out rejected calls and sign-ins
        #[arg(long)]
        changes_only: bool,
    },
    /// Print all entries in their stored form, as JSON Lines
    #[command(after_help = "Example:\n  bellwether audit export > audit.jsonl")]
    Export,
    /// Verify that no entry was modified or removed; otherwise names the entry and exits 1
    #[command(
        after_help = "Examples:\n  bellwether audit verify                            verify the node's audit log\n  bellwether audit verify audit.jsonl                verify an export\n  bellwether audit verify -o json > known.json       save a checkpoint on another machine, and later:\n  bellwether audit verify --known known.json         verify that no entry up to the checkpoint was removed or modified"
    )]
    Verify {
        /// Files from `audit export` [default: the node's audit log]
        #[arg(value_name = "FILE")]
        files: Vec<PathBuf>,
        /// Checkpoint from an earlier `audit verify -o json`; without one, truncation at the end of a log is
        /// undetectable
        #[arg(long, value_name = "FILE")]
        known: Option<PathBuf>,
    },
}

/// Runs an `audit` subcommand against a node.
pub async fn run(
    command: &AuditCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        AuditCommand::List { since, limit, changes_only } => {
            let mut query: Query = vec![("limit", limit.to_string())];
            query.extend(since.map(|since| ("since", since.to_string())));
            query.extend(changes_only.then(|| ("attempts", "false".to_owned())));
            let entries = client.get(&AUDIT, &[], &query).await?.body;
            let objects = |all: &Value| {
                items(all).iter().map(|one| format_scalar(&one["deed"]["object"])).collect()
            };
            output.show(&entries, objects, |output| output.table(&table(&entries)))?;
            Ok(Verdict::Good)
        }
        AuditCommand::Export => {
            each_line(client, |line| output.print(&format!("{line}\n"))).await?;
            Ok(Verdict::Good)
        }
        AuditCommand::Verify { known, .. } => {
            let has_checkpoint = known.is_some();
            let mut chain_verifier = ChainVerifier::new(&known_heads(known.as_deref())?);
            each_line(client, |line| {
                chain_verifier.verify_line(line);
                Ok(())
            })
            .await?;
            print_result(chain_verifier, has_checkpoint, output)
        }
    }
}

/// Verifies files of exported entries.
pub fn verify_files(
    files: &[PathBuf],
    known: Option<&Path>,
    output: &Output,
) -> Result<Verdict, CliError> {
    let mut chain_verifier = ChainVerifier::new(&known_heads(known)?);
    for path in files {
        let failed = |error: std::io::Error| {
            CliError::Failed(format!("cannot read {}: {error}", path.display()))
        };
        for line in BufReader::new(File::open(path).map_err(failed)?).lines() {
            chain_verifier.verify_line(&line.map_err(failed)?);
        }
    }
    print_result(chain_verifier, known.is_some(), output)
}

/// Calls `show` for every stored entry: the log of `meta`, the log of attempts, and then the log of each shard.
async fn each_line(
    client: &Client,
    mut show: impl FnMut(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    each_line_of(client, None, &mut show).await?;
    match each_line_of(client, Some(("attempts", "true".to_owned())), &mut show).await {
        // Version 0.3.0 has no such log.
        Err(CliError::Api(rejection)) if rejection.status == StatusCode::BAD_REQUEST => {}
        result => result?,
    }
    for shard in 0..=u32::MAX {
        match each_line_of(client, Some(("shard", shard.to_string())), &mut show).await {
            // There are no more shards.
            Err(CliError::Api(rejection)) if rejection.status == StatusCode::NOT_FOUND => break,
            result => result?,
        }
    }
    Ok(())
}

/// Calls `show` for every entry of the log that a query parameter selects.
async fn each_line_of(
    client: &Client,
    log: Option<(&'static str, String)>,
    show: &mut impl FnMut(&str) -> Result<(), CliError>,
) -> Result<(), CliError> {
    let mut after = 0;
    loop {
        let mut query: Query = vec![("after", after.to_string()), ("limit", PAGE_SIZE.to_string())];
        query.extend(log.clone());
        let page = client.text(&EXPORT, &query).await?;
        let Some(last) = page.lines().last() else { return Ok(()) };
        page.lines().try_for_each(&mut *show)?;
        after = audit_chain::number(last).unwrap_or(u64::MAX);
    }
}

fn known_heads(path: Option<&Path>) -> Result<Value, CliError> {
    let Some(path) = path else { return Ok(json!([])) };
    let read = fs::read(path).map_err(|error| error.to_string());
    let read =
        read.and_then(|bytes| serde_json::from_slice(&bytes).map_err(|error| error.to_string()));
    read.map_err(|reason| CliError::Failed(format!("cannot read {}: {reason}", path.display())))
}

fn print_result(
    chain_verifier: ChainVerifier,
    has_checkpoint: bool,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (heads, faults) = chain_verifier.finish();
    output.show(
        &heads,
        |all| items(all).iter().map(|one| format_scalar(&one["log"])).collect(),
        |output| {
            let mut table = TableView::new(&["LOG", "FIRST", "LAST", "SHA-256 OF THE LAST"]);
            for head in items(&heads) {
                table.row([
                    text(head, "log"),
                    &format_scalar(&head["first"]),
                    &format_scalar(&head["last"]),
                    text(head, "sha256"),
                ]);
            }
            output.table(&table)
        },
    )?;
    for error in &faults {
        note(&printable(error));
    }
    if faults.is_empty() {
        let entries = items(&heads).iter().filter_map(|head| head["entries"].as_u64()).sum::<u64>();
        let rest = if has_checkpoint {
            ""
        } else {
            "; use `--known` to also detect truncation at the end"
        };
        note(&format!("{} entries form an unbroken hash chain{rest}", grouped(entries)));
        return Ok(Verdict::Good);
    }
    Ok(Verdict::Bad)
}

fn table(entries: &Value) -> TableView {
    let mut table = TableView::new(&["TIME", "WHO", "ROLE", "FROM", "CALL", "OBJECT", "OUTCOME"]);
    for entry in items(entries) {
        let record = &entry["deed"];
        let name = text(record, "name");
        let caller = if name.is_empty() { text(record, "who") } else { name };
        // Changes of tokens are logged even without `auth`, with an empty record.
        let call = record["call"].as_str().unwrap_or("(a token was changed without `auth`)");
        table.row([
            &local(text(entry, "at")),
            caller,
            text(record, "role"),
            text(record, "from"),
            call,
            text(record, "object"),
            &outcome(record),
        ]);
    }
    table
}

fn outcome(record: &Value) -> String {
    match (record["after"]["rejected"].as_str(), record["outcome"].as_str()) {
        (Some(reason), _) => format!("rejected: {reason}"),
        (None, outcome) => outcome.unwrap_or("accepted").to_owned(),
    }
}
