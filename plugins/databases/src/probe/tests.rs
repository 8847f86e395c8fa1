//! Verdicts of servers that see each other's stored diagnoses.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use kit::ProbeResult;
use model::{
    CheckSpec, HealthStatus, Metrics, Outcome, Resource, ResourceId, ResourceSpec, ResourceType,
    ShardTime, WallTime, check::RunsOn, diagnosis::Diagnosis, health::Input,
};
use serde_json::{Map, json};

use super::verdict::Judge;
use crate::{
    collection::{Collection, Sections},
    replicas::MISSING,
    rules::{Limits, Rule, Unit},
    topology::{Replication, TWO_PRIMARIES},
};

const CUT_OFF: Rule = Rule { name: "cut_off", unit: Unit::Duration, defaults: ["never", "1m"] };
const FULL: Rule = Rule { name: "full", unit: Unit::Percent, defaults: ["80", "95"] };

fn sections() -> Sections {
    Sections::new(Limits::new(&[TWO_PRIMARIES, CUT_OFF, FULL, MISSING], &Map::new()).unwrap())
}

/// The stored rows.
#[derive(Default)]
struct Cluster {
    rows: BTreeMap<&'static str, Arc<Resource>>,
    /// The judges that stay between checks. Other checks use a new one, as after a failover of the monitor.
    judges: BTreeMap<&'static str, Judge>,
    second: i64,
}

fn primary(name: &str) -> Collection {
    let names = vec![format!("id:{name}")];
    let own =
        Replication { system: "7".into(), names, is_writable: true, ..Replication::default() };
    Collection { replication: Some(own), ..Collection::default() }
}

/// A replica that streams from this address, or is cut off.
fn replica(upstream: Option<&str>) -> Collection {
    let upstream_names = upstream.into_iter().map(str::to_owned).collect();
    let own = Replication {
        system: "7".into(),
        is_replica: true,
        upstream_names,
        is_connected: upstream.is_some(),
        ..Replication::default()
    };
    let mut collection = Collection { replication: Some(own), ..Collection::default() };
    if upstream.is_none() {
        collection.condition(CUT_OFF, "not streaming".into()).follows_upstream = true;
    }
    collection
}

impl Cluster {
    /// A primary `a` and its replica `b`, which knows it by a private address.
    fn pair() -> Self {
        let mut cluster = Self::default();
        cluster.check("a", primary("a"));
        cluster.check("b", replica(Some("private:5432")));
        cluster
    }

    fn decide(&mut self, name: &str, sections: &Sections) -> ProbeResult {
        let rows: Vec<_> = self.rows.values().cloned().collect();
        let (id, address) = (ResourceId::from_natural(name), format!("{name}:5432"));
        let now = WallTime(self.second * 1_000);
        let mut new = Judge::default();
        let judge = self.judges.get_mut(name).unwrap_or(&mut new);
        judge.decide((&id, "db", &address), sections, Metrics::default(), &rows, now)
    }

    fn check(&mut self, name: &'static str, collection: Collection) -> (HealthStatus, String) {
        let mut sections = sections();
        sections.store("state", Ok(collection));
        let ProbeResult::Diagnosed { outcome, diagnosis, .. } = self.decide(name, &sections) else {
            panic!("{name} has no diagnosis");
        };
        self.store(name, outcome, diagnosis);
        (self.rows[name].status(), self.rows[name].state.health.reason())
    }

    fn diagnosis(&self, name: &str) -> &Diagnosis {
        self.rows[name].state.diagnosis.as_deref().unwrap()
    }

    fn upstream(&self, name: &str) -> Option<&str> {
        self.diagnosis(name).member.as_ref()?.upstream.as_ref().map(ResourceId::as_str)
    }

    fn cause(&self, name: &str) -> Option<&str> {
        self.diagnosis(name).cause.as_ref().map(|(id, _)| id.as_str())
    }

    fn kill(&mut self, name: &'static str) {
        self.store(name, Outcome::critical("refused"), self.diagnosis(name).unreachable().into());
    }

    fn store(&mut self, name: &'static str, outcome: Outcome, diagnosis: Arc<Diagnosis>) {
        let id = ResourceId::from_natural(name);
        let mut spec = ResourceSpec::fed(id, ResourceType::Database, name, "");
        spec.check = CheckSpec::new("db", &json!({}), RunsOn::Anywhere);
        let mut row = Resource::detached(Arc::new(spec));
        let input = Input::Observed(outcome, Metrics::default());
        row.state.health.observe(&row.spec.policy, ShardTime(0), &input);
        row.state.diagnosis = Some(diagnosis);
        self.rows.insert(name, Arc::new(row));
    }

    /// Cuts `b` off for a minute, and returns its health.
    fn cut_off(&mut self) -> HealthStatus {
        assert_eq!(self.check("b", replica(None)).0, HealthStatus::Healthy);
        self.second += 60;
        self.check("b", replica(None)).0
    }
}

