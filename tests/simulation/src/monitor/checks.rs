//! The declarations of the world's resources, and the attempts and samples that their checks produce.

use model::{
    CheckSpec, Metrics, Millis, Miss, NodeId, Outcome, Policy, ResourceId, ResourceSpec,
    ResourceType, WallTime,
    attempt::{Attempt, Blame, Cause, Phase, Side, Timing, blame, remember},
    check::RunsOn,
    facts::Subject,
    observation::Fault,
    threshold::Threshold,
};
use raft::ReportBody;
use serde_json::json;

use crate::world::{
    Id, Name, NodeState, Part, Presence, Severity, Symptom, TICK, Target, Team, World,
};

pub(super) const TIMEOUT: Millis = Millis::from_secs(5);
/// Longer than any history, so that no job is overdue.
const JOB_TTL: Millis = Millis::from_secs(7 * 86_400);
/// The metric of the fullest mount.
pub(super) const FULLEST: &str = "disk_usage_percent";
const DATA_USAGE: &str = "disk_usage_percent:_data";

/// The state of one resource's checks between slots.
#[derive(Default)]
pub(super) struct Checks {
    recent: Vec<Attempt>,
    /// The number of connections that each node has made.
    connections: [usize; 3],
    /// True if the last check has passed. With another node's turn, an intermittent target would pass twice in a row.
    has_passed: bool,
    /// The last report of a job.
    reported: Option<Outcome>,
}

pub(super) fn resource_id(Id(name, team): Id) -> ResourceId {
    let kind = if name == Name::Db { "host" } else { "endpoint" };
    ResourceId::new(format!("{kind}:{}.{}", name.as_str(), team.name())).expect("it is an id")
}

pub(super) fn world_id(id: &str) -> Id {
    let mut all = Name::ALL.into_iter().flat_map(|name| Team::ALL.map(|team| Id(name, team)));
    all.find(|one| resource_id(*one).as_str() == id).expect("every alert is about a resource")
}

pub(super) fn spec(id: Id, target: &Target) -> ResourceSpec {
    let is_machine = id.0 == Name::Db;
    let resource_type = if is_machine { ResourceType::Host } else { ResourceType::Endpoint };
    let limit = Threshold { warning: Some(85.0), critical: Some(95.0), ..Threshold::default() };
    let thresholds = [FULLEST, "disk_usage_percent:*"].map(|metric| (metric.to_owned(), limit));
    let mut spec = ResourceSpec {
        labels: [("team", target.owner.name().into())].into_iter().collect(),
        depends_on: target.parent.map(resource_id).into_iter().collect(),
        check: CheckSpec::new("tcp", &json!({"address": "192.0.2.1:80"}), RunsOn::Anywhere),
        interval: Millis::from_secs(TICK),
        timeout: TIMEOUT,
        policy: Policy {
            failures: 2,
            successes: 2,
            stale_after: Millis::from_secs(3 * TICK + 5),
            thresholds: thresholds.into_iter().filter(|_| is_machine).collect(),
            flapping: None,
        },
        ..ResourceSpec::fed(resource_id(id), resource_type, id.0.as_str(), "")
    };
    if id.0 == Name::Job {
        spec.check = CheckSpec::new("push", &json!({"ttl": JOB_TTL}), RunsOn::Reported(JOB_TTL));
        spec.policy.failures = 1;
        spec.policy.successes = 1;
        spec.policy.stale_after = JOB_TTL;
    }
    spec
}

/// Checks a resource outside its schedule. Returns `None` if no node can.
pub(super) fn run_extra(
    id: &ResourceId,
    world: &World,
    now: WallTime,
) -> Option<(Outcome, Metrics)> {
    match Checks::default().run(world_id(id.as_str()), world, now) {
        ReportBody::Result { outcome, metrics, .. } => Some((outcome, metrics)),
        _ => None,
    }
}

impl Checks {
    pub(super) fn run(&mut self, id: Id, world: &World, observed_at: WallTime) -> ReportBody {
        let target = &world.targets[&id];
        if target.is_blind {
            return ReportBody::Missed { reason: Miss::Resources };
        }
        let (outcome, mut metrics) = match id.0 {
            Name::Db => sample(target),
            Name::Api | Name::Web => {
                (outcome_of(self.probe(target, world), target), Metrics::default())
            }
            Name::Job => unreachable!("a job is not checked"),
        };
        self.has_passed = outcome.is_passed();
        if !self.has_passed {
            // A failure without facts would pass for one of version 0.4.0.
            metrics.facts_mut();
        }
        ReportBody::Result { outcome, metrics, observed_at }
    }

    /// Returns a job's result if it has changed. No later report makes up for one that is lost.
    pub(super) fn report(&mut self, job: &Target) -> Option<Outcome> {
        let outcome = match job.parts[&Part::Response].fault {
            None => Outcome::passed(),
            Some(Severity::Warning) => Outcome::warning("some files were skipped"),
            Some(Severity::Critical) => Outcome::critical("no tape"),
        };
        if self.reported.as_ref() == Some(&outcome) {
            return None;
        }
        self.reported = Some(outcome.clone());
        Some(outcome)
    }

    pub(super) fn forget_attempts(&mut self) {
        self.recent.clear();
    }

