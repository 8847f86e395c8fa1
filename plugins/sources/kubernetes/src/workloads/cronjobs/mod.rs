//! CronJobs.

mod due;
mod rules;
mod runs;

use model::{ResourceType, WallTime};
use serde::{Deserialize, de::IgnoredAny};

pub(crate) use self::due::next_run;
use super::{Faults, Workload, template::Template};
use crate::{
    ApiResource, ClusterState, Evaluation, Kind, Name, Object, Scope, object::nullable, pods::Pod,
    times::format_time,
};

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
    concurrency_policy: ConcurrencyPolicy,
    job_template: JobTemplate,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct JobTemplate {
    spec: JobSpec,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct JobSpec {
    ttl_seconds_after_finished: Option<i32>,
    template: Template,
}

/// The concurrency policy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum ConcurrencyPolicy {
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
    #[serde(deserialize_with = "crate::times::timestamp")]
    last_schedule_time: Option<WallTime>,
    #[serde(deserialize_with = "crate::times::timestamp")]
    last_successful_time: Option<WallTime>,
}

impl Kind for CronJob {
    const API_RESOURCE: ApiResource = ApiResource {
        group: "batch",
        version: "v1",
        kind: "CronJob",
        plural: "cronjobs",
        scope: Scope::Namespaced,
    };
    const PREFIX: &'static str = "cronjob";
    const TYPE: Option<ResourceType> = Some(ResourceType::Workload);

    fn template_pod(&self) -> Option<&Object<Pod>> {
        self.spec.job_template.spec.template.pod.as_deref()
    }

    fn references(cron: &Object<Self>) -> Vec<Name> {
        super::namespace(cron).into_iter().collect()
    }

    /// A CronJob reports on its Jobs, but does not affect them.
    fn affects_referrers(_former: Option<&Object<Self>>, _now: Option<&Object<Self>>) -> bool {
        false
    }

    fn faults(cron: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Faults {
        super::faults(cron, cluster_state, now)
    }

    fn evaluate(cron: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Evaluation {
        super::judge(cron, cluster_state, now)
    }
}

impl Workload for CronJob {
    fn workload_faults(cron: &Object<Self>, cluster_state: &ClusterState, now: WallTime) -> Faults {
        let (missed, recheck_after) = rules::missed(cron, cluster_state, now);
        let (stuck, stuck_after) = runs::stuck(cron, cluster_state, now);
        let failed = rules::failed(cron, cluster_state, now)
            .or_else(|| runs::lost(cron, cluster_state, now));
        let faults = failed.into_iter().chain(missed).chain(stuck);
        (faults.collect(), recheck_after.into_iter().chain(stuck_after).min())
    }

    fn note(&self) -> String {
        match self.status.last_successful_time {
            _ if self.spec.suspend => "suspended".to_owned(),
            Some(at) => format!("last run succeeded {}", format_time(at)),
            None => format!("scheduled {}", self.spec.schedule),
        }
    }
}
