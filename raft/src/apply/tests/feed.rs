//! Tests of discovered resources and of dependencies.

use model::{
    HealthStatus, Millis, ResourceId, ResourceSpec, ResourceType, Revision,
    event::EventKind,
    health::RULES,
    observation::{Fault, SourceObservation},
};

use super::{Command, Harness};
use crate::command::{FeedStatus, ParentStatus, Rejection, Reply, SourceBatch, SourceUpdate};

const MINUTE: u64 = 60_000;

fn source() -> ResourceId {
    "source:prod".parse().unwrap()
}

struct Source {
    epoch: u64,
    number: u64,
}

impl Source {
    fn start(log: &mut Harness) -> Self {
        let Reply::Version(epoch) = log.apply(Command::StartSource(source())) else {
            panic!("`StartSource` returns an epoch")
        };
        let mut this = Self { epoch, number: 0 };
        this.send(log, Vec::new(), None);
        this
    }

    fn send(
        &mut self,
        log: &mut Harness,
        findings: Vec<SourceUpdate>,
        blind: Option<&str>,
    ) -> Reply {
        let reply = log.apply(self.batch(findings, blind));
        self.number += 1;
        reply
    }

    fn batch(&self, updates: Vec<SourceUpdate>, blind: Option<&str>) -> Command {
        let feeds =
            vec![FeedStatus { feed: "pods".to_owned(), error: blind.map(ToOwned::to_owned) }];
        let (epoch, number) = (self.epoch, self.number);
        Command::Feed(Box::new(SourceBatch { source: source(), epoch, number, updates, feeds }))
    }
}

fn with_current_rules() -> Harness {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(RULES));
    log
}

fn pod(name: &str, object: &str) -> Box<ResourceSpec> {
    let (id, feed) = (format!("pod:{name}").parse().unwrap(), ("pods", Some(object)));
    let spec = ResourceSpec::of_object(id, ResourceType::KubernetesPod, name, feed);
    Box::new(ResourceSpec { depends_on: vec!["node:n1".parse().unwrap()], ..spec })
}

fn pending() -> SourceObservation {
    let error = Fault::new("scheduled", "no node has room").warning(Millis(10 * MINUTE));
    SourceObservation::default().with(error)
}

fn discovered(name: &str, source_observation: SourceObservation) -> SourceUpdate {
    SourceUpdate::Declared(pod(name, "u1").into(), source_observation)
}

fn events_of(log: &Harness, id: &str) -> Vec<(EventKind, HealthStatus)> {
    let its = log.events().into_iter().filter(|event| event.resource_id.as_str() == id);
    its.map(|event| (event.kind, event.status)).collect()
}

#[test]
fn semantics_20_a_healthy_resource_produces_one_event_and_no_further_writes() {
    let mut log = with_current_rules();
    let mut source = Source::start(&mut log);
    source.send(&mut log, vec![discovered("a", SourceObservation::healthy("running"))], None);
    assert_eq!(events_of(&log, "pod:a"), [(EventKind::Declared, HealthStatus::Healthy)]);
    let revision = log.resource("pod:a").revision();
    for at in [5_000, 60_000, 110_000] {
        log.at(at);
        source.send(&mut log, Vec::new(), None);
    }
    assert_eq!(log.resource("pod:a").revision(), revision, "the row was not rewritten");
    assert_eq!(log.status("pod:a"), HealthStatus::Healthy);
    log.reload();
}

#[test]
fn semantics_20_a_fault_escalates_when_the_source_confirms_it_even_after_failover() {
    let mut log = with_current_rules();
    let mut source = Source::start(&mut log);
    source.send(&mut log, vec![discovered("a", pending())], None);
    log.at(5 * MINUTE);
    source.send(&mut log, Vec::new(), None);
    log.reload();
    log.new_term(1_000);
    let mut source = Source::start(&mut log);
    log.at(5 * MINUTE - 2_000);
    source.send(&mut log, Vec::new(), None);
    assert_eq!(log.status("pod:a"), HealthStatus::Healthy);
    log.at(5 * MINUTE);
    source.send(&mut log, Vec::new(), None);
    assert_eq!(log.status("pod:a"), HealthStatus::Warning);
    log.reload();
}

