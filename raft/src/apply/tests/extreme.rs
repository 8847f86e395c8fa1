//! Any entry must apply without a panic: one that does not would crash every replica, on every restart.

mod adjustments;
mod kinds;
mod replicas;

use model::{
    CheckSpec, Incarnation, Metrics, Miss, NodeId, Offset, Outcome, Owner, ResourceId,
    ResourceSpec, ResourceType, WallTime,
    check::RunsOn,
    delivery::Change,
    event::ClusterIdentity,
    health::{Estimate, Estimates},
    maintenance::Maintenance,
    observation::{Fault, SourceObservation},
    spec::Flapping,
    threshold::{Direction, Threshold},
};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::json;

use self::kinds::{KINDS, kind};
use super::{audit::token, *};
use crate::{
    command::{
        AuditRecord, Audited, AuditedAction, BootstrapParams, CertIdentity, ConfigDocument,
        FeedStatus, KeyDigest, NodeDescription, NodeRun, NodeStanding, ParentStatus, Precondition,
        Push, Registration, Removal, Report, RestartLockChange, SinkAdvance, SinkChange,
        SourceBatch, SourceUpdate, Stamp, Token,
    },
    fixture,
};

/// Generator of arbitrary well-typed values.
pub(super) struct Any(StdRng);

impl Any {
    fn below(&mut self, max: usize) -> usize {
        self.0.random_range(0..max)
    }

    pub(super) fn pick<T: Clone>(&mut self, of: &[T]) -> T {
        of[self.below(of.len())].clone()
    }

    fn maybe<T>(&mut self, make: impl FnOnce(&mut Self) -> T) -> Option<T> {
        (self.below(3) > 0).then(|| make(self))
    }

    /// Returns a small number or a boundary value.
    fn number(&mut self) -> u64 {
        const EDGES: [u64; 9] = [
            0,
            u32::MAX as u64,
            1 << 48,
            1 << 62,
            i64::MAX as u64,
            1 << 63,
            u64::MAX - 1,
            u64::MAX,
            7,
        ];
        if self.below(2) == 0 { self.below(5) as u64 } else { self.pick(&EDGES) }
    }

    fn small(&mut self) -> u32 {
        u32::try_from(self.number()).unwrap_or(u32::MAX)
    }

    fn millis(&mut self) -> Millis {
        Millis(self.number().saturating_mul(self.pick(&[1, 1_000])))
    }

    fn wall(&mut self) -> WallTime {
        let edges = [i64::MIN, -1, 0, 5_000, WallTime::MAX.0, i64::MAX];
        WallTime(self.pick(&edges))
    }

    fn value(&mut self) -> f64 {
        self.pick(&[
            0.0,
            -1.0,
            90.0,
            f64::MAX,
            f64::MIN,
            f64::INFINITY,
            f64::NEG_INFINITY,
            f64::NAN,
        ])
    }

    pub(super) fn text(&mut self) -> String {
        self.pick(&["", "a", "b", "\n", "a\nb", "\u{0}\u{7f}é", "é".repeat(700).as_str()])
            .to_owned()
    }

    fn id(&mut self) -> ResourceId {
        self.pick(&["a", "b", "c"]).parse().unwrap()
    }

    fn metrics(&mut self) -> Metrics {
        let named = Metrics {
            cpu_usage_percent: self.maybe(Self::value),
            pod_count: self.maybe(Self::number),
            ..Metrics::default()
        };
        (0..self.below(3)).fold(named, |metrics, _| {
            let name = self.pick(&["duration_ms", "disk_usage_percent:/", ""]);
            metrics.with(name, self.value())
        })
    }

    fn outcome(&mut self) -> Outcome {
        let text = self.text();
        self.pick(&[Outcome::passed(), Outcome::critical(text.clone()), Outcome::warning(text)])
    }

