//! `bellwether report`. The reports that decode the types of `analyzer` are implemented here.

mod anomalies;
mod forecast;
mod scorecard;
mod series;

use clap::Subcommand;
use cli::{
    alerting::uptime,
    args::{CoverageArgs, Spelling},
    causes,
    client::Client,
    cost, coverage, doctor,
    error::{CliError, Verdict},
    impact, not_in_force,
    output::Output,
    recommend, short_names,
};

/// `bellwether report`.
#[derive(Debug, Subcommand)]
pub(crate) enum ReportCommand {
    /// Show the uptime of resources, and how much of the period was monitored
    Uptime(uptime::UptimeArgs),
    /// Show how many scheduled checks ran, and why others were missed
    Coverage(CoverageArgs),
    /// Show cloud cost by owner, resource or day, and list wasted spend
    Cost(cost::CostArgs),
    /// Show what runs out first: disks, memory, connections, ports and quotas
    Forecast(forecast::ForecastArgs),
    /// List unusual metrics, and replicas that differ from their peers
    Anomalies(anomalies::AnomaliesArgs),
    /// Show what changed before an incident or in a time range, and the likely causes
    Causes(causes::CausesArgs),
    /// Show what would be affected if a resource, node or zone were down
    Impact(impact::ImpactArgs),
    /// Recommend requests and instance sizes, and list signs of coming failure
    Recommend(recommend::RecommendArgs),
    /// Show how accurate past forecasts and anomalies were
    #[command(after_help = "Example:\n  bellwether report scorecard")]
    Scorecard,
    /// List blind spots in the monitoring, with a score and a fix for each
    Doctor(doctor::DoctorArgs),
    /// List what is declared but has no effect, such as rejected objects
    #[command(after_help = "Example:\n  bellwether report not-in-force")]
    NotInForce,
}

pub(crate) async fn run(
    command: ReportCommand,
    spelling: Spelling,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        ReportCommand::Uptime(mut args) => {
            short_names::resolve(args.id.as_mut_slice(), client).await?;
            uptime::run(&args, spelling, client, output).await
        }
        ReportCommand::Coverage(mut args) => {
            short_names::resolve(args.id.as_mut_slice(), client).await?;
            coverage::run(&args, client, output).await
        }
        ReportCommand::Cost(args) => cost::run(&args, client, output).await,
        ReportCommand::Forecast(args) => forecast::run(args, client, output).await,
        ReportCommand::Anomalies(args) => anomalies::run(args, client, output).await,
        ReportCommand::Causes(args) => causes::run(args, client, output).await,
        ReportCommand::Impact(args) => impact::run(args, client, output).await,
        ReportCommand::Recommend(args) => recommend::run(args, client, output).await,
        ReportCommand::Scorecard => scorecard::run(client, output).await,
        ReportCommand::Doctor(args) => doctor::run(args, client, output).await,
        ReportCommand::NotInForce => not_in_force::run(client, output).await,
    }
}