#[test]
fn a_dead_primary_explains_a_replica_that_is_cut_off() {
    let mut cluster = Cluster::pair();
    cluster.kill("a");
    assert_eq!(cluster.cut_off(), HealthStatus::Critical);
    assert_eq!((cluster.upstream("b"), cluster.cause("b")), (Some("a"), Some("a")));
}

#[test]
fn a_primary_that_responds_explains_nothing_even_if_it_is_critical() {
    let mut cluster = Cluster::pair();
    let mut full = primary("a");
    full.measure(FULL, 99.0, "99 %".into());
    assert_eq!(cluster.check("a", full), (HealthStatus::Critical, "full: 99 %".into()));
    assert_eq!((cluster.cut_off(), cluster.cause("b")), (HealthStatus::Critical, None));
}

#[test]
fn a_dead_primary_does_not_hide_a_replicas_own_problem() {
    let mut cluster = Cluster::pair();
    cluster.kill("a");
    cluster.cut_off();
    let mut full = replica(None);
    full.measure(FULL, 85.0, "85 %".into());
    assert_eq!(cluster.check("b", full), (HealthStatus::Warning, "full: 85 %".into()));
    assert_eq!(cluster.cause("b"), None);
}

#[test]
fn a_dead_primary_no_longer_explains_a_replica_that_follows_another_server() {
    let mut cluster = Cluster::pair();
    cluster.kill("a");
    cluster.judges.insert("b", Judge::default());
    for (address, upstream) in
        [(Some("private:5432"), Some("a")), (Some("unmonitored:5432"), None), (None, None)]
    {
        cluster.check("b", replica(address));
        assert_eq!(cluster.upstream("b"), upstream, "{address:?}");
    }
}

#[test]
fn a_promoted_replica_remembers_its_primary_unless_it_has_followed_another_server() {
    for (keeps_judge, is_connected) in [(true, false), (false, false), (true, true), (false, true)]
    {
        let without_system = |mut collection: Collection| {
            collection.replication.as_mut().unwrap().system.clear();
            collection
        };
        let mut cluster = Cluster::default();
        cluster.judges.extend(keeps_judge.then(|| ("b", Judge::default())));
        cluster.check("a", without_system(primary("a")));
        cluster.check("b", without_system(replica(Some("a:5432"))));
        for address in ["//a:5432", ":5432"] {
            let mut detached = without_system(replica(Some(address)));
            detached.replication.as_mut().unwrap().is_connected = is_connected;
            cluster.check("b", detached);
        }
        let (_, reason) = cluster.check("b", without_system(primary("b")));
        assert_eq!(reason.contains("former primary a"), !is_connected, "{keeps_judge}: {reason}");
    }
}

#[test]
fn a_former_primary_that_returns_writable_is_reported_once_until_it_rejoins() {
    let mut cluster = Cluster::pair();
    cluster.kill("a");
    assert_eq!(cluster.check("b", primary("b")).0, HealthStatus::Healthy);
    assert_eq!(cluster.check("a", primary("a")).0, HealthStatus::Healthy);
    assert_eq!(cluster.check("b", primary("b")).0, HealthStatus::Warning);
    cluster.second += 60;
    let (status, reason) = cluster.check("b", primary("b"));
    assert!(status == HealthStatus::Critical && reason.contains("former primary a"), "{reason}");
    cluster.check("a", replica(Some("B:5432")));
    assert_eq!(cluster.check("b", primary("b")).0, HealthStatus::Healthy);
    assert_eq!(cluster.upstream("a"), Some("b"));
}

#[test]
fn a_restored_copy_stays_a_warning_and_a_second_address_is_no_problem() {
    let mut cluster = Cluster::pair();
    assert_eq!(cluster.check("alias", primary("a")).0, HealthStatus::Healthy);
    for second in [0, 3_600] {
        cluster.second = second;
        assert_eq!(cluster.check("copy", primary("copy")).0, HealthStatus::Warning);
    }
}

#[test]
fn each_failing_rule_and_subject_is_a_fault() {
    let mut collection = Collection::default();
    for (name, percent) in [("logs", 85.0), ("idle", 3.0), ("data", 99.0)] {
        collection.measure(FULL, percent, String::new()).about(name);
    }
    let mut sections = sections();
    sections.store("state", Ok(collection));
    let ProbeResult::Diagnosed { metrics, .. } = Cluster::default().decide("a", &sections) else {
        panic!("no diagnosis");
    };
    let faults = metrics.facts().faults.iter().map(|one| (one.id(), one.value(), one.limit()));
    let expected = [
        (("full", Some("data")), Some(99.0), Some(95.0)),
        (("full", Some("logs")), Some(85.0), Some(80.0)),
    ];
    assert_eq!(faults.collect::<Vec<_>>(), expected);
}

