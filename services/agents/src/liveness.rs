//! The `agent` check, which shows if an agent is connected (SEMANTICS 30). Only the directory decides its outcome.

use std::{future::ready, sync::Arc};

use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{
    HealthStatus, Metrics, Outcome, Resource, ResourceId, WallTime,
    agent::host_id,
    diagnosis::Diagnosis,
    fault::FAULT_RULES,
    kind::{Check, Key, Metric},
    legacy_text,
};
use serde::Deserialize;
use tokio::time::Instant;

use crate::{
    Hub,
    directory::{Connection, Standing},
    registry::is_host_of,
};

/// Records are dated by the cluster's clock, but the other programs of the machine use the agent's.
const MAX_CLOCK_OFFSET_MS: u64 = 30_000;
const LAST_HEARD: &str = "last_heard_timestamp_seconds";
const NOT_RECONNECTED: &str = "; it has not reconnected since its node failed or stopped";

/// The `agent` check kind.
pub const KIND: CheckKind = CheckKind::of::<Unattached>();

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub(crate) struct AgentCheck {}

impl Check for AgentCheck {
    const NAME: &'static str = "agent";
    const ABOUT: &'static str =
        "An agent is connected. Enrolment declares this check as the resource `agent:NAME`.";
    const EXAMPLE: &'static str = "\
resources:
  - id: agent:web1
    type: SERVICE
    name: web1
    failures: 30 # tolerates an outage of five minutes
    check: { agent: {} }
";
    const KEYS: &'static [Key] = &[];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("clock_offset_ms", "ms", "The agent's clock minus the cluster's."),
        Metric::new("spool_bytes", "bytes", "Size of the backlog on the agent's disk."),
        Metric::new("dropped_records", "", "Records that the agent lost or the node rejected."),
        Metric::new(LAST_HEARD, "s", "The last contact with a silent agent, since 1970."),
    ]);
    const RUNS_ON_AGENTS: bool = false;

    fn is_repeatable(&self) -> bool {
        true
    }
}

/// The prober for the checks that [`Hub::probe`] does not take.
struct Unattached;

impl Prober for Unattached {
    type Check = AgentCheck;

    fn new(_shared: Arc<Shared>) -> Self {
        Self
    }

    fn probe(&self, _: AgentCheck, _: CheckContext<'_>) -> Result<Arc<dyn Probe>, String> {
        Err("an `agent` check needs a running node, the id `agent:NAME` and no `probe_region`"
            .into())
    }
}

pub(crate) struct LivenessProbe {
    hub: Hub,
    id: ResourceId,
    agent: String,
}

impl LivenessProbe {
    pub(crate) fn new(hub: &Hub, id: &ResourceId) -> Option<Self> {
        let agent = id.as_str().strip_prefix("agent:")?.to_owned();
        Some(Self { hub: hub.clone(), id: id.clone(), agent })
    }

    /// Reports a machine that only seems to be measured, because its `host:NAME` is another check.
    fn diagnosis(&self) -> Diagnosis {
        let shards = &self.hub.shards;
        let is_own = |row: &Arc<Resource>| is_host_of(&row.spec, &self.agent);
        let mut diagnosis = Diagnosis { is_reachable: true, ..Diagnosis::default() };
        if shards.local_resource(&host_id(&self.agent)).is_some_and(|row| !is_own(&row))
            && !shards.local_dependents(&self.id).iter().any(is_own)
        {
            diagnosis
                .add_not_monitored("CPU, memory and disks: no `host` check has this `probe_agent`");
        }
        diagnosis
    }