    fn threshold(&mut self) -> Threshold {
        Threshold {
            warning: self.maybe(Self::value),
            critical: self.maybe(Self::value),
            direction: self.pick(&[Direction::Above, Direction::Below]),
            hysteresis: self.value(),
            hold: self.millis(),
            ..Default::default()
        }
    }

    fn spec(&mut self) -> ResourceSpec {
        let mut spec = fixture::spec(self.id().as_str());
        let (ttl, node) = (self.millis(), self.text());
        let push = CheckSpec::new("push", &json!({ "ttl": ttl }), RunsOn::Reported(ttl));
        let host = CheckSpec::new("host", &json!({ "node": node }), RunsOn::On(node));
        spec.check = self.pick(&[push, host, spec.check.clone()]);
        spec.resource_type = self.pick(ResourceType::ALL);
        (spec.name, spec.namespace) = (self.text(), self.maybe(Self::text));
        (spec.interval, spec.timeout) = (self.millis(), self.millis());
        spec.policy.stale_after = self.millis();
        (spec.policy.failures, spec.policy.successes) = (self.small(), self.small());
        spec.policy.flapping =
            self.maybe(|any| Flapping { changes: any.small(), window: any.millis() });
        for name in ["cpu_usage_percent", "*", ""] {
            spec.policy
                .thresholds
                .extend(self.maybe(Self::threshold).map(|t| (name.to_owned(), t)));
        }
        spec
    }

    fn precondition(&mut self) -> Precondition {
        let generation = Precondition::Generation(self.number());
        self.pick(&[Precondition::None, Precondition::None, Precondition::Exists, generation])
    }

    fn owner(&mut self) -> Owner {
        let source = Owner::Source(self.text());
        self.pick(&[Owner::Config, Owner::Api, Owner::Api, source])
    }

    fn window(&mut self) -> Maintenance {
        Maintenance {
            name: self.text(),
            selector: self.maybe(|_| "team=shop".parse().unwrap()),
            resource_ids: [self.id()].into(),
            starts_at: self.wall(),
            ends_at: self.wall(),
            reason: self.text(),
            reach: Default::default(),
        }
    }

    /// Generates a report for an existing resource or for one that never existed.
    fn report(&mut self, log: &Harness) -> Report {
        let resource = self.id();
        let present = log.state.resources.get(&resource);
        let sound = present.filter(|_| self.below(4) > 0).map(|row| {
            let (identity, epoch) = (&row.identity, row.state.ledger.epoch());
            (
                identity.incarnation,
                identity.generation.0,
                epoch.number,
                epoch.current(log.state.head.time),
            )
        });
        let (incarnation, generation, epoch, due) =
            sound.unwrap_or((Incarnation::default(), self.number(), self.small(), None));
        let reason = self.pick(&Miss::ALL);
        let result = ReportBody::Result {
            outcome: self.outcome(),
            metrics: self.metrics(),
            observed_at: self.wall(),
        };
        let parked = ReportBody::Parked { detail: self.text() };
        let unchecked = ReportBody::Unchecked { reason, detail: self.text() };
        let missed =
            [ReportBody::Missed { reason }, ReportBody::CaughtUp { reason }, parked, unchecked];
        let body = if self.below(2) == 0 { result } else { self.pick(&missed) };
        let slot = due.filter(|_| self.below(3) > 0).unwrap_or_else(|| self.number());
        let term = self.pick(&[u64::MAX, u64::MAX, 0]);
        Report { resource, incarnation, generation, term, epoch, slot, body }
    }

    fn facts(&mut self) -> Box<NodeDescription> {
        Box::new(NodeDescription {
            name: self.text(),
            region: self.text(),
            ..NodeDescription::default()
        })
    }

    fn key(&mut self) -> KeyDigest {
        KeyDigest([self.pick(&[0, 1, 2]); 32])
    }

    fn sink(&mut self) -> Change<String> {
        let (session, offset) = (self.number(), Offset(self.number()));
        let position = self.maybe(Self::text);
        let tell = Change::Tell { session, offset, position };
        self.pick(&[Change::Take { after: session }, tell, Change::Reset { offset }])
    }

