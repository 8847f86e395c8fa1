//! Uptime reports and error budgets of service level objectives.

mod hours;
mod infrastructures;
mod ratios;
mod spent;
mod timelines;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::Range,
    sync::Arc,
    time::Duration,
};

use alerts::{Burn, Objective};
use model::{
    HealthStatus, Millis, Resource, ResourceId, ResourceType, WallTime,
    selector::Selector,
    team::Tenure,
    uptime::{Span, UptimeTotals},
};
use series::Scope;
use tokio::time::sleep;

use crate::{AlertingError, Pager, Settings, Shared, leader_state::LeaderState};
pub use infrastructures::Infrastructures;
use timelines::Timelines;

/// Maximum number of outages in a summary. The longest ones are listed.
const MAX_OUTAGES: usize = 100;
const BUDGET_INTERVAL: Duration = Duration::from_secs(30);

/// Uptime of a set of resources over a period.
#[derive(Debug, Clone, Default)]
pub struct Summary {
    /// Totals of each resource, including removed ones.
    pub resources: Vec<(ResourceId, ResourceType, UptimeTotals)>,
    /// The same totals, for the resources that belong to an infrastructure.
    pub infrastructures: Infrastructures,
    /// The longest outages, newest first.
    pub outages: Vec<Outage>,
    /// Total number of outages.
    pub outage_count: usize,
    /// The objectives that cover any of the resources.
    pub objectives: Vec<ObjectiveStatus>,
}

/// A period in which a resource was CRITICAL.
#[derive(Debug, Clone)]
pub struct Outage {
    /// The resource.
    pub resource: ResourceId,
    /// Time range and reason.
    pub span: Span,
}

/// Status of an objective.
#[derive(Debug, Clone)]
pub struct ObjectiveStatus {
    /// The objective.
    pub objective: Objective,
    /// Totals over its resources. For a ratio, the time with events is divided in the ratio of their outcomes.
    pub tally: UptimeTotals,
    /// The resources that it covers.
    pub resources: BTreeSet<ResourceId>,
    /// The reason why a ratio could not be measured.
    pub error: Option<String>,
}

impl Summary {
    /// Returns the totals over all resources.
    #[must_use]
    pub fn total(&self) -> UptimeTotals {
        let mut total = UptimeTotals::default();
        self.resources.iter().for_each(|(_, _, uptime_totals)| total += *uptime_totals);
        total
    }

    /// Returns the totals by resource type.
    #[must_use]
    pub fn by_type(&self) -> BTreeMap<ResourceType, UptimeTotals> {
        let mut all: BTreeMap<_, UptimeTotals> = BTreeMap::new();
        for (_, kind, uptime_totals) in &self.resources {
            *all.entry(*kind).or_default() += *uptime_totals;
        }
        all
    }

    fn add(&mut self, id: &ResourceId, kind: ResourceType, tenure: &Tenure<'_>, spans: Vec<Span>) {
        let uptime_totals = UptimeTotals::of(&spans, WallTime(0));
        self.resources.push((id.clone(), kind, uptime_totals));
        self.infrastructures.add(id, tenure.labels, uptime_totals);
        for status in
            self.objectives.iter_mut().filter(|status| selects(&status.objective, kind, tenure))
        {
            status.tally += uptime_totals;
            status.resources.insert(id.clone());
        }
        for span in spans.into_iter().filter(|span| span.status == HealthStatus::Critical) {
            // Tenures arrive latest first. For a reader of both teams, an outage across a move is one.
            let mut own = self.outages.iter_mut().rev().take_while(|later| later.resource == *id);
            if span.time.end == tenure.time.end
                && let Some(later) = own.find(|later| later.span.time.start == span.time.end)
            {
                later.span.time.start = span.time.start;
                continue;
            }
            self.outage_count += 1;
            self.outages.push(Outage { resource: id.clone(), span });
        }
        if self.outages.len() > 10 * MAX_OUTAGES {
            self.keep_longest();
        }
    }

    /// Sorts the resources by id, and sums the totals of those that were removed and declared again.
    fn merge_incarnations(&mut self) {
        self.resources.sort_by(|a, b| (&a.0, a.1).cmp(&(&b.0, b.1)));
        self.resources.dedup_by(|next, first| {
            let is_same = (&next.0, next.1) == (&first.0, first.1);
            if is_same {
                first.2 += next.2;
            }
            is_same
        });
    }

    fn keep_longest(&mut self) {
        self.outages
            .sort_by_key(|one| std::cmp::Reverse(one.span.time.end.since(one.span.time.start)));
        self.outages.truncate(MAX_OUTAGES);
    }
}

impl Shared {
    /// Returns the totals of each objective's resources. They are complete for the windows up to `lookback`.
    fn burns(&self, all: &[Objective], lookback: Millis, now: WallTime) -> io::Result<Vec<Burn>> {
        let mut burns = vec![Burn::default(); all.len()];
        if all.is_empty() {
            return Ok(burns);
        }
        let period = now.minus(lookback)..now;
        for shard in self.shards.shard_ids() {
            Timelines::open(&self.shards, shard, &period, None)?.existing(
                &|row, tenure| all.iter().any(|one| covers(one, row, tenure)),
                &mut |row, tenure, spans| {
                    let covering =
                        all.iter().zip(&mut burns).filter(|(one, _)| covers(one, row, tenure));
                    covering.for_each(|(_, burn)| burn.add(&spans, row.spec.interval, now));
                },
            )?;
        }
        Ok(burns)
    }
}

