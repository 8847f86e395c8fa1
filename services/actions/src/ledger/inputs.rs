//! The state of the cluster from which the ledger decides.

use std::{collections::BTreeMap, rc::Rc, sync::Arc};

use alerts::{Labels, Now, Obstacle};
use analyzer::Recommendations;
use kit::action::Target;
use model::{
    HealthStatus, Incarnation, Millis, ResourceId, ResourceSpec, ResourceType,
    event::ClusterIdentity,
};

use crate::{Action, Cause, Run};

pub(crate) struct Inputs<'a> {
    pub(crate) now: Now,
    pub(crate) cluster: &'a ClusterIdentity,
    pub(crate) actions: &'a [Action],
    /// The firing alerts, by the key in [`Cause::Alert`].
    pub(crate) alerts: &'a BTreeMap<String, Firing>,
    pub(crate) inventory: &'a dyn Inventory,
    pub(crate) recommendations: &'a Recommendations,
}

/// The monitored resources.
pub(crate) trait Inventory {
    fn get(&self, id: &ResourceId) -> Option<Monitored>;

    /// Returns the resources that an action selects, and how many of them are failing.
    fn selected(&self, action: &Action) -> (Rc<[ResourceId]>, Share);

    /// Returns the number of selected resources of one type.
    fn count_selected(&self, action: &Action, resource_type: ResourceType) -> usize;

    /// Returns how many of all resources are failing.
    fn overall(&self) -> Share;
}

/// The number of CRITICAL or UNKNOWN resources in a set.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Share {
    pub(crate) failing: usize,
    pub(crate) total: usize,
}

impl Share {
    pub(crate) fn of(counts: impl IntoIterator<Item = (HealthStatus, usize)>) -> Self {
        let mut share = Self::default();
        for (status, count) in counts {
            share.total += count;
            if matches!(status, HealthStatus::Critical | HealthStatus::Unknown) {
                share.failing += count;
            }
        }
        share
    }
}

/// The parts of a resource on which decisions depend.
#[derive(Debug, Clone)]
pub(crate) struct Monitored {
    pub(crate) spec: Arc<ResourceSpec>,
    pub(crate) target: Target,
    pub(crate) incarnation: Incarnation,
    /// The result of its checks, which continue during maintenance.
    pub(crate) status: HealthStatus,
    pub(crate) is_in_maintenance: bool,
    pub(crate) suppressed_by: Option<ResourceId>,
    pub(crate) is_flapping: bool,
    /// True if its next result is overdue.
    pub(crate) is_stale: bool,
    /// True if its last check has passed, although its status does not show that yet.
    pub(crate) is_recovering: bool,
    /// The node to which its check or source is pinned.
    pub(crate) node: Option<String>,
    /// The agent that runs its check or source.
    pub(crate) agent: Option<String>,
}

impl Monitored {
    /// Returns the time in which a failure would show in its health.
    pub(crate) fn detection_time(&self) -> Millis {
        Millis(self.spec.interval.times(self.spec.policy.failures.into()).0 + self.spec.timeout.0)
    }
}

/// A firing alert of a rule or of a resource's health.
#[derive(Debug, Clone, Default)]
pub(crate) struct Firing {
    pub(crate) labels: Labels,
    pub(crate) resource: Option<ResourceId>,
    pub(crate) is_outage: bool,
    /// True if it keeps firing although no recent evaluation of its rule has raised it.
    pub(crate) is_stale: bool,
    pub(crate) incident: u64,
    /// The silence, inhibition or acknowledgement that applies to it.
    pub(crate) muted: Option<Obstacle>,
}

impl Inputs<'_> {
    pub(crate) fn action(&self, name: &str) -> Option<&Action> {
        self.actions.iter().find(|action| action.name == name)
    }

    /// Returns the alert that triggered a run, if it has been firing since.
    pub(crate) fn alert_of(&self, run: &Run) -> Option<&Firing> {
        let Cause::Alert(key) = &run.cause else { return None };
        self.alerts.get(key)
    }

    pub(crate) fn target_of(&self, run: &Run) -> Option<Monitored> {
        self.inventory.get(run.resource()?)
    }

    /// Returns the open incident of a run's target.
    pub(crate) fn incident_of(&self, run: &Run) -> Option<u64> {
        let id = run.resource()?;
        let own = self.alerts.values().find(|alert| alert.resource.as_ref() == Some(id));
        own.map(|alert| alert.incident)
    }
}
