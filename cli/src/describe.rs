//! `bellwether describe`.

mod cause;
mod check;
mod details;
mod faults;
#[cfg(test)]
mod fixture;
mod metrics;
mod no_result;
mod thresholds;

use api_types::{
    adjustments::LimitsView,
    coverage::CoverageView,
    events::EventView,
    links::LinkView,
    ping::PingView,
    resources::{details::DetailsView, policy::PolicyView},
};
use model::{Kinds, ResourceId};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    client::{Client, Query, RESOURCES},
    coverage,
    error::{CliError, Verdict},
    events,
    get::fetch_resource,
    output::Output,
    pending::format_pending,
    rows::{Resource, dash, decode, or_dash},
    text::{age, now, printable},
    time::local,
};
use cause::Consequences;
use metrics::Reader;

/// The number of events shown.
const MAX_EVENTS: u64 = 10;

/// The responses that make up the page, as `-o json` prints them.
#[derive(Deserialize)]
struct Description {
    resource: Resource,
    causes: Vec<Resource>,
    consequences: Consequences,
    details: DetailsView,
    links: Vec<LinkView>,
    policy: PolicyView,
    limits: Option<LimitsView>,
    ping: Option<PingView>,
    events: Vec<EventView>,
    coverage: CoverageView,
}

/// Shows the details of one resource. `kinds` declare the units and descriptions of its metrics.
pub async fn run(
    id: &ResourceId,
    kinds: Kinds,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let json = fetch_resource(id, client).await?;
    let resource: Resource = decode(&json)?;
    let after = resource.sequence.0.saturating_sub(MAX_EVENTS);
    let query = vec![("after", after.to_string()), ("limit", MAX_EVENTS.to_string())];
    let events = client.get(&RESOURCES, &[id.as_str(), "events"], &query).await?.body;
    let query: Query = vec![("since", "1h".to_owned()), ("resource_id", id.to_string())];
    let coverage = client.get(&coverage::PATH, &[], &query).await?.body;
    let policy = fetch_optional(id, "policy", client).await?;
    let limits = fetch_optional(id, "limits", client).await?;
    let details = fetch_optional(id, "details", client).await?;
    let links = fetch_optional(id, "links", client).await?;
    let ping = match resource.ping_url {
        Some(_) => fetch_optional(id, "ping", client).await?,
        None => Value::Null,
    };
    let causes = cause::causes(&resource, client).await?;
    let consequences = cause::consequences(&resource, client).await?;
    let all = json!({"resource": json, "causes": causes, "consequences": consequences,
        "details": details, "links": links, "policy": policy, "ping": ping, "events": events,
        "coverage": coverage, "limits": limits});
    let description = decode(&all)?;
    output.show(&all, |_| vec![id.to_string()], |output| page(output, &description, kinds))?;
    Ok(Verdict::Good)
}

/// Fetches a part of a resource that older nodes do not have; null if the node rejects the request.
async fn fetch_optional(id: &ResourceId, part: &str, client: &Client) -> Result<Value, CliError> {
    match client.get(&RESOURCES, &[id.as_str(), part], &Query::new()).await {
        Ok(response) => Ok(response.body),
        Err(CliError::Api(_)) => Ok(Value::Null),
        Err(error) => Err(error),
    }
}

fn page(output: &Output, all: &Description, kinds: Kinds) -> String {
    let resource = &all.resource;
    let mut page = head(output, all);
    page.push_str(&faults::page(output, resource, now()));
    page.push_str(&cause::page(output, &all.consequences));
    page.push_str(&details::page(output, &all.details, now()));
    let reader = Reader::of(resource, &all.policy, kinds);
    page.push_str("\nMetrics\n");
    page.push_str(&reader.page(&all.details, output.width));
    page.push_str("\nThresholds\n");
    page.push_str(&thresholds::page(&reader, &all.details, all.limits.as_ref()));
    if !is_reported_by_source(resource) {
        page.push_str("\nCoverage of the last hour\n");
        page.push_str(&coverage::summary(&all.coverage));
    }
    if !all.links.is_empty() {
        page.push_str("\nLinks for the last hour\n");
        let line = |link: &LinkView| format!("  {}: {}\n", dash(&link.name), dash(&link.url));
        page.extend(all.links.iter().map(line));
    }
    page.push_str("\nEvents\n");
    page.push_str(&last_events(output, &all.events));
    page
}