    pub(super) fn command(&mut self, kind: u8, log: &Harness) -> Command {
        match kind {
            0 => {
                let (id, incarnation) = (uuid::Uuid::from_u128(1), self.number());
                let cluster = ClusterIdentity { id, incarnation, name: self.text() };
                Command::Bootstrap(BootstrapParams { cluster, shards: self.small() })
            }
            1 => Command::TermStarted,
            48 => Command::DiskWasFull,
            49 => Command::SwapAllKv(vec![crate::KvSwap {
                key: self.text(),
                before: None,
                after: None,
            }]),
            52 => Command::Adjust(Box::new(self.adjustment_change())),
            2 => Command::Tick,
            3 => {
                let (spec, owner, precondition) = (self.spec(), self.owner(), self.precondition());
                Command::Register(Box::new(Registration { spec, owner, precondition }))
            }
            4 => {
                let (id, owner, precondition) = (self.id(), self.owner(), self.precondition());
                Command::Remove(Removal { id, owner, precondition })
            }
            5 => Command::Observe((0..self.below(4)).map(|_| self.report(log)).collect()),
            6 => Command::Push(Box::new(Push {
                resource: self.id(),
                outcome: self.outcome(),
                metrics: self.metrics(),
                observed_at: self.wall(),
            })),
            7 => Command::SinkCursor(SinkAdvance {
                sink: self.text(),
                epoch: self.number(),
                offset: self.number(),
                position: self.text(),
            }),
            8 => Command::SetMaintenance { name: self.text(), window: self.maybe(Self::window) },
            9 => Command::AdoptMaintenance {
                name: self.text(),
                version: self.number(),
                window: self.maybe(Self::window),
            },
            10 => Command::SetConfig(Box::new(ConfigDocument {
                replaces: self.number(),
                digest: self.text(),
                document: self.text(),
                origin: self.text(),
            })),
            11 => Command::StageConfig {
                version: self.number(),
                part: self.small(),
                specs: (0..self.below(3)).map(|_| self.spec()).collect(),
            },
            12 => Command::AdoptConfig {
                version: self.number(),
                parts: self.pick(&[0, 0, 1, u32::MAX]),
            },
            13 => Command::AdmitNode { key: self.text(), facts: self.facts() },
            14 => Command::DescribeNode { node: NodeId(self.number()), facts: self.facts() },
            15 => Command::SetNodeState {
                node: NodeId(self.number()),
                standing: self.pick(&[
                    NodeStanding::Active,
                    NodeStanding::Draining,
                    NodeStanding::Removed,
                ]),
                left: self.pick(&[0, 1, usize::MAX]),
            },
            16 => Command::ChangeSink(SinkChange {
                sink: self.text(),
                from: Offset(self.number()),
                change: self.sink(),
            }),
            17 => Command::RaiseRules(self.small()),
            18 => Command::RecordOutage { resource: self.id(), reason: self.text() },
            19 => {
                let cert_identity =
                    CertIdentity { names: vec![self.text(), self.text()], key: self.key() };
                Command::JoinNode { key: self.text(), facts: self.facts(), shown: cert_identity }
            }
            20 => Command::RegisterNodeKey { node: NodeId(self.number()), key: self.key() },
            21 => Command::AllowNode { node: NodeId(self.number()) },
            22 => Command::StartSource(self.id()),
            23 => Command::Feed(Box::new(SourceBatch {
                source: self.id(),
                epoch: self.number(),
                number: self.number(),
                updates: (0..self.below(4)).map(|_| self.finding()).collect(),
                feeds: vec![FeedStatus { feed: self.text(), error: self.maybe(Self::text) }],
            })),
            24 => Command::DropSource(self.id()),
            25 => {
                let down = self.maybe(|any| Revision(any.number()));
                Command::Parents(vec![ParentStatus { parent: self.id(), down }])
            }
            28 => self.applied(log),
            27 => {
                let within = self.pick(&["team=shop", "!team"]).parse().unwrap();
                let (name, version, window) = (self.text(), self.number(), self.window().into());
                Command::AdoptScopedMaintenance { name, version, window, within }
            }
            29 => {
                let run = NodeRun { node: NodeId(self.number()), since: self.wall() };
                let end = RestartLockChange::Release(run.node);
                Command::RestartLock(self.pick(&[
                    RestartLockChange::Wait(run),
                    RestartLockChange::Grant(run),
                    end,
                ]))
            }
            33 => Command::Kv(Box::new(crate::KvChange {
                term: None,
                active: vec![(self.text(), Some([1].into())), (self.text(), None)],
                archived: vec![(self.text(), [].into())],
                delete_archived_before: Some(self.text()),
            })),
            42 => Command::Keyframe(self.number(), self.text().into_bytes().into()),
            43 => Command::SetFencedMaintenance {
                name: self.text(),
                window: self.maybe(Self::window).map(Box::new),
                fence: crate::KvFence { key: self.text(), value: [1].into() },
            },
            44 => Command::RecordAttempt(self.text()),
            45 => Command::ExpireAudit {
                of_attempts: self.below(2) == 0,
                through: self.number(),
                before: self.wall(),
            },
            46 | 53 => {
                let change = model::change::ResourceChange {
                    kind: self.text(),
                    title: self.text(),
                    by: self.text(),
                    at: self.wall(),
                    previous: model::Offset(self.number()),
                };
                match kind {
                    46 => Command::ReportChange(self.id(), Box::new(change)),
                    _ => Command::ReportMessage(self.id(), Box::new(change), Box::default()),
                }
            }
            47 => {
                let subject = Some(self.text());
                let dismissal =
                    crate::Dismissal { resource: self.id(), code: self.text(), subject };
                Command::DismissFault(Box::new(dismissal))
            }
            34 => Command::DeleteSeries(self.text().into_bytes().into()),
            35 => {
                let (resource, at, metrics) = (self.id(), self.wall(), self.metrics());
                let outcome = model::Outcome::passed();
                let results = vec![model::agent::LateResult { resource, at, outcome, metrics }];
                let (agent, sources) = (self.text(), vec![self.id()]);
                Command::Backfill(Box::new(crate::Backfill { agent, sources, results }))
            }
            36 => {
                use crate::JobEvent::{Finished, KeyRotated, Late, Started};
                let outcome = model::Outcome::critical(self.text());
                let start = Late { at: self.wall(), outcome: None };
                let end = Late { at: self.wall(), outcome: Some(outcome.clone()) };
                let events = [Started, KeyRotated, Finished(outcome), start, end];
                events[self.below(5)].clone().into_command(self.id())
            }
            37 => super::job::recurring(self.window()),
            50 => super::window_views::cover(&self.text(), self.number(), &["a"], &["b"]),
            51 => super::declared_windows::declare(self.number(), self.window()),
            38 => {
                let (name, occurrence) = (self.text(), (self.wall(), self.wall()));
                Command::AdvanceMaintenance { name, replaces: self.number(), occurrence }
            }
            39 => Command::SwapKv(Box::new(crate::KvSwap {
                key: self.text(),
                before: None,
                after: Some([2].into()),
            })),
            40 => {
                let (adaptive_limit, exhaustion) =
                    (self.maybe(Self::value), self.maybe(Self::text));
                let metrics = [(self.text(), Estimate { adaptive_limit, exhaustion })].into();
                let estimates = Estimates { computed_at: self.wall(), metrics };
                Command::Estimates(vec![(self.id(), estimates)])
            }
            41 => {
                let (name, run) = (self.text(), self.number());
                let update = model::event::ActionUpdate { name, run, ..Default::default() };
                Command::ActionEvent(model::Sequence(self.number()), Box::new(update))
            }
            31 => Command::Samples(self.text().into_bytes().into()),
            32 => Command::Forwarded { receiver: self.text(), upto: vec![self.number()] },
            30 => {
                let left = self.pick(&[0, 1, usize::MAX]);
                Command::ReplaceNode { node: NodeId(self.number()), left }
            }
            _ => {
                let within = self.pick(&["", "team=shop", "!team"]).parse().unwrap();
                let audit = AuditRecord { text: self.text(), within };
                Command::Audited(Box::new(Audited { record: audit, action: self.asked(log) }))
            }
        }
    }

