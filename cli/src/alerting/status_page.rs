//! `bellwether status-page`.

use api_types::status::{StatusIncidentView, StatusPageView};
use clap::{Args, Subcommand};
use serde::Serialize;
use serde_json::json;

use super::print_list;
use crate::{
    client::Client,
    error::{CliError, Verdict},
    objects::{self, ApplyArgs, STATUS_PAGE},
    output::{Output, note},
    rows::{decode, format_scalar, items, names},
    table::TableView,
    text::printable,
};

const PATH: [&str; 3] = ["api", "v1", "status-pages"];

/// The subcommands of `status-page`.
#[derive(Debug, Clone, Subcommand)]
pub enum StatusPageCommand {
    /// List the status pages and their public incidents
    #[command(after_help = "Example:\n  bellwether status-page list")]
    List,
    /// Print the settings of a page as YAML, which `apply` accepts
    #[command(after_help = "Example:\n  bellwether status-page get shop > shop.yaml")]
    Get {
        /// Name of the page
        page: String,
    },
    /// Create or replace a page from a YAML or JSON file
    #[command(after_help = "Example:\n  bellwether status-page apply -f shop.yaml")]
    Apply(ApplyArgs),
    /// Publish an incident
    #[command(
        mut_arg("title", |title| title.required(true)),
        after_help = "Example:\n  bellwether status-page post shop --title 'Payments fail' -m 'We are investigating.'"
    )]
    Post {
        /// Name of the page
        page: String,
        #[command(flatten)]
        update: UpdateArgs,
    },
    /// Add an update to a public incident, or resolve it
    #[command(
        after_help = "Example:\n  bellwether status-page update shop 3f9c01ab --state resolved -m 'Payments work again.'"
    )]
    Update {
        /// Name of the page
        page: String,
        /// ID of the incident
        id: String,
        #[command(flatten)]
        update: UpdateArgs,
    },
    /// Delete a public incident with all its updates, or a page that the API owns
    #[command(
        after_help = "Examples:\n  bellwether status-page delete shop 3f9c01ab    one incident\n  bellwether status-page delete shop             the page"
    )]
    Delete {
        /// Name of the page
        page: String,
        /// ID of the incident; without it, the page is deleted
        id: Option<String>,
    },
}

/// The fields of an update, which are also the request body.
#[derive(Debug, Clone, Args, Serialize)]
pub struct UpdateArgs {
    /// Public text of the update
    #[arg(short, long, value_name = "TEXT")]
    message: String,
    /// Public headline of the incident
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// Progress, initially investigating
    #[arg(long, value_parser = ["investigating", "identified", "monitoring", "resolved"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<String>,
    /// Effect on the displayed status, initially degraded
    #[arg(long, value_parser = ["none", "degraded", "outage"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    impact: Option<String>,
    /// Public name of an affected component; can be repeated
    #[arg(long = "component", value_name = "NAME")]
    components: Option<Vec<String>>,
}

pub(super) async fn run(
    command: &StatusPageCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (rest, update) = match command {
        StatusPageCommand::List => return list(client, output).await,
        StatusPageCommand::Get { page } => {
            return objects::get(&STATUS_PAGE, page, client, output).await;
        }
        StatusPageCommand::Apply(args) => {
            return objects::apply(&STATUS_PAGE, args, client, output).await;
        }
        StatusPageCommand::Delete { page, id: None } => {
            return objects::delete(&STATUS_PAGE, page, client, output).await;
        }
        StatusPageCommand::Delete { page, id: Some(id) } => {
            client.delete(&PATH, &[page, "incidents", id]).await?;
            note("Deleted the incident.");
            return Ok(Verdict::Good);
        }
        StatusPageCommand::Post { page, update } => (vec![page.as_str(), "incidents"], update),
        StatusPageCommand::Update { page, id, update } => {
            (vec![page.as_str(), "incidents", id, "updates"], update)
        }
    };
    let body = client.create(&[&PATH[..], &rest[..]].concat(), &json!(update)).await?.body;
    let StatusIncidentView { id, state, title, .. } = decode(&body)?;
    let line = printable(&format!("Published incident {id} ({state}): {title}"));
    output.show(&body, |_| vec![id], |_| line + "\n")?;
    Ok(Verdict::Good)
}

async fn list(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let all = client.get(&PATH, &[], &Vec::new()).await?.body;
    let pages: Vec<StatusPageView> = decode(&all)?;
    let mut table = TableView::new(&["PAGE", "INCIDENT", "STATE", "IMPACT", "OWNER", "TITLE"]);
    for (page, json) in pages.iter().zip(items(&all)) {
        let owner = format_scalar(&json["managed_by"]);
        for warning in &page.warnings {
            note(&printable(&format!("warning: {}: {warning}", page.name)));
        }
        if page.incidents.is_empty() {
            table.row([page.name.as_str(), "-", "-", "-", owner.as_str(), "-"]);
        }
        for one in &page.incidents {
            table.row([&page.name, &one.id, &one.state, &one.impact, &owner, &one.title]);
        }
    }
    let if_empty = "No status page is configured; see `bellwether explain status_pages`.";
    print_list(&all, names(&pages, |page| &page.name), (&table, if_empty), output)
}
