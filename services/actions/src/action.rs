//! A configured action.

use std::fmt;

use alerts::Matchers;
use kit::action::Operation;
use model::{
    HealthStatus, Millis, ResourceId, ResourceSpec, ResourceType, cron::Calendar,
    selector::Selector,
};
use serde::Deserialize;

use crate::recommendation::Bounds;

/// An entry of `actions:`. [`crate::keys`] describes the fields.
#[derive(Debug, Clone)]
pub struct Action {
    /// The unique name.
    pub name: String,
    /// Text for the people who run it.
    pub description: String,
    /// The automatic trigger, if any.
    pub trigger: Trigger,
    /// The mode.
    pub mode: Mode,
    /// Minimum time between two calls on one target.
    pub cooldown: Millis,
    /// Maximum number of calls in any hour.
    pub max_per_hour: usize,
    /// `None` if the action has no target.
    pub(crate) selection: Option<Selection>,
    /// The minutes in which alerts may trigger it; `None` for all.
    pub(crate) during: Option<Calendar>,
    pub(crate) max_share_percent: usize,
    pub(crate) max_unhealthy_percent: usize,
    pub(crate) timeout: Millis,
    pub(crate) verify: Millis,
    pub(crate) approval_timeout: Millis,
    pub(crate) runner: Runner,
    /// `None` unless it applies a recommendation.
    pub(crate) bounds: Option<Bounds>,
    /// Identifies the definition, so that a run never performs another one than was requested or approved.
    pub(crate) digest: String,
}

/// The resources that an action may change. All conditions must hold.
#[derive(Debug, Clone, Default)]
pub(crate) struct Selection {
    pub(crate) selector: Selector,
    pub(crate) ids: Option<Vec<ResourceId>>,
    pub(crate) resource_type: Option<ResourceType>,
}

/// The operation, and the process that performs it.
#[derive(Debug, Clone)]
pub(crate) enum Runner {
    Node { name: Option<String>, operation: Box<Operation> },
    Agent { name: Option<String>, action: String },
}

/// The step between planning a run and making its call.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// The plan is only recorded.
    #[default]
    DryRun,
    /// Another person must approve the plan.
    Approve,
    /// The call is made at once.
    Auto,
}

impl Mode {
    pub(crate) const NAMES: &[&str] = &["dry_run", "approve", "auto"];

    /// The name in the configuration.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        Self::NAMES[self as usize]
    }
}

/// The condition that starts a run without a person.
#[derive(Debug, Clone)]
pub enum Trigger {
    /// None.
    Manual,
    /// The health alert of a resource with this status or a worse one.
    Health(HealthStatus),
    /// A matching alert.
    Alert(Matchers),
    /// A cron schedule.
    Schedule(Calendar),
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Manual => f.write_str("on request"),
            Self::Health(status) => write!(f, "when {}", status.as_str().to_lowercase()),
            Self::Alert(matchers) => write!(f, "alert {matchers}"),
            Self::Schedule(at) => write!(f, "schedule {} ({})", at.schedule, at.time_zone),
        }
    }
}

impl Action {
    /// Returns true if the action may change this resource.
    #[must_use]
    pub fn selects(&self, spec: &ResourceSpec) -> bool {
        self.selection.as_ref().is_some_and(|selection| {
            selection.resource_type.is_none_or(|wanted| wanted == spec.resource_type)
                && selection.ids.as_ref().is_none_or(|ids| ids.contains(&spec.id))
                && selection.selector.matches(&spec.labels)
        })
    }

    /// Returns true if anyone who can forge a syslog datagram could run the action, without its author having chosen that.
    pub(crate) fn is_forgeable_through(&self, spec: &ResourceSpec) -> bool {
        let is_syslog = spec.check.kind() == "log" && spec.check.document()["syslog"].is_array();
        let is_named = self.selection.as_ref().is_some_and(|selection| selection.ids.is_some());
        is_syslog && !is_named && matches!(self.mode, Mode::Auto)
    }

    /// Returns false for an action that creates something.
    #[must_use]
    pub fn needs_target(&self) -> bool {
        self.selection.is_some()
    }

    /// Returns true if it applies the recommendation for its target.
    #[must_use]
    pub fn applies_recommendation(&self) -> bool {
        self.bounds.is_some()
    }

    /// Returns the key of the operation, such as `webhook`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match &self.runner {
            Runner::Node { operation, .. } => operation.kind.key.name,
            Runner::Agent { .. } => "agent",
        }
    }
}