    fn asked(&mut self, log: &Harness) -> AuditedAction {
        let kind = self.pick(&[3, 4, 8, 15, 16, 21, 26, 26, 26, 29, 30]);
        match (kind != 26).then(|| self.command(kind, log)) {
            Some(Command::Register(registration)) => AuditedAction::Register(registration),
            Some(Command::Remove(removal)) => AuditedAction::Remove(removal),
            Some(Command::SetMaintenance { name, window }) => {
                AuditedAction::SetMaintenance { name, window }
            }
            Some(Command::SetNodeState { node, standing, left }) => {
                AuditedAction::SetNodeState { node, standing, left }
            }
            Some(Command::AllowNode { node }) => AuditedAction::AllowNode { node },
            Some(Command::ChangeSink(change)) => AuditedAction::ChangeSink(change),
            Some(Command::RestartLock(change)) => AuditedAction::RestartLock(change),
            Some(Command::ReplaceNode { node, left }) => AuditedAction::ReplaceNode { node, left },
            _ if self.below(3) == 0 => AuditedAction::RevokeToken(self.text()),
            _ if self.below(3) == 0 => AuditedAction::External,
            _ => AuditedAction::AddToken(Box::new(Token {
                expires_at: self.maybe(Self::wall),
                ..token(&self.text(), self.key().0)
            })),
        }
    }

