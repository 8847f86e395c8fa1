//! The state that a node had acknowledged, and its comparison with another node's responses.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use harness::{Client, oracle::Ledger};
use serde_json::Value;

use crate::{
    history::Moment,
    workload::{ClientLog, version},
};

/// Row fields that are stable while the target is.
const STABLE_FIELDS: [&str; 16] = [
    "resource_type",
    "name",
    "namespace",
    "cluster_id",
    "labels",
    "region",
    "health_status",
    "reason",
    "sequence",
    "incarnation",
    "generation",
    "shard",
    "managed_by",
    "check",
    "interval",
    "depends_on",
];

/// The fields among those that change with an event, which a slow response can cause.
const EVENT_FIELDS: [&str; 3] = ["health_status", "reason", "sequence"];

/// The acknowledged state.
#[derive(Debug, Default)]
pub(in crate::scenarios) struct KnownState {
    /// Each target's row, events and ledger.
    targets: BTreeMap<String, Target>,
    writes: BTreeMap<String, Versions>,
    /// Resources that several clients write.
    shared: BTreeSet<String>,
}

#[derive(Debug)]
struct Target {
    row: Value,
    events: Vec<Value>,
    ledger: Ledger,
}

/// Versions of a written resource.
#[derive(Debug, Clone, Copy, Default)]
struct Versions {
    /// The last version acknowledged well before the kill.
    settled: Option<u64>,
    /// The last version acknowledged.
    acknowledged: Option<u64>,
    /// The last version sent.
    sent: u64,
}

/// The result of a comparison.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// Differences from the known state.
    pub(super) differences: Vec<String>,
    /// Error responses, which should report the corruption.
    pub(super) errors: Vec<String>,
}

impl KnownState {
    /// Reads the state of all targets, which must not be changing.
    pub(super) async fn read(client: &Client, ids: impl Iterator<Item = String>) -> Result<Self> {
        let mut targets = BTreeMap::new();
        for id in ids {
            let row = stable_fields(&client.resource(&id).await?);
            let events = client.events(&id, 0).await?;
            let ledger = ledger(client, &id).await?;
            targets.insert(id, Target { row, events, ledger });
        }
        Ok(Self { targets, ..Self::default() })
    }

    /// Adds the client writes made before the kill. `settled_at` is a time well before it.
    pub(super) fn add_writes(&mut self, log: &ClientLog, settled_at: Moment) {
        self.shared.extend(log.operations.iter().map(|operation| operation.key.clone()));
        for write in &log.writes {
            let version = Some(write.version);
            let known_state = self.writes.entry(write.id.clone()).or_default();
            known_state.sent = known_state.sent.max(write.version);
            known_state.acknowledged =
                known_state.acknowledged.max(write.acknowledged.and(version));
            known_state.settled = known_state
                .settled
                .max(write.acknowledged.filter(|at| *at <= settled_at).and(version));
        }
    }

    /// Reads everything from another node and compares it with the known state.
    pub(super) async fn compare(&self, client: &Client, may_lose_recent: bool) -> Comparison {
        let mut comparison = Comparison::default();
        if let Some(rows) = comparison.ok_or_record(client.list("limit=5000").await) {
            let rows: BTreeMap<&str, &Value> =
                rows.iter().filter_map(|row| Some((row["resource_id"].as_str()?, row))).collect();
            comparison.differences.extend(self.rows(&rows, may_lose_recent));
        }
        for (id, target) in &self.targets {
            if let Some(events) = comparison.ok_or_record(client.events(id, 0).await) {
                let retained = events.starts_with(&target.events);
                comparison.require(retained, || format!("{id} has different events"));
            }
            if let Some(now) = comparison.ok_or_record(ledger(client, id).await) {
                let before = &target.ledger;
                let adds_up = now.expected == now.ok + now.failed + now.missed_total();
                let grows = now.ok >= before.ok && now.failed >= before.failed;
                comparison
                    .require(adds_up && grows, || format!("{id}: was {before:?}, is {now:?}"));
            }
        }
        for (id, _) in self.writes.iter().filter(|(_, versions)| versions.settled.is_some()) {
            comparison.ok_or_record(client.events(id, 0).await);
        }
        comparison
    }

