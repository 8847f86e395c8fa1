//! CronJobs.

mod due;
mod rows;
mod schedule;

use model::{ResourceType, WallTime};
use serde::{Deserialize, de::IgnoredAny};

use super::{Faults, Workload};
use crate::{Judgement, Kind, Name, Object, Scope, Served, World, object::nullable, times::shown};

/// The fields of a CronJob that are used.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct CronJob {
    spec: Spec,
    status: Status,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Spec {
    schedule: Box<str>,
    time_zone: Option<Box<str>>,
    suspend: bool,
    concurrency_policy: Policy,
}

/// The concurrency policy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum Policy {
    /// A run is skipped while another is active.
    Forbid,
    /// `Allow` or `Replace`.
    #[default]
    #[serde(other)]
    Allow,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    /// Active Jobs; only their number is used.
    #[serde(deserialize_with = "nullable")]
    active: Box<[IgnoredAny]>,
    last_schedule_time: Option<WallTime>,
    last_successful_time: Option<WallTime>,
}

impl Kind for CronJob {
    const SERVED: Served = Served {
        group: "batch",
        version: "v1",
        kind: "CronJob",
        plural: "cronjobs",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "cronjob";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn refers(cron: &Object<Self>) -> Vec<Name> {
        super::namespace(cron).into_iter().collect()
    }

    /// A CronJob reports on its Jobs, but does not affect them.
    fn stirs(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    fn faults(cron: &Object<Self>, world: &World, now: WallTime) -> Faults {
        super::faults(cron, world, now)
    }

    fn judge(cron: &Object<Self>, world: &World, now: WallTime) -> Judgement {
        super::judge(cron, world, now)
    }
}

impl Workload for CronJob {
    fn troubles(cron: &Object<Self>, world: &World, now: WallTime) -> Faults {
        let (missed, again) = rows::missed(cron, world, now);
        (rows::failed(cron, world, now).into_iter().chain(missed).collect(), again)
    }

    fn note(&self) -> String {
        match self.status.last_successful_time {
            _ if self.spec.suspend => "suspended".to_owned(),
            Some(at) => format!("last run succeeded {}", shown(at)),
            None => format!("scheduled {}", self.spec.schedule),
        }
    }
}
