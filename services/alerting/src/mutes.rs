//! Asks [`Muter`] about a resource that has no alert, with this node's view of the windows.

use std::sync::Arc;

use alerts::{Alert, Muter, NAME, Reader, Scope, Windows};
use model::{Resource, ResourceId, WallTime};

use crate::{
    AlertingError, Pager,
    steps::{Replica, machines_of},
};

impl Pager {
    /// Returns all pauses and maintenance windows of the local replica, including those that have ended. Blocks.
    #[must_use]
    pub fn windows(&self) -> Windows {
        let shards = &self.0.shards;
        let now = shards.now();
        Windows::new(Replica::windows(shards), machines_of(shards), now)
    }

    /// Returns true if a resource is in the scope, or `None` if it does not exist. This is for [`Reader::new`].
    #[must_use]
    pub fn sees_resource(&self, scope: &Scope, id: &str) -> Option<bool> {
        let resource = self.0.shards.local_resource(&ResourceId::new(id).ok()?)?;
        Some(scope.selector().contains(&resource.spec))
    }

    /// Says why no one would be notified if a resource in the scope failed now. `None` unless that would be muted.
    ///
    /// # Errors
    ///
    /// Fails if the node is shutting down.
    pub async fn explain_mute(
        &self,
        scope: &Scope,
        row: Arc<Resource>,
    ) -> Result<Option<String>, AlertingError> {
        let (dispatcher, settings) = self.local_state().await?;
        let pager = self.clone();
        let scope = scope.clone();
        let work = move || {
            let windows = pager.windows();
            let now = pager.0.shards.now();
            let sees_resource = |id: &str| pager.sees_resource(&scope, id);
            let reader = Reader::new(&scope, &sees_resource);
            let muter = Muter::new(&dispatcher, &settings.dispatch, now);
            let outage = windows.outage_of(&row, settings.outage_labels(&row), now);
            let mute = muter.decide(None, &outage, None);
            let reasons = if mute.withholds() {
                muter.explain(&mute, reader)
            } else {
                muter.summarize(None, &outage, reader)?.text
            };
            let rules = if !outage.is_in_downtime() {
                ""
            } else if rule_alert(&outage, &row, &windows, now).is_in_downtime() {
                "; rules' alerts with its labels are muted too"
            } else {
                "; this does not mute the alerts of rules"
            };
            Some(format!("an outage would not be notified: {reasons}{rules}"))
        };
        self.run_blocking(work).await
    }
}

/// Returns the alert of a rule that has the labels of an outage.
fn rule_alert(outage: &Alert, row: &Arc<Resource>, windows: &Windows, now: WallTime) -> Alert {
    let mut labels = outage.labels.clone();
    labels.remove(NAME);
    windows.alert_at(labels, &Scope::ALL, &|_| Some(Arc::clone(row)), now)
}
