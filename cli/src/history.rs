//! `bellwether history import`: copies the samples of a Prometheus server into the cluster.

mod checkpoint;
mod connection;
mod copy;
mod destination;
mod retry;
mod source;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use model::WallTime;
use serde_json::json;
use series::Matcher;

use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    replay::Since,
    text::{grouped, now},
    time::local,
};
use checkpoint::{Checkpoint, CheckpointFile};
use connection::{Connection, SourceArgs};
use copy::Copier;
use destination::{Destination, Totals};
use source::Source;

/// The search for the oldest sample starts in 2012, the year of the first version of Prometheus.
const EARLIEST: WallTime = WallTime(1_325_376_000_000);

/// `bellwether history`.
#[derive(Debug, Clone, Subcommand)]
pub enum HistoryCommand {
    /// Copy the samples of a Prometheus, Thanos or VictoriaMetrics server
    #[command(after_help = "Examples:\n  \
        bellwether history import http://prometheus:9090              everything that it has\n  \
        bellwether history import http://prometheus:9090 --until 2d   without the last two days\n  \
        bellwether history import http://prometheus:9090 --match '{team=\"shop\"}' --since 30d\n  \
        bellwether history import http://thanos-query:10902 --drop-label tenant_id\n\n\
        After an interruption or an error, run the same command again to resume.\n\
        Exits 1 if any sample was rejected, or if none was found.")]
    Import(Box<ImportArgs>),
}

/// `bellwether history import`.
#[derive(Debug, Clone, Args)]
pub struct ImportArgs {
    /// Only series that match this selector; repeat it to add more [default: all series]
    #[arg(long = "match", value_name = "SELECTOR")]
    matches: Vec<String>,
    /// Only samples within this duration or since this time [default: the oldest sample]
    #[arg(long, value_name = "DURATION|TIME")]
    since: Option<Since>,
    /// Only samples up to this long ago or up to this time [default: now]
    #[arg(long, value_name = "DURATION|TIME")]
    until: Option<Since>,
    /// Remove this label from all series; may be repeated
    #[arg(long = "drop-label", value_name = "NAME")]
    dropped_labels: Vec<String>,
    /// Continue after samples were rejected, and report them at the end
    #[arg(long)]
    keep_going: bool,
    /// Start from the beginning, even if this import was interrupted before
    #[arg(long)]
    restart: bool,
    /// Directory for the position from which to resume [default: ~/.local/state/bellwether/imports]
    #[arg(long, value_name = "DIRECTORY")]
    state_dir: Option<PathBuf>,
    #[command(flatten)]
    source: SourceArgs,
}

/// Runs `history import`.
///
/// # Errors
///
/// Fails if a server stays unavailable, a sample is rejected, or there is nothing to import.
pub async fn run(
    command: &HistoryCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let HistoryCommand::Import(args) = command;
    let selectors = args.selectors()?;
    let since = args.since.map_or(EARLIEST, Since::moment).max(WallTime(0));
    let until = args.until.map_or_else(now, Since::moment).min(now());
    if since > until {
        return Err(CliError::Usage("--since must be in the past, and before --until".to_owned()));
    }
    let connection = Connection::new(&args.source)?;
    let url = connection.display_url();
    let source = Source::open(connection, selectors, args.dropped_labels.clone()).await?;
    let destination = Destination::open(client, &url, args.keep_going).await?;

    let file = CheckpointFile::new(args.state_dir.clone(), &args.identity(&url, &destination))?;
    let saved = if args.restart { None } else { file.read()? };
    if let Some(saved) = &saved {
        note(&format!("resuming at {}; --restart starts again", local(WallTime(saved.next))));
    }
    let mut checkpoint = saved.unwrap_or_else(|| Checkpoint::new(since.0, until.0));
    // The source has gone on scraping since the interruption.
    if args.until.is_none() {
        checkpoint.until = checkpoint.until.max(until.0);
    }
    let copier = Copier { source: &source, destination: &destination, file: &file };
    Box::pin(copier.run(&mut checkpoint)).await.map_err(|error| with_resume_hint(&error))?;
    file.remove()?;
    report(&checkpoint.totals, &url, output)
}

impl ImportArgs {
    fn selectors(&self) -> Result<Vec<Vec<Matcher>>, CliError> {
        if self.matches.is_empty() {
            // A selector without matchers selects everything.
            return Ok(vec![Vec::new()]);
        }
        let parse = |text: &String| {
            promql::selector(text)
                .map_err(|error| CliError::Usage(format!("--match {text}: {error}")))
        };
        self.matches.iter().map(parse).collect()
    }

    /// Returns everything that decides which samples go where. A header may select a tenant of the source.
    fn identity(&self, url: &str, destination: &Destination<'_>) -> String {
        let Self { matches, since, until, dropped_labels, source, .. } = self;
        let range = format!("{since:?} {until:?}");
        json!([url, source.user, source.headers, destination.id, matches, range, dropped_labels])
            .to_string()
    }
}

fn with_resume_hint(error: &CliError) -> CliError {
    let text =
        format!("{error}\nthe import is incomplete: run the same command again to resume it");
    match error {
        CliError::Unreachable(_) => CliError::Unreachable(text),
        _ => CliError::Failed(text),
    }
}

fn report(totals: &Totals, url: &str, output: &Output) -> Result<Verdict, CliError> {
    let Some((oldest, newest)) = totals.oldest.zip(totals.newest) else {
        return Err(CliError::Failed(format!(
            "{url} has no such samples; check --match, --since and --until"
        )));
    };
    let summary = format!(
        "Imported {} samples, from {} to {}.\n",
        grouped(totals.samples),
        local(oldest),
        local(newest)
    );
    output.show(&json!(totals), |_| Vec::new(), |_| summary)?;
    if let Some(warning) = &totals.warning {
        note(&format!("warning: {warning}"));
    }
    totals.rejection().map_or(Ok(Verdict::Good), |text| Err(CliError::Failed(text)))
}