fn head(output: &Output, all: &Description) -> String {
    let Description { resource, causes, .. } = all;
    let no_result = no_result::explain(resource, &all.coverage);
    let (now, since, checked) = (now(), resource.health_since, resource.last_updated);
    let status = output.status(&resource.health_status, 0);
    let mut lines = vec![
        ("Name", dash(&resource.name)),
        ("Resource", dash(&resource.resource_id)),
        ("Type", dash(&resource.resource_type)),
        ("Status", format!("{status} for {}, since {}", age(since, now), local(since))),
        ("Reason", dash(&resource.reason)),
    ];
    lines.extend(no_result.map(|reason| ("No result", reason)));
    for problem in &resource.problems {
        lines.push(("Problem", format!("{}: {}", dash(&problem.pointer), dash(&problem.detail))));
    }
    for one in &resource.pending {
        lines.push((
            "Pending",
            format!("{} if it persists: {}", format_pending(one, now), dash(&one.reason)),
        ));
    }
    lines.extend(resource.not_monitored.iter().map(|part| ("Not monitored", printable(part))));
    let names = std::iter::once("Caused by").chain(std::iter::repeat("  caused by"));
    lines.extend(names.zip(causes.iter().map(|cause| cause::line(output, cause))));
    lines.extend(details::suppression(resource, &all.details).map(|why| ("Suppressed", why)));
    let observed = if no_result::has_never_reported(resource)
        || all.ping.as_ref().is_some_and(|ping| ping.reported_at.is_none())
    {
        "never".to_owned()
    } else {
        format!("{} ago, at {}", age(checked, now), local(checked))
    };
    lines.push(("Observed", observed));
    if !is_reported_by_source(resource) {
        lines.push(("Check", check::summary(&resource.check)));
        if let Some(ping) = &all.ping {
            lines.push(("Ping URL", printable(&ping.ping_url)));
            lines.extend(
                ping.started_at
                    .map(|at| ("Running", format!("for {}, since {}", age(at, now), local(at)))),
            );
            lines.push(("Report due", format!("by {}", local(ping.deadline))));
        }
        if resource.check.get("push").is_none() {
            lines.push(("Interval", resource.interval.to_string()));
            lines.push(("Timeout", resource.timeout.to_string()));
        }
        let region = resource.probe_region.as_deref();
        lines.extend(region.map(|region| ("Checked from", printable(region))));
        if resource.confirm == Some(false) {
            lines.push(("Confirmation", "off: a connection failure of one node counts".to_owned()));
        }
        let agent = resource.probe_agent.as_deref();
        lines.extend(agent.map(|agent| ("Checked from", format!("agent {}", printable(agent)))));
    }
    lines.extend(resource.machine_name.as_deref().map(|name| ("Machine", printable(name))));
    let labels = resource.labels.iter().map(|(key, value)| format!("{key}={}", dash(value)));
    lines.extend([
        ("Labels", dash(&labels.collect::<Vec<_>>().join(", "))),
        ("Depends on", dash(&format_parents(resource))),
        ("Namespace", or_dash(resource.namespace.as_ref())),
        ("Cluster", or_dash(resource.cluster_id.as_ref())),
        ("Region", or_dash(resource.region.as_ref())),
        (
            "Managed by",
            match &resource.declared_in {
                Some(place) => dash(&format!("{} ({place})", resource.managed_by)),
                None => dash(&resource.managed_by),
            },
        ),
    ]);
    lines.into_iter().map(|(name, value)| format!("{name:14}{value}\n")).collect()
}

/// Formats the dependencies, such as `host:db, any of (port:a, port:b)`.
fn format_parents(resource: &Resource) -> String {
    let redundant = &resource.depends_on_any;
    let any = (!redundant.is_empty()).then(|| format!("any of ({})", redundant.join(", ")));
    let required = resource.depends_on.iter().map(ToString::to_string);
    required.chain(any).collect::<Vec<_>>().join(", ")
}

/// Returns true if a source reports the resource's health, so that it has no check of its own.
fn is_reported_by_source(resource: &Resource) -> bool {
    !resource.check["source"].is_null()
}

fn last_events(output: &Output, events: &[EventView]) -> String {
    if events.is_empty() {
        return "  none\n".to_owned();
    }
    events.iter().map(|event| "  ".to_owned() + &events::line(output, event, "")).collect()
}