    /// Returns the attempt that counts. The first node that can make one runs the check, and the others confirm it.
    fn probe(&mut self, target: &Target, world: &World) -> Attempt {
        let mut nodes = 0..world.nodes.len();
        let own = loop {
            let node = nodes.next().expect("at most one node is faulty");
            let attempt = self.attempt(node, target, world);
            if blame(attempt.node, &self.recent) != Blame::OwnSide {
                break attempt;
            }
        };
        for witness in nodes.filter(|_| own.side() != Side::Target) {
            loop {
                let attempt = self.attempt(witness, target, world);
                match blame(own.node, &self.recent) {
                    Blame::Network { .. } => return attempt,
                    Blame::Unconfirmed { .. } => {}
                    Blame::Target | Blame::OwnSide => break,
                }
            }
        }
        own
    }

    fn attempt(&mut self, node: usize, target: &Target, world: &World) -> Attempt {
        let timed_out = Attempt::new(Phase::Connecting, Cause::TimedOut);
        let mut attempt = match world.nodes[node] {
            NodeState::Working => self.connect(node, target),
            NodeState::NoRoute => Attempt::missed(Miss::NoRoute),
            NodeState::CutOff => timed_out,
            NodeState::Pausing => {
                let timing = Timing {
                    timeout: TIMEOUT,
                    extension: Millis(0),
                    took: TIMEOUT,
                    stalled: TIMEOUT,
                };
                Attempt { timing: Some(timing), ..timed_out }
            }
        };
        if node > 0 {
            attempt = attempt.by(NodeId(node as u64));
        }
        remember(&mut self.recent, attempt);
        attempt
    }

    fn connect(&mut self, node: usize, target: &Target) -> Attempt {
        self.connections[node] += 1;
        let is_lucky = !self.has_passed && (self.connections[node] + node).is_multiple_of(3);
        let (phase, cause) = match (target.parts[&Part::Response].fault, target.symptom) {
            (None, _) => (Phase::Waiting, Cause::Passed),
            (Some(Severity::Warning), _) | (_, Symptom::ServerError) => {
                (Phase::Waiting, Cause::BadResponse)
            }
            (_, Symptom::Refused) => (Phase::Connecting, Cause::Refused),
            (_, Symptom::TimedOut) => (Phase::Connecting, Cause::TimedOut),
            (_, Symptom::Intermittent) if is_lucky => (Phase::Waiting, Cause::Passed),
            (_, Symptom::Intermittent) => (Phase::Waiting, Cause::Closed),
        };
        Attempt::new(phase, cause)
    }
}

fn outcome_of(attempt: Attempt, service: &Target) -> Outcome {
    let is_degraded = service.parts[&Part::Response].fault == Some(Severity::Warning);
    match attempt.cause {
        Cause::Passed => Outcome::passed(),
        Cause::BadResponse if is_degraded => Outcome::warning("the response is incomplete"),
        // Only the type of a failure may decide whose fault it is, not the target's words.
        Cause::BadResponse => Outcome::critical("the response says: database is unreachable"),
        cause => Outcome::critical(format!("{} {}", cause.as_str(), attempt.phase)),
    }
}

/// Returns the result of a machine's check of itself.
fn sample(machine: &Target) -> (Outcome, Metrics) {
    let mut metrics = Metrics::default();
    let mut mounts = vec![("/", usage(None))];
    let mut worst = None;
    let mut problems = Vec::new();
    for (part, condition) in &machine.parts {
        match (part, condition.fault) {
            _ if condition.presence != Presence::Present => {}
            (Part::VarMount | Part::PodMount, fault) => mounts.push((part.name(), usage(fault))),
            (Part::DataMount, fault) => {
                metrics.set(DATA_USAGE, usage(fault).into());
                list_subjects(&mut metrics, DATA_USAGE, &[(part.name(), usage(fault))]);
            }
            (Part::Raid | Part::Unit, Some(severity)) => {
                let text = format!("{} has failed", part.name());
                let code = if *part == Part::Raid { "raid" } else { "unit" };
                let fault = Fault::new(code, &text).about(part.name());
                metrics.facts_mut().faults.push(match severity {
                    Severity::Warning => fault.warning(Millis(0)),
                    Severity::Critical => fault.critical(Millis(0)),
                });
                worst = worst.max(Some(severity));
                problems.push(text);
            }
            (Part::Raid | Part::Unit, None) | (Part::Response, _) => {}
        }
    }
    mounts.sort_by_key(|(_, usage)| std::cmp::Reverse(*usage));
    metrics.disk_usage_percent = Some(mounts[0].1.into());
    list_subjects(&mut metrics, FULLEST, &mounts);
    let outcome = match worst {
        None => Outcome::passed(),
        Some(Severity::Warning) => Outcome::warning(problems.join("; ")),
        Some(Severity::Critical) => Outcome::critical(problems.join("; ")),
    };
    (outcome, metrics)
}

fn usage(fault: Option<Severity>) -> u8 {
    match fault {
        None => 40,
        Some(Severity::Warning) => 90,
        Some(Severity::Critical) => 99,
    }
}

pub(super) fn list_subjects(metrics: &mut Metrics, metric: &str, mounts: &[(&str, u8)]) {
    metrics.facts_mut().subjects.extend(mounts.iter().map(|(name, usage)| Subject {
        metric: metric.to_owned(),
        name: (*name).to_owned(),
        value: (*usage).into(),
        ..Subject::default()
    }));
}