#[test]
fn semantics_20_an_old_epoch_is_rejected_and_a_duplicate_batch_is_ignored() {
    let mut log = with_current_rules();
    let mut old = Source::start(&mut log);
    let mut new = Source::start(&mut log);
    let rejected = Reply::Rejected(Rejection::SourceReplaced);
    assert_eq!(
        old.send(&mut log, vec![discovered("a", SourceObservation::default())], None),
        rejected
    );
    let batch = new.batch(vec![discovered("a", SourceObservation::default())], None);
    log.apply(batch.clone());
    new.number += 1;
    new.send(&mut log, vec![SourceUpdate::Gone("pod:a".parse().unwrap())], None);
    log.apply(batch);
    assert!(!log.state.resources.contains_key("pod:a"), "the late duplicate is ignored");
}

#[test]
fn semantics_20_other_owners_are_skipped_and_a_new_object_is_a_new_incarnation() {
    let mut log = with_current_rules();
    log.declare("pod:mine");
    let mut source = Source::start(&mut log);
    let findings =
        vec![discovered("mine", pending()), discovered("a", SourceObservation::default())];
    let reply = source.send(&mut log, findings, None);
    let Reply::Fed { skipped, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(skipped, ["pod:mine".parse().unwrap()]);
    let previous = log.resource("pod:a").identity.incarnation;
    source.send(
        &mut log,
        vec![SourceUpdate::Declared(pod("a", "u2").into(), SourceObservation::default())],
        None,
    );
    assert_ne!(log.resource("pod:a").identity.incarnation, previous);
}

#[test]
fn semantics_20_a_failing_feed_makes_its_resources_unknown_once_until_it_recovers() {
    let mut log = with_current_rules();
    let mut source = Source::start(&mut log);
    source.send(&mut log, vec![discovered("a", SourceObservation::default())], None);
    for at in [10_000, 20_000] {
        log.at(at);
        source.send(&mut log, Vec::new(), Some("pods is forbidden"));
    }
    let reason = log.resource("pod:a").state.health.reason();
    assert_eq!(reason, "pods is forbidden; before that HEALTHY");
    log.reload();
    log.at(30_000);
    source.send(&mut log, Vec::new(), None);
    let statuses: Vec<_> = events_of(&log, "pod:a").into_iter().map(|(_, status)| status).collect();
    use HealthStatus::{Healthy, Unknown};
    assert_eq!(statuses, [Healthy, Unknown, Healthy]);
    // The source stops sending batches.
    log.at(89_000).apply(Command::Tick);
    assert_eq!(log.status("pod:a"), Healthy);
    log.at(91_000).apply(Command::Tick);
    assert_eq!(log.status("pod:a"), Unknown);
    log.reload();
}

#[test]
fn dropping_a_source_removes_all_its_state() {
    let mut log = with_current_rules();
    let mut source = Source::start(&mut log);
    source.send(&mut log, vec![discovered("a", SourceObservation::default())], None);
    log.apply(Command::DropSource(self::source()));
    assert!(log.state.resources.is_empty() && log.state.sources.is_empty());
    log.reload();
}

#[test]
fn semantics_5_a_resource_is_suppressed_by_its_parent_whichever_fails_first() {
    let mut log = with_current_rules();
    let mut source = Source::start(&mut log);
    let down = Fault::new("ready", "not ready").warning(Millis(0));
    let bad = SourceObservation::default().with(down);
    source.send(
        &mut log,
        vec![discovered("early", bad.clone()), discovered("late", SourceObservation::default())],
        None,
    );
    assert_eq!(log.resource("pod:early").state.suppressed_by, None);
    let parent: ResourceId = "node:n1".parse().unwrap();
    let sight = |down| Command::Parents(vec![ParentStatus { parent: parent.clone(), down }]);
    log.apply(sight(Some(Revision(7))));
    source.send(&mut log, vec![SourceUpdate::Seen("pod:late".parse().unwrap(), bad)], None);
    let cause = Some((parent.clone(), Revision(7)));
    assert_eq!(log.resource("pod:early").state.suppressed_by, cause);
    assert_eq!(log.resource("pod:late").state.suppressed_by, cause);
    assert_eq!(
        log.events().last().unwrap().suppressed_by,
        cause,
        "the transition names the parent too"
    );
    log.reload();
    log.apply(sight(None));
    assert_eq!(log.resource("pod:early").state.suppressed_by, None);
    log.reload();
}
