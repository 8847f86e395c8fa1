//! `bellwether event replay`: re-evaluates stored transitions, or resends stored events to a sink.

mod compare;
mod follow;
mod reevaluate;
mod report;
mod select;
mod sink;

use std::path::PathBuf;

use clap::Args;
use model::{Millis, ResourceId, WallTime, delivery::ResetTo};

use crate::{
    args::selector,
    client::Client,
    error::{CliError, Verdict},
    output::Output,
    text::now,
};

/// The help heading of the flags for resending events.
const SINK: &str = "Options for resending to a sink";

/// `bellwether event replay`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether event replay --since 7d                  check that past transitions are reproducible\n  bellwether event replay --thresholds new.yaml       preview the effect of other thresholds\n  bellwether event replay --thresholds new.yaml -l team=shop --since 24h -o json\n  bellwether event replay --thresholds new.yaml host:n1 --limit 50\n  bellwether event replay --sink NAME                 resend all stored events to this sink\n  bellwether event replay --sink NAME --from 3:1200 --yes\n\nnew.yaml contains only `thresholds:`, in the same format as in a resource:\n  thresholds:\n    cpu_usage_percent: { warning: 80, critical: 95, hysteresis: 5, for: 30s }\n\nThe command re-evaluates each stored transition from the state before it, and changes nothing.\nIt cannot find additional transitions that the new thresholds would have caused, because only\nthe inputs of actual transitions are stored. The prior state, including levels and hold times,\nis the one that the old thresholds produced. Events of removed resources are skipped.\n\nWithout --thresholds, the current policy is used. The command then exits 1 if a transition of the\ncurrent declaration evaluates differently, which would be a bug in Bellwether. With --thresholds,\ndifferences are the expected output, and the exit code is 0.\n\nWith --sink, the command acts like `bellwether sink reset` and shows the progress until the sink\nhas caught up. Resent events keep their ids, so a consumer that deduplicates by id sees none\ntwice. Ctrl-C ends the command, but the replay continues."
)]
pub struct ReplayArgs {
    /// Resource IDs [default: all resources]
    #[arg(value_name = "ID", conflicts_with_all = ["selector", "namespace"])]
    pub resources: Vec<ResourceId>,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector)]
    selector: Option<String>,
    /// Only resources in this namespace
    #[arg(short, long, value_name = "NAMESPACE")]
    namespace: Option<String>,
    /// Evaluate with the thresholds in this file instead of the current ones
    #[arg(long, value_name = "FILE")]
    thresholds: Option<PathBuf>,
    /// Only transitions within this duration or since this time [default: all stored transitions]
    #[arg(long, value_name = "DURATION|TIME")]
    since: Option<Since>,
    /// Only the latest transitions of each resource, at most this many
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    limit: Option<u32>,
    /// Resend stored events to this sink
    #[arg(help_heading = SINK, long, value_name = "NAME", conflicts_with_all =
        ["resources", "selector", "namespace", "thresholds", "since", "limit"])]
    sink: Option<String>,
    /// First event to resend: the oldest of every shard, or an offset in specific shards [default: oldest]
    #[arg(help_heading = SINK, long, value_name = "oldest|SHARD:OFFSET", requires = "sink",
        value_delimiter = ',')]
    from: Vec<ResetTo>,
    /// Do not ask for confirmation
    #[arg(help_heading = SINK, short, long, requires = "sink")]
    yes: bool,
}

/// A start time, relative to now or absolute.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Since {
    Ago(Millis),
    At(WallTime),
}

/// Runs `event replay`.
pub async fn run(args: &ReplayArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    match &args.sink {
        Some(sink) => sink::run((sink, &args.from), args.yes, client, output).await,
        None => reevaluate::run(args, client, output).await,
    }
}

impl Since {
    pub(crate) fn moment(self) -> WallTime {
        match self {
            Self::Ago(span) => now().minus(span),
            Self::At(time) => time,
        }
    }
}

impl std::str::FromStr for Since {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let ago = text.parse().map(Self::Ago).ok();
        ago.or_else(|| WallTime::parse_rfc3339(text).map(Self::At)).ok_or(
            "expected a duration such as 30s, 24h or 7d, or an RFC 3339 time such as 2027-01-31T22:00:00Z",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn since_is_a_time_or_a_duration() {
        assert_eq!("24h".parse(), Ok(Since::Ago(Millis::from_secs(86_400))));
        let time = WallTime::parse_rfc3339("2027-01-31T22:00:00Z").unwrap();
        assert_eq!("2027-01-31T22:00:00Z".parse(), Ok(Since::At(time)));
        assert!("yesterday".parse::<Since>().is_err());
        assert!(Since::Ago(Millis(0)).moment() <= now());
    }
}