    fn sighting(&mut self) -> SourceObservation {
        let faults = (0..self.below(3)).map(|_| {
            let error = Fault::new(&self.text(), self.text()).lasting(self.millis());
            let error = error.then(self.millis(), self.pick(&HealthStatus::ALL));
            let error = error.then(self.millis(), self.pick(&HealthStatus::ALL));
            if self.below(2) == 0 { error } else { error.because(self.id()) }
        });
        let faults = faults.collect();
        SourceObservation { note: self.text(), faults, metrics: self.metrics() }
    }

    fn finding(&mut self) -> SourceUpdate {
        match self.below(4) {
            0 => SourceUpdate::Gone(self.id()),
            1 => SourceUpdate::Seen(self.id(), self.sighting()),
            _ => {
                let (object, feed) = (self.text(), self.text());
                let feed = (feed.as_str(), Some(object.as_str()));
                let id = self.id();
                let spec = ResourceSpec::of_object(id, ResourceType::Workload, "w", feed);
                let spec = ResourceSpec { depends_on: vec![self.id()], ..spec };
                SourceUpdate::Declared(spec.into(), self.sighting())
            }
        }
    }

    fn entry(&mut self, log: &Harness) -> Proposal {
        let envelopes = (0..=self.below(3)).map(|_| {
            let wanted = u8::try_from(self.below(KINDS.into())).unwrap();
            let command = self.command(wanted, log);
            assert_eq!(kind(&command), wanted);
            Envelope { request: self.maybe(Self::text).filter(|_| self.below(4) == 0), command }
        });
        let envelopes = envelopes.collect::<Vec<_>>().into();
        let stamp = Stamp {
            node: NodeId(self.number()),
            first_of_term: self.below(5) == 0,
            // Rarely extreme, because nothing else happens once time has saturated.
            elapsed: if self.below(30) == 0 { self.number() } else { self.below(20_000) as u64 },
            boot: self.number(),
            boot_millis: self.number(),
            wall: self.wall(),
        };
        Proposal { stamp, envelopes }
    }
}