    fn check(&self) -> ProbeResult {
        let Self { hub, agent, .. } = self;
        let standing = hub.directory.lock().standing(agent, Instant::now());
        let row = hub.shards.local_resource(&self.id);
        let is_down =
            row.as_ref().is_some_and(|row| row.state.health.beneath() == HealthStatus::Critical);
        let last_heard = match standing {
            Standing::Connected(connection) => {
                return ProbeResult::Diagnosed {
                    outcome: outcome_of(&connection).sanitized(),
                    metrics: metrics_of(&connection),
                    diagnosis: Arc::new(self.diagnosis()),
                };
            }
            // An agent that was already silent stays so, and its resources stay suppressed.
            Standing::Reconnecting(reason) if !is_down => {
                let detail = format!("waiting for agent {agent} to reconnect");
                return ProbeResult::Missed { reason, detail };
            }
            Standing::Reconnecting(_) => None,
            Standing::Silent(last_heard) => last_heard,
        };
        let mut metrics = Metrics::default();
        let reason = if hub.registry.is_enrolled(agent) {
            let since = last_heard.or_else(|| row.as_deref().map(last_known_alive));
            let since = since.unwrap_or_else(|| hub.shards.now());
            metrics.set(LAST_HEARD, since.0 as f64 / 1e3);
            let has_lost_its_node = hub.directory.lock().has_lost_its_node(agent);
            let note = if has_lost_its_node { NOT_RECONNECTED } else { "" };
            // Version 0.4.0 reads the time back from this text.
            let since = if hub.shards.rules_version() < FAULT_RULES {
                since.to_string()
            } else {
                since.readable()
            };
            format!("silent since {since}{note}")
        } else {
            format!("revoked or never enrolled; enrol the agent, or delete {}", self.id)
        };
        conclude(Ok(Outcome::critical(reason)), metrics)
    }
}

impl Probe for LivenessProbe {
    fn run(&self, _deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(ready(self.check()))
    }
}

/// Returns the time that the previous result has, so that it survives restarts, or else the time of that result.
fn last_known_alive(row: &Resource) -> WallTime {
    let stored = row.state.metrics.get(LAST_HEARD);
    let stored = stored.map(|seconds| WallTime((seconds * 1e3).round() as i64));
    let named = || legacy_text::reasons::silent_since(&row.state.health.last_result()?);
    stored.or_else(named).unwrap_or(row.state.last_updated)
}

fn outcome_of(connection: &Connection) -> Outcome {
    let Connection { node, version, status, has_clone, .. } = connection;
    let mut problems = Vec::new();
    if *has_clone {
        problems.push("a clone of this machine tries to connect with the same identity".to_owned());
    }
    let offset = status.clock_offset_ms;
    if offset.unsigned_abs() > MAX_CLOCK_OFFSET_MS {
        let direction = if offset > 0 { "ahead of" } else { "behind" };
        let seconds = offset.unsigned_abs() / 1_000;
        problems.push(format!("its clock is {seconds} s {direction} the cluster's"));
    }
    problems.extend(status.spool_error.clone());
    if !problems.is_empty() {
        return Outcome::warning(problems.join("; "));
    }
    let message = match env!("CARGO_PKG_VERSION") {
        own if own == version => format!("connected to {node}"),
        own => format!("connected to {node}; it runs version {version:.32}, the cluster {own}"),
    };
    Outcome::Passed { message }
}

fn metrics_of(Connection { status, .. }: &Connection) -> Metrics {
    Metrics::default()
        .with("clock_offset_ms", status.clock_offset_ms as f64)
        .with("spool_bytes", status.spool_bytes as f64)
        .with("dropped_records", status.dropped_records as f64)
}

#[cfg(test)]
mod tests {
    use link::protocol::Status;

    use super::*;

    #[test]
    fn a_wrong_clock_a_spool_error_and_a_clone_warn_but_another_version_does_not() {
        let outcome = |clock_offset_ms, spool_error: Option<&str>, has_clone| {
            let spool_error = spool_error.map(str::to_owned);
            let status = Status { clock_offset_ms, spool_error, ..Status::default() };
            let (node, version) = ("n1".to_owned(), "0.0.1".to_owned());
            outcome_of(&Connection {
                node,
                version,
                since: WallTime(0),
                status,
                has_clone,
                can_scrape: true,
            })
        };
        let noted = outcome(-30_000, None, false);
        assert!(matches!(noted, Outcome::Passed { message } if message.contains("version 0.0.1")));
        assert_eq!(
            outcome(-90_000, Some("the spool is full"), false),
            Outcome::warning("its clock is 90 s behind the cluster's; the spool is full")
        );
        assert!(!outcome(i64::MIN, None, false).is_passed());
        assert!(!outcome(0, None, true).is_passed());
    }
}
