//! Runs the leader's health and rule steps on the local copy of the state, with a copy of the stored alerts.
//!
//! Invariant: this dispatcher neither sends nor stores. Unconfirmed alerts are derived from its alerts.

use std::sync::Arc;

use alerts::{Dispatcher, Now, Window};
use model::{Resource, ResourceId, ShardId, Term, WallTime, machine::Machines};
use parking_lot::{Mutex, MutexGuard};
use raft::Shards;
use tokio::{task::JoinSet, time::Instant};
use tracing::Instrument;

use crate::{
    Evaluations, Settings, Shared,
    extra_checks::ExtraChecks,
    finished,
    leader_state::LeaderState,
    records, rules,
    steps::{self, HealthPass, Replica},
};

struct LocalCopy<'a>(&'a Shards);

impl Replica for LocalCopy<'_> {
    fn rules_version(&self) -> u32 {
        self.0.rules_version()
    }

    fn shard_count(&self) -> u32 {
        self.0.shard_count()
    }

    fn resource(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.0.copied_resource(id)
    }

    fn unhealthy(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.0.copied_unhealthy(shard)
    }

    fn teams(&self) -> Arc<model::team::Teams> {
        self.0.teams()
    }

    fn confirmed_now(&self) -> Option<WallTime> {
        None
    }

    fn restored_at(&self) -> Option<WallTime> {
        Replica::restored_at(self.0)
    }

    fn machines(&self) -> Arc<Machines> {
        Replica::machines(self.0)
    }

    fn windows(&self) -> Vec<Window> {
        Replica::windows(self.0)
    }

    fn windows_version(&self) -> Option<u64> {
        Replica::windows_version(self.0)
    }
}

pub(super) struct Pipeline {
    state: Arc<LeaderState>,
    settings: Arc<Settings>,
    health: HealthPass,
    extra_checks: ExtraChecks,
    rules: JoinSet<()>,
}

impl Pipeline {
    pub(super) fn start(shared: &Arc<Shared>) -> Self {
        let (shards, settings) = (&shared.shards, shared.settings());
        let now = Now { time: shards.estimated_meta_time(), wall: shards.now() };
        let stored = records::of_dispatcher(shards);
        let (dispatcher, _) =
            steps::take_over(shards, &stored, &settings, Term(0), String::new(), now);
        *shared.local_evaluations.lock() = Some(Evaluations::default());
        let state = Arc::new(LeaderState {
            shared: Arc::clone(shared),
            dispatcher: Arc::new(Mutex::new(dispatcher)),
            caught_up: Mutex::default(),
            confirmed: Mutex::new(Instant::now()),
            term: Term(0),
            began: (now.time, Instant::now()),
            is_local: true,
        });
        Self {
            state,
            settings,
            health: HealthPass::default(),
            extra_checks: ExtraChecks::default(),
            rules: JoinSet::new(),
        }
    }

    pub(super) fn dispatcher(&self) -> MutexGuard<'_, Dispatcher> {
        self.state.dispatcher.lock()
    }

    /// Runs one pass. Rules are evaluated from now on if `has_samples`.
    pub(super) fn step(&mut self, has_samples: bool) {
        self.follow_settings();
        self.run_rules(has_samples);
        let (shards, now) = (&self.state.shared.shards, self.state.now());
        let mut dispatcher = self.state.dispatcher.lock();
        dispatcher.read_silences(&records::of_silences(shards));
        self.extra_checks.record_finished(&mut self.health);
        self.health.run_without_sending(&mut dispatcher, &LocalCopy(shards), &self.settings, now);
        self.extra_checks.start(&self.state.shared, &mut self.health);
    }

    fn follow_settings(&mut self) {
        let settings = self.state.shared.settings();
        if !Arc::ptr_eq(&settings, &self.settings) {
            self.dispatcher().reconfigure(&settings.dispatch, self.state.now());
            self.settings = settings;
            self.health = HealthPass::default();
            self.rules = JoinSet::new();
        }
    }

    fn run_rules(&mut self, has_samples: bool) {
        finished(&mut self.rules);
        if !has_samples {
            self.rules = JoinSet::new();
        } else if self.rules.is_empty() {
            for group in 0..self.settings.rules.len() {
                let both = (Arc::clone(&self.state), Arc::clone(&self.settings));
                self.rules.spawn(rules::run(both, group, Arc::default()).in_current_span());
            }
        }
    }
}
