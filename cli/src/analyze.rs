//! `bellwether analyze`: runs the node's analysis on CSV files, without a node.

mod anomalies;
mod causes;
mod forecast;
mod input;

use self::input::SeriesArgs;
use crate::{
    error::{CliError, Verdict},
    output::Output,
};

/// The subcommands of `bellwether analyze`.
#[derive(Debug, clap::Subcommand)]
pub enum AnalyzeCommand {
    /// Print an anomaly score from 0 to 1 for each row; 0.5 or more is an alarm
    #[command(after_help = "Examples:\n  bellwether analyze anomalies latency.csv\n  \
        bellwether analyze anomalies export.csv --column requests_total --counter -o json")]
    Anomalies(SeriesArgs),
    /// Print a forecast with its 80 % interval, or the time at which a limit is reached
    #[command(after_help = "Examples:\n  bellwether analyze forecast cpu.csv --horizon 24h\n  \
        bellwether analyze forecast disk.csv --limit 500GiB")]
    Forecast(forecast::ForecastArgs),
    /// Rank the components that may have caused a symptom, with their evidence
    #[command(
        after_help = "Example:\n  bellwether analyze causes outage.csv --normal yesterday.csv \
        --calls calls.csv --symptom 'shop|latency' --at 2027-01-31T22:00:00Z"
    )]
    Causes(causes::CausesArgs),
}

/// Analyses CSV files, without a node.
pub fn run(command: &AnalyzeCommand, output: &Output) -> Result<Verdict, CliError> {
    match command {
        AnalyzeCommand::Anomalies(args) => anomalies::run(args, output).map(|()| Verdict::Good),
        AnalyzeCommand::Causes(args) => causes::run(args, output).map(|()| Verdict::Good),
        AnalyzeCommand::Forecast(args) => forecast::run(args, output).map(|()| Verdict::Good),
    }
}