    fn rows(&self, rows: &BTreeMap<&str, &Value>, may_lose_recent: bool) -> Vec<String> {
        let mut problems = Vec::new();
        for (id, target) in &self.targets {
            let now = rows.get(id.as_str()).map(|row| stable_fields(row)).unwrap_or_default();
            if !follows(&target.row, &now) {
                problems.push(format!("{id} was {}, is {now}", target.row));
            }
        }
        for (id, versions) in &self.writes {
            let now = rows.get(id.as_str()).and_then(|row| version(row));
            let least = if may_lose_recent { versions.settled } else { versions.acknowledged };
            if now < least || now > Some(versions.sent) {
                problems.push(format!("{id} is at version {now:?}, expected {versions:?}"));
            }
        }
        let known = |id: &str| {
            let watched = self.targets.contains_key(id);
            watched || self.writes.contains_key(id) || self.shared.contains(id)
        };
        let unknown = rows.keys().filter(|id| !known(id));
        problems.extend(unknown.map(|id| format!("{id} was never declared")));
        problems
    }
}

impl Comparison {
    fn ok_or_record<T>(&mut self, response: Result<T>) -> Option<T> {
        response.map_err(|error| self.errors.push(format!("{error:#}"))).ok()
    }

    fn require(&mut self, holds: bool, otherwise: impl FnOnce() -> String) {
        if !holds {
            self.differences.push(otherwise());
        }
    }
}

fn stable_fields(row: &Value) -> Value {
    STABLE_FIELDS.iter().map(|&name| (name.to_owned(), row[name].clone())).collect()
}

/// Returns true if a row is unchanged, or differs only by the effects of a later event.
fn follows(before: &Value, now: &Value) -> bool {
    let mut now = now.clone();
    if now["sequence"].as_u64() > before["sequence"].as_u64() {
        for name in EVENT_FIELDS {
            now[name] = before[name].clone();
        }
    }
    now == *before
}

async fn ledger(client: &Client, id: &str) -> Result<Ledger> {
    let path = format!("/api/v1/coverage?since=720h&resource_id={id}");
    Ledger::parse(&client.get(&path).await?.success()?.json()).context("no ledger")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::WriteRecord;

    fn known() -> KnownState {
        let row = stable_fields(&json!({"health_status": "HEALTHY", "sequence": 2}));
        let target = Target { row, events: Vec::new(), ledger: Ledger::default() };
        let mut known_state =
            KnownState { targets: [("a".to_owned(), target)].into(), ..KnownState::default() };
        let write = |version, acknowledged| WriteRecord {
            id: "p".into(),
            version,
            asked: version,
            acknowledged,
        };
        let writes = vec![write(1, Some(10)), write(2, Some(90)), write(3, None)];
        known_state.add_writes(&ClientLog { writes, ..ClientLog::default() }, 50);
        known_state
    }

    fn difference_count(health: &str, version: &str, may_lose_recent: bool) -> usize {
        let a = json!({"health_status": health, "sequence": 2});
        let p = json!({"labels": {"version": version}});
        known().rows(&[("a", &a), ("p", &p)].into(), may_lose_recent).len()
    }

    #[test]
    fn differences_are_detected_but_the_last_second_may_be_lost() {
        for (health, version, may_lose_recent, count) in [
            ("HEALTHY", "2", false, 0),
            ("HEALTHY", "3", false, 0),
            ("HEALTHY", "4", false, 1),
            ("HEALTHY", "1", false, 1),
            ("HEALTHY", "1", true, 0),
            ("CRITICAL", "2", false, 1),
        ] {
            assert_eq!(
                difference_count(health, version, may_lose_recent),
                count,
                "{health} {version} {may_lose_recent}"
            );
        }
    }

    #[test]
    fn only_a_later_event_changes_a_row() {
        let row = |health: &str, sequence: u64, name: &str| {
            let reason = if health == "CRITICAL" { "refused" } else { "" };
            json!({"health_status": health, "reason": reason, "sequence": sequence, "name": name})
        };
        let (before, later) = (row("HEALTHY", 2, "a"), row("CRITICAL", 3, "a"));
        let other = row("HEALTHY", 3, "b");
        assert!(follows(&before, &before) && follows(&before, &later));
        assert!(!follows(&later, &before) && !follows(&before, &other));
    }

    #[test]
    fn missing_or_undeclared_row_is_detected() {
        let x = json!({});
        assert_eq!(known().rows(&[("x", &x)].into(), true).len(), 3);
    }
}
