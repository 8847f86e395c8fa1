//! `bellwether finding`.

mod except;
mod import;
mod list;
mod report;

use clap::Subcommand;

use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
};

const FINDINGS: [&str; 3] = ["api", "v1", "findings"];

/// `bellwether finding`.
#[derive(Debug, Subcommand)]
pub enum FindingCommand {
    /// List security findings, the most urgent first
    #[command(
        after_help = "Examples:\n  bellwether finding list\n  bellwether finding list -l team=shop --fail-on high"
    )]
    List(list::ListArgs),
    /// Accept findings for a limited time; `bellwether exception` manages the result
    #[command(
        after_help = "Example:\n  bellwether finding except host-security-updates host:web1 --owner ann --reason \"Retired soon\" --expires 30d"
    )]
    Except(except::ExceptArgs),
    /// Map the evidence of a period to SOC 2, HIPAA and GDPR control numbers
    #[command(
        after_help = "Examples:\n  bellwether finding report --month 2027-01 --report html > evidence.html\n  bellwether finding report --from 2027-01-01 --to 2027-06-30 --report csv > evidence.csv"
    )]
    Report(report::ReportArgs),
    /// Import Trivy reports, or an OpenTofu or Terraform state to compare with the cloud
    #[command(
        after_help = "Examples:\n  trivy image --format json shop:1.4.2 | bellwether finding import - --covers critical,high\n  tofu show -json | bellwether finding import - --name prod"
    )]
    Import(import::ImportArgs),
}

/// Runs a command for findings.
pub async fn run(
    command: FindingCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        FindingCommand::List(args) => Box::pin(list::run(args, client, output)).await,
        FindingCommand::Import(args) => Box::pin(import::run(args, client, output)).await,
        FindingCommand::Report(args) => Box::pin(report::run(args, client, output)).await,
        FindingCommand::Except(args) => Box::pin(except::run(args, client, output)).await,
    }
}
