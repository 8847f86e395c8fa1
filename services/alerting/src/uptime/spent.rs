//! The error budget that was spent during an incident.

use std::time::Duration;

use alerts::{Incident, Objective};
use model::{ResourceId, selector::Selector, uptime::MAX_PERIOD};
use series::Scope;
use tokio::time::timeout;

use super::ObjectiveStatus;
use crate::{Pager, Settings};

/// An incident must stay readable while a shard is unavailable.
const UPTIME_TIMEOUT: Duration = Duration::from_secs(2);

impl Pager {
    /// Returns the name of each objective within `scope` that an incident concerns, and the fraction of its budget for
    /// a whole period that was spent during the incident. An objective is left out if that is unknown.
    pub async fn budget_spent(&self, scope: &Scope, incident: &Incident) -> Vec<(String, f64)> {
        let settings = self.settings();
        let (ratios, others) = self.concerned(&settings, scope, incident);
        let end = incident.ended.map_or_else(|| self.0.shards.now(), |ended| ended.wall);
        let period = incident.started.max(end.minus(MAX_PERIOD))..end;
        let mut statuses = self.0.ratio_statuses(ratios, &period).await;
        if !others.is_empty() {
            let summary = Box::pin(self.uptime(period, Selector::ALL, scope.clone()));
            if let Ok(Ok(mut summary)) = timeout(UPTIME_TIMEOUT, summary).await {
                let is_concerned = |name: &str| others.iter().any(|one| one.name == name);
                summary.objectives.retain(|status| is_concerned(&status.objective.name));
                statuses.append(&mut summary.objectives);
            }
        }
        statuses.into_iter().filter_map(fraction_spent).collect()
    }

    /// Returns the objectives that cover a resource of the incident, or that one of its alerts names: first those that
    /// measure a ratio, then the others.
    fn concerned<'a>(
        &self,
        settings: &'a Settings,
        scope: &Scope,
        incident: &Incident,
    ) -> (Vec<&'a Objective>, Vec<&'a Objective>) {
        let values = |label: &'static str| {
            incident.alerts.iter().filter_map(move |alert| alert.labels.get(label))
        };
        let ids = values("resource_id").chain(&incident.affected);
        let resources: Vec<_> = ids
            .filter_map(|id| self.0.shards.local_resource(&id.parse::<ResourceId>().ok()?))
            .collect();
        let is_concerned = |objective: &Objective| {
            values("objective").chain(values("service")).any(|name| *name == objective.name)
                || resources.iter().any(|resource| objective.covers(resource))
        };
        let all = settings.objectives.iter();
        all.filter(|one| scope.contains(&one.scope) && is_concerned(one))
            .partition(|one| one.ratio.is_some())
    }
}

fn fraction_spent(status: ObjectiveStatus) -> Option<(String, f64)> {
    let ObjectiveStatus { objective, tally, resources, .. } = status;
    // A ratio has no resources, and counts like one.
    let time = objective.period.0 as f64 * resources.len().max(1) as f64;
    let spent = tally.downtime(objective.degraded) / (time * (1.0 - objective.target));
    (tally.known() > 0).then_some((objective.name, spent))
}
