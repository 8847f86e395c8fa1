//! Missing data, and the resource that pages for it.
//!
//! Invariant: of the resources that lose their data together, one pages, and it stays the same one.

use std::collections::HashMap;

use model::{HealthStatus, Millis, ResourceId, WallTime, observation::Fault};

use super::{
    targets::{ScrapeState, Target, TargetKey},
    tracked::Tracked,
};

pub(super) const FAULT: &str = "no-data";
/// Gaps that begin further apart are separate problems. Twice PromQL's lookback, for which series outlast their sender.
const MAX_SPREAD: Millis = Millis::from_secs(600);

/// The resources that page for each group, with the start of their gaps.
type Pagers = HashMap<Group, Vec<(ResourceId, WallTime)>>;

/// The reason why a resource is UNKNOWN.
#[derive(Debug)]
pub(super) struct Gap {
    pub(super) reason: String,
    pub(super) group: Group,
    /// The target of a product that serves its own metrics. Gaps that version 0.4.0 has stored have none.
    pub(super) subject: Option<String>,
    /// The resource that pages instead.
    pub(super) cause: Option<ResourceId>,
    /// The time after which the resource's own CRITICAL rule explains it.
    pub(super) explained_after: Option<Millis>,
    /// The check of an exporter that is down. It is a parent only during the gap, because a check that fails while
    /// scrapes succeed must not suppress what they find.
    pub(super) check: Option<ResourceId>,
}

/// The thing that gaps have in common if they are one problem.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Group {
    Exporter(TargetKey),
    /// Scrapes do not take place, behind this parent if any.
    Scraper(Option<ResourceId>),
    /// Series of this profile are missing in this job.
    Series {
        profile: String,
        job: String,
    },
}

impl Gap {
    pub(super) fn new(reason: String, group: Group) -> Self {
        Self { reason, group, subject: None, cause: None, explained_after: None, check: None }
    }

    /// Returns the gap of a target that is not up.
    pub(super) fn of_target(target: &Target) -> Self {
        let key = TargetKey::of(&target.labels);
        let exporter = format!("the exporter {} of the job {}", key.instance, key.job);
        if target.state == ScrapeState::Down {
            let reason = format!(
                "{exporter} is down: its scrapes fail. Check that it runs, and see the error under Metrics › Scrape jobs"
            );
            return Self { check: target.check.clone(), ..Self::new(reason, Group::Exporter(key)) };
        }
        let agent = target.parents.iter().find(|id| id.as_str().starts_with("agent:"));
        let advice = agent
            .map(|id| format!(". Check that {id} is enrolled and connected"))
            .unwrap_or_default();
        Self::new(
            format!("{exporter} has not been scraped recently{advice}"),
            Group::Scraper(agent.cloned()),
        )
    }

    pub(super) fn fault(&self) -> Fault {
        // Under another name, so that the time counts from the start of the CRITICAL rule.
        let name = if self.explained_after.is_some() { "no-data-while-down" } else { FAULT };
        let mut fault =
            Fault::new(name, self.reason.as_str()).then(Millis(0), HealthStatus::Unknown);
        if let Some(subject) = &self.subject {
            fault = fault.about(subject.as_str());
        }
        if let Some(after) = self.explained_after {
            fault = fault.then(after, HealthStatus::Healthy);
        }
        match &self.cause {
            Some(cause) => fault.because(cause.clone()),
            None => fault,
        }
    }
}

/// Returns the cause of a gap that is expected to end by itself, and for which nobody is paged.
pub(super) fn transient() -> ResourceId {
    ResourceId::of_source(crate::SOURCE)
}

/// Gives each gap without a cause one, or makes its resource page. Among equals, the first resource pages.
pub(super) fn attribute(all: &mut [&mut Tracked]) {
    let mut pagers = attribute_outages(all);
    let mut unknown: Vec<_> =
        all.iter_mut().filter(|one| one.gap.is_some() && !one.is_undecided).collect();
    unknown.sort_by_key(|one| (!one.is_paging, !one.spec.labels.contains_key(crate::INSTANCE)));
    // A cluster that reports a dead member also pages for the other profiles of that member.
    for tracked in &unknown {
        if let Some(Gap { group: group @ Group::Exporter(_), cause: Some(cause), .. }) =
            &tracked.gap
            && let Some(since) = tracked.gap_since
            && *cause != transient()
        {
            pagers.entry(group.clone()).or_insert_with(|| vec![(cause.clone(), since)]);
        }
    }
    for tracked in unknown {
        let Tracked { gap: Some(gap), gap_since: Some(since), spec, is_paging, .. } =
            &mut **tracked
        else {
            continue;
        };
        if gap.cause.is_none() {
            let group = pagers.entry(gap.group.clone()).or_default();
            match group.iter().find(|(_, other)| other.0.abs_diff(since.0) <= MAX_SPREAD.0) {
                Some((pager, _)) => gap.cause = Some(pager.clone()),
                None => group.push((spec.id.clone(), *since)),
            }
        }
        *is_paging = gap.cause.is_none();
    }
}

/// Makes one resource page for a target that refuses connections, such as Kafka and not also its JVM.
fn attribute_outages(all: &mut [&mut Tracked]) -> Pagers {
    let mut pagers = Pagers::new();
    for tracked in all {
        let Some(since) = tracked.gap_since else { continue };
        let Some(outage) = tracked.faults.iter_mut().find(|held| held.is_outage()) else {
            continue;
        };
        let group = pagers.entry(Group::Exporter(TargetKey::of_resource(&tracked.spec)));
        let group = group.or_default();
        match group.first() {
            Some((pager, _)) => outage.fault = outage.fault.clone().because(pager.clone()),
            None => group.push((tracked.spec.id.clone(), since)),
        }
    }
    pagers
}
