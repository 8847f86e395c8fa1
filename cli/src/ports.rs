//! `bellwether port`: lists the ports that a `ports` check found, and accepts them.

use std::slice;

use api_types::resources::ports::{PortView, PortsView};
use clap::Subcommand;
use model::{ResourceId, ports::Port};
use serde_json::{Value, json};

use crate::{
    client::{Client, Query, RESOURCES},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names, or_dash},
    short_names,
    table::TableView,
    time::local,
};

/// `bellwether port`.
#[derive(Debug, Clone, Subcommand)]
pub enum PortsCommand {
    /// List the open, expected and accepted ports of a resource
    #[command(after_help = "Example:\n  bellwether port list host:exposure")]
    List {
        /// The resource with the `ports` check
        id: ResourceId,
    },
    /// Accept open ports, so that they are no longer a warning
    #[command(
        after_help = "Examples:\n  bellwether port accept host:exposure                all unexpected ports\n  bellwether port accept host:exposure 8080 53/udp    these ports, even before they open"
    )]
    Accept {
        /// The resource with the `ports` check
        id: ResourceId,
        /// The ports; by default, all that are unexpected
        #[arg(value_name = "PORT")]
        ports: Vec<Port>,
    },
    /// Remove ports from the accepted ones, so that they are a warning while they are open
    #[command(
        alias = "revoke",
        after_help = "Example:\n  bellwether port delete host:exposure 8080"
    )]
    Delete {
        /// The resource with the `ports` check
        id: ResourceId,
        /// The ports
        #[arg(value_name = "PORT", required = true)]
        ports: Vec<Port>,
    },
}

/// Lists or accepts open ports.
pub async fn run(
    command: PortsCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (mut id, decision, ports) = match command {
        PortsCommand::List { id } => (id, None, Vec::new()),
        PortsCommand::Accept { id, ports } => (id, Some("accept"), ports),
        PortsCommand::Delete { id, ports } => (id, Some("revoke"), ports),
    };
    short_names::resolve(slice::from_mut(&mut id), client).await?;
    let path = [&RESOURCES[..], &[id.as_str(), "ports"]].concat();
    let mut json = client.get(&path, &[], &Query::new()).await?.body;
    if let Some(decision) = decision {
        let ports = if ports.is_empty() {
            unexpected(&json)?
        } else {
            ports.iter().map(Port::to_string).collect()
        };
        if ports.is_empty() {
            note(&format!("{id} has no unexpected port"));
        } else {
            json = client.create(&path, &json!({decision: ports})).await?.body;
            let done = if decision == "accept" { "accepted" } else { "revoked" };
            let ports = ports.join(", ");
            note(&format!("{done} {ports}; this takes effect with the next check of {id}"));
        }
    }
    let PortsView { ports } = decode(&json)?;
    output.show_table(&json, names(&ports, |one| &one.port), &table(&ports))?;
    Ok(Verdict::Good)
}

fn unexpected(json: &Value) -> Result<Vec<String>, CliError> {
    let PortsView { ports } = decode(json)?;
    Ok(ports.into_iter().filter(|one| one.status == "unexpected").map(|one| one.port).collect())
}

fn table(ports: &[PortView]) -> TableView {
    let mut table = TableView::new(&["PORT", "STATUS", "OPEN SINCE", "PROCESS"]);
    for PortView { port, status, open_since, process } in ports {
        let since = open_since.map_or_else(|| "not open".to_owned(), local);
        table.row([port, status, &since, &or_dash(process.as_ref())]);
    }
    table
}
