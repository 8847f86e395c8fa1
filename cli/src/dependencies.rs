//! `bellwether dependency`: lists the discovered dependencies, and accepts a suggestion.

use api_types::dependencies::{DependenciesView, DependencyEndView, DependencyView};
use clap::{Args, Subcommand};
use model::{Millis, ResourceId};
use serde_json::{Value, json};

use crate::{
    args::Format,
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, items, or_dash},
    short_names,
    table::TableView,
    text::grouped,
};

const DEPENDENCIES: [&str; 3] = ["api", "v1", "dependencies"];
/// The most that a node returns.
const MAX_DEPENDENCIES: u16 = 5_000;

/// `bellwether dependency`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether dependency list                              connections of the last 15 minutes\n  bellwether dependency list --resource shop --since 6h   connections from and to one resource\n  bellwether dependency accept shop orders                make shop depend on orders"
)]
pub struct DependenciesArgs {
    #[command(subcommand)]
    command: Option<DependenciesCommand>,
    /// Only connections from or to this resource or host
    #[arg(long, global = true, value_name = "ID")]
    resource: Option<ResourceId>,
    /// Include connections that were seen within this duration, at most 24h
    #[arg(long, global = true, default_value = "15m", value_name = "SPAN", value_parser = minutes)]
    since: u64,
}

#[derive(Debug, Clone, Subcommand)]
enum DependenciesCommand {
    /// List the connections between services
    #[command(after_help = "Example:\n  bellwether dependency list --resource shop --since 6h")]
    List,
    /// Add a suggested dependency to a resource; prints YAML and exits 1 if the API does not manage the resource
    #[command(
        after_help = "Example:\n  bellwether dependency accept endpoint:shop database:orders"
    )]
    Accept {
        /// The resource that opens the connections
        #[arg(value_name = "CLIENT")]
        dependent: ResourceId,
        /// The resource that it depends on
        #[arg(value_name = "SERVER")]
        dependency: ResourceId,
    },
}

fn minutes(text: &str) -> Result<u64, &'static str> {
    let minutes = text.parse().ok().map(|span: Millis| span.0.div_ceil(60_000));
    minutes
        .filter(|minutes| (1..=1_440).contains(minutes))
        .ok_or("expected a duration from 1m to 24h")
}

/// Shows the connections between services, or accepts suggested dependencies.
pub async fn run(
    mut args: DependenciesArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let Some(DependenciesCommand::Accept { dependent, dependency }) = args.command else {
        short_names::resolve(args.resource.as_mut_slice(), client).await?;
        return list(&fetch(args.resource.as_ref(), args.since, client).await?, output);
    };
    let mut ids = [dependent, dependency];
    short_names::resolve(&mut ids, client).await?;
    let found: DependenciesView = decode(&fetch(Some(&ids[0]), args.since, client).await?)?;
    accept(&found.dependencies, ids.each_ref().map(ResourceId::as_str), client, output).await
}

async fn fetch(id: Option<&ResourceId>, minutes: u64, client: &Client) -> Result<Value, CliError> {
    let mut query: Query =
        vec![("minutes", minutes.to_string()), ("limit", MAX_DEPENDENCIES.to_string())];
    query.extend(id.map(|id| ("resource", id.to_string())));
    Ok(client.get(&DEPENDENCIES, &[], &query).await?.body)
}

fn list(json: &Value, output: &Output) -> Result<Verdict, CliError> {
    let DependenciesView { dependencies, total, warnings } = decode(json)?;
    warnings.iter().for_each(|warning| note(&format!("warning: {warning}")));
    if dependencies.is_empty() && output.format == Format::Table {
        note("no `host` check has seen a matching TCP connection; try a longer --since");
        return Ok(Verdict::Good);
    }
    let pair = |link: &DependencyView| {
        let server = link.server.resource_id.as_ref().unwrap_or(&link.address);
        format!("{} {server}", or_dash(link.client.resource_id.as_ref()))
    };
    let pairs = |_: &Value| dependencies.iter().map(pair).collect();
    output.show(json, pairs, |output| output.table(&table(&dependencies)))?;
    if total > dependencies.len() as u64 {
        note(&format!("the list is truncated from {} rows; use --resource", grouped(total)));
    }
    Ok(Verdict::Good)
}

fn table(links: &[DependencyView]) -> TableView {
    let end = |end: &DependencyEndView| {
        let process = end.process.as_ref().map(|name| format!(" ({name})"));
        or_dash(end.resource_id.as_ref()) + &process.unwrap_or_default()
    };
    let mut table = TableView::new(&["CLIENT", "SERVER", "ADDRESS", "CONNECTIONS", "STATUS"]);
    for DependencyView { client, server, address, connections, status } in links {
        table.row([&end(client), &end(server), address, &grouped(*connections), status]);
    }
    table
}

async fn accept(
    links: &[DependencyView],
    [from, to]: [&str; 2],
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let owner = find_suggestion(links, from, to)?.client.managed_by.as_deref().unwrap_or_default();
    if owner == "source:profiles" {
        note(&format!("{from} was not changed; add this to the entry of its profile:"));
        output.print(&format!(
            "overrides:\n  - id: {}\n    depends_on: [{}]\n",
            json!(from),
            json!(to)
        ))?;
        return Ok(Verdict::Bad);
    }
    if owner != "api" {
        note(&format!(
            "{from} is managed by {owner} and was not changed; add this to its declaration:"
        ));
        let is_container = from.starts_with("container:") && owner.starts_with("source:");
        let key =
            if is_container { "labels:\n  bellwether.dev/depends-on:" } else { "depends_on:\n  -" };
        output.print(&format!("{key} {}\n", json!(to)))?;
        return Ok(Verdict::Bad);
    }
    let add = |resource: &mut Value| {
        let others = items(&resource["depends_on"]).iter().filter(|id| *id != to).cloned();
        resource["depends_on"] = std::iter::once(json!(to)).chain(others).collect();
    };
    let resource = client.modify_resource(from, add).await?.body;
    output.show(
        &resource,
        |_| vec![from.to_owned()],
        |_| format!("{from} now depends on {to}\n"),
    )?;
    Ok(Verdict::Good)
}

fn find_suggestion<'a>(
    links: &'a [DependencyView],
    from: &str,
    to: &str,
) -> Result<&'a DependencyView, CliError> {
    let is = |end: &DependencyEndView, id: &str| end.resource_id.as_deref() == Some(id);
    let found = links.iter().find(|link| is(&link.client, from) && is(&link.server, to));
    let reason = match found.map(|link| (link, link.status.as_str())) {
        Some((link, "suggested")) => return Ok(link),
        Some((_, "declared")) => "it is already declared",
        Some((_, "cycle")) => "it is part of a cycle",
        Some(_) => "the client is a whole host, or the server itself",
        None => "no such connection was seen",
    };
    Err(CliError::Failed(format!(
        "a dependency of {from} on {to} is not suggested: {reason}; see `bellwether dependency list --resource {from}`"
    )))
}