#[test]
fn a_missing_grant_is_unknown_unless_a_rule_fails() {
    let decide = |percent: f64| {
        let mut collection =
            Collection { missing_grant: Some("GRANT x".into()), ..Collection::default() };
        collection.measure(FULL, percent, String::new());
        let mut sections = sections();
        sections.store("state", Ok(collection));
        Cluster::default().decide("a", &sections)
    };
    assert!(matches!(decide(1.0), ProbeResult::Missed { detail, .. } if detail == "GRANT x"));
    assert!(matches!(decide(99.0), ProbeResult::Diagnosed { outcome, .. } if !outcome.is_passed()));
}

#[test]
fn a_new_probe_resolves_an_incident_only_with_complete_data_or_after_six_checks() {
    let (mut cluster, mut full) = (Cluster::default(), primary("a"));
    full.measure(FULL, 99.0, "99 %".into());
    cluster.check("a", full);
    let (rows, id) = ([Arc::clone(&cluster.rows["a"])], ResourceId::from_natural("a"));
    let failures = |result: Result<Collection, String>| {
        let (mut judge, mut sections) = (Judge::default(), sections());
        sections.store("usage", result);
        let mut check =
            || judge.decide((&id, "db", "a:1"), &sections, Metrics::default(), &rows, WallTime(0));
        let expected = Outcome::critical("full: 99 %");
        (0..10)
            .filter(|_| matches!(check(), ProbeResult::Diagnosed { outcome, .. } if outcome == expected))
            .count()
    };
    assert_eq!(failures(Ok(Collection::default())), 0);
    assert_eq!(failures(Err("timed out".into())), 6);
}

#[tokio::test(start_paused = true)]
async fn a_failing_query_loses_its_metrics_at_once_and_its_findings_later() {
    let (mut sections, mut collection) = (sections(), Collection::default());
    collection.metric("used", 99.0);
    collection.measure(FULL, 99.0, String::new());
    sections.store("usage", Ok(collection));
    assert!(!sections.is_due("usage", Duration::from_secs(600)));
    for (wait, findings) in [(600, 1), (600, 0)] {
        tokio::time::advance(Duration::from_secs(wait)).await;
        assert!(sections.is_due("usage", Duration::from_secs(600)));
        sections.store("usage", Err("timed out".into()));
        let left = sections.collections().next().unwrap();
        assert_eq!((left.metrics.len(), left.findings.len()), (0, findings));
        assert_eq!(left.notes, ["cannot read usage: timed out"]);
        assert_eq!(sections.unmeasured().count(), 1 - findings);
    }
}

/// Lets the primary `a` have fewer than its two replicas for a minute, and returns its health.
fn lose_replicas(cluster: &mut Cluster, remaining: usize) -> (HealthStatus, String) {
    let with = |count| Collection { replicas: Some(count), ..primary("a") };
    cluster.check("a", with(2));
    assert_eq!(cluster.check("a", with(remaining)).0, HealthStatus::Healthy);
    cluster.second += 60;
    cluster.check("a", with(remaining))
}

#[test]
fn a_missing_replica_is_reported_across_failovers_until_the_role_changes() {
    let mut cluster = Cluster::pair();
    let (status, reason) = lose_replicas(&mut cluster, 1);
    assert!(status == HealthStatus::Warning && reason.contains("1 of 2 replicas"), "{reason}");
    let demoted = Collection { replicas: Some(0), ..replica(Some("b:5432")) };
    assert_eq!(cluster.check("a", demoted).0, HealthStatus::Healthy);
}

#[test]
fn a_replica_with_an_alert_of_its_own_is_not_reported_twice() {
    let mut cluster = Cluster::pair();
    cluster.kill("b");
    assert_eq!(lose_replicas(&mut cluster, 1).0, HealthStatus::Healthy);
    assert_eq!(lose_replicas(&mut cluster, 0).0, HealthStatus::Warning);
}

#[test]
fn failed_queries_and_unchecked_rules_are_not_monitored_unless_turned_off() {
    let declared = json!({"cut_off": false});
    let mut sections =
        Sections::new(Limits::new(&[CUT_OFF, FULL], declared.as_object().unwrap()).unwrap());
    let mut collection = Collection::default();
    collection.cannot_check(FULL, "hidden");
    collection.cannot_check(CUT_OFF, "hidden");
    sections.store("state", Ok(collection));
    sections.store("locks", Err("denied".into()));
    let ProbeResult::Diagnosed { outcome, diagnosis, .. } =
        Cluster::default().decide("a", &sections)
    else {
        panic!("no diagnosis");
    };
    assert!(outcome.is_passed());
    assert_eq!(Vec::from_iter(diagnosis.not_monitored()), ["locks: denied", "full: hidden"]);
}
