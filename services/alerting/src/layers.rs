//! Combines the configuration, the rules of custom resources and the stored state of on-call into the active settings.
//!
//! Invariant: a new leader refreshes them before it loads the alerts, so it never drops a receiver's delivery state
//! or a rule's alerts.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::{Revision, WallTime};
use raft::Shards;
use tokio::{
    task::{block_in_place, spawn_blocking},
    time::{sleep, timeout},
};
use tracing::debug;

use crate::{
    Settings, Shared,
    account::Account,
    on_call::StoredOverrides,
    people::{USERS, knows_people, read_accounts},
    schedule_history::{self, HISTORIES, Histories},
    stored_rules::StoredRules,
    unwind_on_panic,
    user_change::UserChange,
};

/// Minimum time between two refreshes in the background. Most entries of `meta` are samples.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum time for which pages wait while a large configuration is decoded.
const MAX_WAIT: Duration = Duration::from_secs(1);

/// Returns the settings of the configuration in the local replica: the same `Arc` until they change. It may block.
pub type SettingsSource = Box<dyn Fn() -> Arc<Settings> + Send + Sync>;

/// The inputs of the active settings.
pub(crate) struct Layers {
    source: SettingsSource,
    configured: Arc<Settings>,
    rules: StoredRules,
    on_call: OnCallLayer,
}

/// The records that decide who is on call: overrides, the histories of schedules, and the rights of users.
#[derive(Default)]
struct OnCallLayer {
    overrides: StoredOverrides,
    /// The versions of the users and the histories, and [`knows_people`].
    seen: Option<(Revision, Revision, bool)>,
    accounts: BTreeMap<String, Account>,
    histories: Option<Histories>,
}

impl Layers {
    pub(crate) fn new(source: SettingsSource, configured: Arc<Settings>) -> Self {
        Self { source, configured, rules: StoredRules::default(), on_call: OnCallLayer::default() }
    }

    /// Returns the settings of the configuration alone. It may block.
    pub(crate) fn latest_configured(&self) -> Arc<Settings> {
        (self.source)()
    }
}

impl OnCallLayer {
    /// Reads the local replica. Returns true if it differs from the state in the `active` settings.
    fn update(&mut self, shards: &Shards, configured: &Settings, active: &Settings) -> bool {
        let has_new_overrides = self.overrides.update(shards);
        let seen = (USERS.version(shards), HISTORIES.version(shards), knows_people(shards));
        if self.seen.replace(seen) == Some(seen) {
            return has_new_overrides;
        }
        self.accounts = read_accounts(shards);
        self.histories = seen.2.then(|| schedule_history::stored(shards));
        // The leader's own write of the histories must not restart its rules.
        let has_new_histories = self.histories != active.histories
            && !configured.dispatch.escalation.schedules.is_empty();
        has_new_overrides || has_new_histories || self.accounts != active.accounts
    }

    fn apply(&self, settings: &mut Settings, now: WallTime) {
        settings.accounts.clone_from(&self.accounts);
        self.overrides.apply(settings);
        if let Some(histories) = &self.histories {
            settings.resume_schedules(histories, now);
        }
        settings.add_people();
    }
}

impl Settings {
    /// Returns these settings as they would page if they became active now. Blocks.
    pub(crate) fn with_on_call(&self, shards: &Shards) -> Self {
        self.with_on_call_after(shards, None)
    }

    /// Like [`Self::with_on_call`], after a change that is not stored yet.
    pub(crate) fn with_on_call_after(
        &self,
        shards: &Shards,
        change: Option<(&str, &UserChange)>,
    ) -> Self {
        let mut layer = OnCallLayer::default();
        layer.update(shards, self, self);
        let mut settings = self.clone();
        if let Some((user, change)) = change {
            change.apply(user, &mut layer.accounts, &mut settings.contacts);
        }
        layer.apply(&mut settings, shards.now());
        settings
    }
}

impl Shared {
    /// Brings the settings up to date with the local replica. Blocks.
    pub(crate) fn refresh(&self) {
        let mut layers = self.layers.lock();
        let configured = (layers.source)();
        let has_new_rules = layers.rules.update(&self.shards);
        let is_reconfigured = !Arc::ptr_eq(&configured, &layers.configured);
        if is_reconfigured {
            // The memberships also depend on the teams.
            layers.on_call.seen = None;
        }
        let has_new_on_call = layers.on_call.update(&self.shards, &configured, &self.settings());
        if !has_new_rules && !has_new_on_call && !is_reconfigured {
            return;
        }
        let mut settings = Settings::clone(&configured);
        layers.configured = configured;
        settings.rules.extend(layers.rules.groups().cloned());
        layers.on_call.apply(&mut settings, self.shards.now());
        settings.retain_removed_channels(&self.settings());
        debug!(
            receivers = settings.dispatch.receivers.len(),
            rule_groups = settings.rules.len(),
            "alerting settings changed"
        );
        self.settings.send_replace(Arc::new(settings));
    }

    /// Like [`Self::refresh`], but continues in the background after [`MAX_WAIT`].
    pub(crate) async fn refresh_briefly(self: &Arc<Self>) {
        let shared = Arc::clone(self);
        if let Ok(joined) = timeout(MAX_WAIT, spawn_blocking(move || shared.refresh())).await {
            unwind_on_panic(joined);
        }
    }
}

pub(crate) async fn run(shared: Arc<Shared>) {
    let mut applied = shared.shards.meta_applied();
    applied.mark_changed();
    while applied.changed().await.is_ok() {
        block_in_place(|| shared.refresh());
        sleep(REFRESH_INTERVAL).await;
    }
}
