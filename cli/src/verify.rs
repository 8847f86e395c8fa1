//! `bellwether event verify`: checks that event files contain every event once and in order.
//!
//! Invariant: events are streamed, so memory grows with resources and shards, not with events.

mod acknowledged;
mod findings;
mod gap;
mod lifecycles;
mod merge;
mod parse;
mod reader;
mod runs;
mod seen;
mod start_offsets;
mod stream;
mod streams;
#[cfg(test)]
mod tests;
mod topic;

use std::path::PathBuf;

use crate::{
    client::Client,
    config::event_files,
    error::{CliError, Verdict},
    output::{Output, note},
};
use acknowledged::Acknowledged;
use findings::Report;
use merge::Merge;
pub use topic::run as run_topic;

/// Verifies files and prints the report. Exits 1 if there are problems.
pub fn run(files: &[PathBuf], output: &Output) -> Result<Verdict, CliError> {
    show(&verify(files)?, output)
}

/// Verifies the files of a running node's file sink.
pub async fn run_node_files(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let mut files = event_files(client).await?;
    let acknowledged =
        Acknowledged::of(|sink| sink.kind.as_deref() == Some("file"), client).await?;
    let merge = loop {
        let merge = Merge::open(&files);
        let now = event_files(client).await?;
        if now == files {
            break merge;
        }
        // The files were rotated meanwhile; open them again.
        files = now;
    };
    let mut report = merge.and_then(Merge::run).map_err(|failure| unreadable(&files, &failure))?;
    acknowledged.check_ends(&mut report);
    show(&report, output)
}

fn show(report: &Report, output: &Output) -> Result<Verdict, CliError> {
    if report.events == 0 {
        note("there are no events");
    }
    let value = report.to_json();
    output.show(&value, |_| report.names(), |_| report.to_text())?;
    Ok(if report.findings.is_clean() { Verdict::Good } else { Verdict::Bad })
}

/// Verifies all files as one history.
fn verify(files: &[PathBuf]) -> Result<Report, CliError> {
    Merge::open(files).and_then(Merge::run).map_err(|failure| unreadable(files, &failure))
}

fn unreadable(files: &[PathBuf], (file, error): &merge::Failure) -> CliError {
    CliError::Failed(format!("cannot read {}: {error}", files[*file].display()))
}
