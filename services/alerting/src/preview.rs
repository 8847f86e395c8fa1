//! Previews the routing of alerts and resources that are not saved yet.
//!
//! Invariant: a preview stores and sends nothing, so it also works without a quorum.

use alerts::{HEALTH_ALERT_NAME, Labels, NAME, Preview, Previewer, Scope, Suppression};
use model::{HealthStatus, ResourceSpec, WallTime};
use raft::{MaintenanceView, Shards};

use crate::{AlertingError, Pager, Settings, rules::add_external_labels};

/// An alert that could fire. Without `at`, it fires now.
#[derive(Debug)]
pub enum Draft {
    /// The alert of a rule.
    Alert {
        /// Its labels, without the external labels.
        labels: Labels,
        /// The time at which it fires.
        at: Option<WallTime>,
    },
    /// The health alert of a resource.
    Outage {
        /// The resource, which need not exist.
        spec: Box<ResourceSpec>,
        /// WARNING or CRITICAL.
        status: HealthStatus,
        /// The time at which it fires.
        at: Option<WallTime>,
    },
}

impl Pager {
    /// Returns a preview of each draft, for a reader with this scope. The drafts must be within it.
    ///
    /// # Errors
    ///
    /// Fails if the node is shutting down.
    pub async fn preview(
        &self,
        scope: Scope,
        drafts: Vec<Draft>,
    ) -> Result<Vec<Preview>, AlertingError> {
        // A receiver that was just saved through another node must count.
        self.latest_settings().await?;
        let (dispatcher, settings) = self.local_state().await?;
        let shards = self.0.shards.clone();
        let work = move || {
            let now = shards.now();
            let windows = shards.local_maintenance();
            let previewer = Previewer::new(&dispatcher, &settings.dispatch, &scope, now);
            let previews = drafts.into_iter().map(|draft| match draft {
                Draft::Alert { mut labels, at } => {
                    if labels.get(NAME).is_none_or(|name| name != HEALTH_ALERT_NAME) {
                        add_external_labels(&mut labels, &settings, &scope);
                    }
                    previewer.preview(labels, at, None)
                }
                Draft::Outage { spec, status, at } => {
                    let is_planned = windows.iter().any(|window| {
                        covers(window, &spec, &shards, &scope)
                            && is_active(window, at.unwrap_or(now))
                    });
                    let suppression = is_planned.then_some(Suppression::Maintenance);
                    previewer.preview(settings.health_labels(&spec, status), at, suppression)
                }
            });
            previews.map(|preview| note_forwarding(preview, &settings)).collect()
        };
        self.run_blocking(work).await
    }
}

fn covers(view: &MaintenanceView, spec: &ResourceSpec, shards: &Shards, scope: &Scope) -> bool {
    let window = &view.window;
    let is_selected =
        window.selector.as_ref().is_some_and(|selector| selector.matches(&spec.labels));
    // A draft can have any id, and must not reveal which resources of other teams are in maintenance.
    let is_own = || {
        let existing = shards.local_resource(&spec.id);
        scope.is_all() || existing.is_some_and(|row| scope.selector().matches(&row.spec.labels))
    };
    view.within.matches(&spec.labels)
        && (is_selected || window.resource_ids.contains(&spec.id) && is_own())
}

fn is_active(view: &MaintenanceView, at: WallTime) -> bool {
    match &view.recurrence {
        Some(rule) => rule.occurrence(at).is_some_and(|(start, _)| start <= at),
        None => (view.window.starts_at..view.window.ends_at).contains(&at),
    }
}

/// The routes of an external Alertmanager are unknown, so an alert without a route here may still reach someone.
fn note_forwarding(mut preview: Preview, settings: &Settings) -> Preview {
    if settings.forwards() && settings.dispatch.receivers.is_empty() {
        preview.not_notified = Some("left to the external Alertmanager".to_owned());
    }
    preview
}