fn covers(objective: &Objective, row: &Resource, tenure: &Tenure<'_>) -> bool {
    selects(objective, row.spec.resource_type, tenure)
}

fn selects(objective: &Objective, kind: ResourceType, tenure: &Tenure<'_>) -> bool {
    objective.selects(kind, tenure.all_labels())
}

impl Pager {
    /// Returns the uptime of the resources that match a selector, with their objectives, except those of other teams.
    /// A resource that has changed its team counts for each team with the time for which that had it.
    ///
    /// # Errors
    ///
    /// Fails if a shard is unavailable, because its resources would appear unchanged.
    pub async fn uptime(
        &self,
        period: Range<WallTime>,
        within: Selector,
        scope: Scope,
    ) -> Result<Summary, AlertingError> {
        self.0
            .shards
            .caught_up()
            .await
            .map_err(|reason| AlertingError::Unavailable(reason.to_string()))?;
        let sum = move |shared: &Shared| {
            let objectives = shared
                .settings()
                .objectives
                .iter()
                .filter(|one| {
                    scope.contains(&one.scope) || one.scope.is_all() && one.ratio.is_none()
                })
                .map(|one| ObjectiveStatus {
                    objective: one.clone(),
                    tally: UptimeTotals::default(),
                    resources: BTreeSet::new(),
                    error: None,
                })
                .collect();
            let mut summary = Summary { objectives, ..Summary::default() };
            let is_wanted =
                |tenure: &Tenure<'_>| tenure.all_labels().is_selected_by(&within, scope.selector());
            for shard in shared.shards.shard_ids() {
                let timelines = Timelines::open(&shared.shards, shard, &period, None)?;
                timelines.existing(&|_, tenure| is_wanted(tenure), &mut |row, tenure, spans| {
                    summary.add(row.id(), row.spec.resource_type, tenure, spans);
                })?;
                timelines.removed(&mut |removed, tenure, spans| {
                    if is_wanted(tenure) {
                        summary.add(&removed.id, removed.resource_type, tenure, spans);
                    }
                })?;
            }
            summary.keep_longest();
            summary.outages.sort_by_key(|one| std::cmp::Reverse(one.span.time.start));
            summary.merge_incarnations();
            summary.objectives.retain(|status| !status.resources.is_empty());
            Ok(summary)
        };
        self.0.blocking_read(sum).await
    }

    /// Returns the health timeline of an id from the local replica. It includes each resource that had the id, for
    /// the time in which it was within the scope `within`.
    ///
    /// # Errors
    ///
    /// Fails if a record is corrupt.
    pub async fn timeline(
        &self,
        id: ResourceId,
        period: Range<WallTime>,
        within: Selector,
    ) -> Result<Vec<Span>, AlertingError> {
        let read = move |Shared { shards, .. }: &Shared| {
            let mut found: Vec<Span> = Vec::new();
            let timelines = Timelines::open(shards, shards.shard_of(&id), &period, Some(&id))?;
            let is_wanted = |tenure: &Tenure<'_>| within.matches(tenure.owner_labels);
            timelines
                .existing(&|_, tenure| is_wanted(tenure), &mut |_, _, spans| found.extend(spans))?;
            timelines.removed(&mut |_, tenure, spans| {
                if is_wanted(tenure) {
                    found.extend(spans);
                }
            })?;
            found.sort_by_key(|span| span.time.start);
            Ok(found)
        };
        self.0.blocking_read(read).await
    }
}

pub(crate) async fn watch_budgets((leader, settings): (Arc<LeaderState>, Arc<Settings>)) {
    tokio::join!(
        watch_resources(&leader, &settings),
        ratios::watch(&leader, &settings),
        Box::pin(hours::record(&leader, &settings))
    );
}

async fn watch_resources(leader: &LeaderState, settings: &Settings) {
    loop {
        let (all, now) = (settings.objectives.clone(), leader.now().wall);
        let measure = move |shared: &Shared| {
            let recent = shared.burns(&all, Objective::SHORT_LOOKBACK, now)?;
            let suspects = all.into_iter().zip(&recent).filter(|(one, burn)| one.may_burn(burn));
            let suspects: Vec<Objective> = suspects.map(|(one, _)| one).collect();
            let burns = shared.burns(&suspects, Objective::LOOKBACK, now)?;
            Ok(suspects.iter().zip(&burns).filter_map(|(one, burn)| one.burn_alert(burn)).collect())
        };
        if settings.objectives.iter().all(|one| one.ratio.is_some()) {
            return leader.dispatcher.lock().raise(
                "objectives",
                Vec::new(),
                Millis(0),
                leader.now(),
            );
        }
        if leader.shared.shards.caught_up().await.is_ok()
            && let Ok(wanted) = leader.shared.blocking_read(measure).await
        {
            leader.dispatcher.lock().raise("objectives", wanted, Millis(0), leader.now());
        }
        sleep(BUDGET_INTERVAL).await;
    }
}
