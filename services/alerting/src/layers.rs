//! Combines the configuration, the rules of custom resources and on-call overrides into the active settings.
//!
//! Invariant: a new leader refreshes them before it loads the alerts, so it never drops a receiver's delivery state
//! or a rule's alerts.

use std::{sync::Arc, time::Duration};

use tokio::{task::block_in_place, time::sleep};
use tracing::debug;

use crate::{Settings, Shared, on_call::StoredOverrides, stored_rules::StoredRules};

/// Minimum time between two refreshes. Most entries of `meta` are samples.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// Returns the settings of the configuration in the local replica: the same `Arc` until they change. It may block.
pub type SettingsSource = Box<dyn Fn() -> Arc<Settings> + Send + Sync>;

/// The inputs of the active settings.
pub(crate) struct Layers {
    source: SettingsSource,
    configured: Arc<Settings>,
    rules: StoredRules,
    overrides: StoredOverrides,
}

impl Layers {
    pub(crate) fn new(source: SettingsSource, configured: Arc<Settings>) -> Self {
        Self {
            source,
            configured,
            rules: StoredRules::default(),
            overrides: StoredOverrides::default(),
        }
    }
}

impl Shared {
    /// Brings the settings up to date with the local replica. Blocks.
    pub(crate) fn refresh(&self) {
        let mut layers = self.layers.lock();
        let configured = (layers.source)();
        let has_new_rules = layers.rules.update(&self.shards);
        let has_new_overrides = layers.overrides.update(&self.shards);
        if !has_new_rules && !has_new_overrides && Arc::ptr_eq(&configured, &layers.configured) {
            return;
        }
        let mut settings = Settings::clone(&configured);
        layers.configured = configured;
        settings.rules.extend(layers.rules.groups().cloned());
        layers.overrides.apply(&mut settings);
        settings.retain_removed_channels(&self.settings());
        debug!(
            receivers = settings.dispatch.receivers.len(),
            rule_groups = settings.rules.len(),
            "alerting settings changed"
        );
        self.settings.send_replace(Arc::new(settings));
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
