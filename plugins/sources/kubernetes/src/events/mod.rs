//! Kubernetes Events, which add detail to health reasons, and are listed and counted.
//!
//! Invariant: Events never determine health. They may be missing, late or old, and a source without access to them
//! works as usual.

mod explanations;
mod follow;
mod warnings;

use model::{ResourceType, WallTime};
use serde::Deserialize;

pub(crate) use self::{
    explanations::Explanations,
    follow::follow,
    warnings::{Warnings, write_counters},
};
use crate::{ApiResource, ClusterState, Kind, Name, Scope};

/// The fields of an Event that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Event {
    involved_object: Involved,
    reason: Box<str>,
    message: Box<str>,
    #[serde(deserialize_with = "crate::times::timestamp")]
    event_time: Option<WallTime>,
    #[serde(deserialize_with = "crate::times::timestamp")]
    last_timestamp: Option<WallTime>,
    count: i32,
    series: Option<Series>,
}

/// The object that an Event is about.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Involved {
    kind: Box<str>,
    namespace: Option<Box<str>>,
    name: Box<str>,
    uid: Box<str>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Series {
    count: i32,
    #[serde(deserialize_with = "crate::times::timestamp")]
    last_observed_time: Option<WallTime>,
}

impl Kind for Event {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "",
        version: "v1",
        kind: "Event",
        plural: "events",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "event";
    const TYPE: Option<ResourceType> = None;
}

impl Event {
    fn object(&self) -> Name {
        let Involved { kind, namespace, name, .. } = &self.involved_object;
        Name::from_reference(kind, namespace.as_deref().filter(|name| !name.is_empty()), name)
    }

    /// Returns how often the Event has occurred.
    fn count(&self) -> u64 {
        let count = self.series.as_ref().map_or(self.count, |series| series.count);
        count.max(1).unsigned_abs().into()
    }

    /// Returns when the Event last occurred.
    fn at(&self) -> Option<WallTime> {
        let series = self.series.as_ref().and_then(|series| series.last_observed_time);
        series.max(self.last_timestamp).max(self.event_time)
    }

    /// Returns the Event's reason. For `Unhealthy`, which covers all probes, returns the message prefix, such as
    /// `Liveness probe failed`.
    fn effective_reason(&self) -> &str {
        match &*self.reason {
            "Unhealthy" => self.message.split(':').next().unwrap_or_default(),
            reason => reason,
        }
    }
}

impl ClusterState {
    /// Returns a recent Event message for an object, to explain a fault that has no useful reason of its own. `about`
    /// lists Event reasons, such as `FailedMount`, in order of preference.
    ///
    /// The object is re-evaluated when there is a new message. Alternating messages do not cause flapping.
    pub(crate) fn event_message(&self, name: &Name, about: &[&str]) -> Option<&str> {
        self.explanations.of(name, about)
    }
}
