//! Turns the findings of a resource into faults, a gap, or its removal.

use std::collections::{BTreeSet, HashMap};

use alerts::rules::render_template;
use model::{HealthStatus, Metrics, Millis, ResourceId, observation::Fault};

use super::{
    Context, DISCOVERY_TIME, SETTLE_SCRAPES,
    gaps::{self, Gap, Group},
    label,
    targets::Origin,
    tracked::{Breach, Finding, Tracked},
};
use crate::{INSTANCE, JOB, plan::Application, profile::Kind, rule::Rule};

/// A large job always has some failing target, which must not excuse missing series forever. As for `forget_after`.
const MAX_PARTIAL_OUTAGE: Millis = Millis::from_secs(86_400);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Retain,
    Remove,
}

/// Judges the resources of one profile, parents first.
pub(super) struct Judge<'a> {
    pub(super) application: &'a Application,
    pub(super) context: &'a Context<'a>,
    /// The resources with a CRITICAL rule and their descendants, each with the one that has the rule.
    pub(super) down: HashMap<ResourceId, ResourceId>,
}

/// The outcome of the rules of one resource.
#[derive(Default)]
struct Assessment {
    faults: Vec<Fault>,
    /// The first reason why data that it must have is missing.
    missing: Option<String>,
    /// The first reason why it is not known if the fault of an optional rule has ended.
    unconfirmed: Option<String>,
    /// The shortest `for` of the CRITICAL conditions that hold.
    critical_after: Option<Millis>,
}

impl Judge<'_> {
    pub(super) fn judge(
        &mut self,
        kind: &Kind,
        tracked: &mut Tracked,
        origin: Option<&Origin<'_>>,
    ) -> Verdict {
        let Context { inputs, targets, started, .. } = self.context;
        let now = inputs.at;
        let interval = match origin {
            Some(origin) => origin.interval,
            None if self.application.is_pushed => inputs.push_interval,
            None => DISCOVERY_TIME,
        };
        let settle_time = interval.times(SETTLE_SCRAPES);
        let is_old_gap =
            tracked.gap_since.is_some_and(|since| now.since(since) > MAX_PARTIAL_OUTAGE);
        let failing = origin
            .filter(|origin| !(origin.has_working && is_old_gap))
            .and_then(|origin| origin.failing);
        let down_parent = tracked.spec.depends_on.iter().find_map(|id| self.down.get(id)).cloned();
        let is_vanished = matches!(tracked.presence, Finding::Absent);
        if failing.is_some() || is_vanished && down_parent.is_some() {
            tracked.interrupted_at = Some(now);
        }
        let is_starting = self.context.is_starting(interval);
        let is_settling =
            is_starting || tracked.interrupted_at.is_some_and(|at| now.since(at) < settle_time);

        let job = label(&tracked.spec, JOB).to_owned();
        let has_lost_target = origin.is_none()
            && (is_vanished || kind.is_by(INSTANCE))
            && (!self.application.is_pushed || targets.job_labels.contains(&job));
        let forget_after = if has_lost_target {
            targets.knows_job(&job).then_some(Millis(0))
        } else {
            let is_certain = is_vanished
                && !is_settling
                && !self.context.may_lack_series(&kind.discover, &tracked.spec);
            is_certain.then_some(kind.forget_after)
        };
        tracked.absent_since = forget_after.map(|_| tracked.absent_since.unwrap_or(now));
        // One incomplete scrape must not remove a resource, which would resolve its alert.
        if let Some((after, since)) = forget_after.zip(tracked.absent_since)
            && now.since(since) > after.max(interval)
        {
            return Verdict::Remove;
        }
        tracked.is_undecided = forget_after == Some(Millis(0));
        if tracked.is_undecided {
            return Verdict::Retain;
        }

        let blindness = match &tracked.presence {
            _ if has_lost_target => Some("the service discovery of its job has failed".to_owned()),
            Finding::Failed(reason) => Some(format!("`discover` fails: {reason}")),
            Finding::Passed if origin.is_none_or(|origin| origin.has_working) => None,
            _ => Some(format!(
                "its series are gone: `{:.150}` no longer returns it",
                kind.discover.text().trim()
            )),
        };
        if blindness.is_some() {
            tracked.metrics = Metrics::default();
        }
        let Assessment { faults, missing, unconfirmed, critical_after } =
            self.assess(kind, tracked, blindness, is_settling);
        let own_outage = critical_after.map(|_| tracked.spec.id.clone());
        if let Some(root) = down_parent.clone().or(own_outage) {
            self.down.insert(tracked.spec.id.clone(), root);
            if missing.is_some() {
                tracked.interrupted_at = Some(now);
            }
        }

        let gap = missing.or(unconfirmed).map(|reason| {
            let group = Group::Series { profile: self.application.profile.name.clone(), job };
            let mut gap = failing.map_or_else(|| Gap::new(reason, group), Gap::of_target);
            let is_new = tracked.gap_since.is_none_or(|since| since >= *started);
            let is_expected = match gap.group {
                Group::Exporter(_) => false,
                Group::Scraper(_) => is_starting && is_new,
                Group::Series { .. } => is_settling && !tracked.is_paging,
            };
            gap.explained_after = critical_after;
            gap.cause = down_parent
                .or_else(|| (is_expected || critical_after.is_some()).then(gaps::transient));
            gap
        });
        // A new resource waits for its rates, instead of starting as UNKNOWN.
        let is_young = tracked.unreported_since.is_some_and(|since| now.since(since) < settle_time);
        tracked.is_undecided = is_young && gap.is_some() && faults.is_empty();
        tracked.faults = faults;
        tracked.set_gap(gap, now);
        Verdict::Retain
    }

    /// `blindness` is the reason why none of the findings counts, if any.
    fn assess(
        &self,
        kind: &Kind,
        tracked: &Tracked,
        blindness: Option<String>,
        is_settling: bool,
    ) -> Assessment {
        let is_blind = blindness.is_some();
        let mut all = Assessment { missing: blindness, ..Assessment::default() };
        for (rule, finding) in kind.rules.iter().zip(&tracked.findings) {
            if tracked.tuning.disabled_rules.contains(&rule.name) {
                continue;
            }
            let names = rule.conditions.iter().map(|condition| condition.fault.as_str());
            let held =
                names.filter(|name| tracked.faults.iter().any(|fault| &*fault.name == *name));
            let held: Vec<_> = held.map(|name| Fault::new(name, "")).collect();
            match finding {
                _ if is_blind => {}
                Finding::Passed => continue,
                Finding::Breached(breach) => {
                    self.add_breach(rule, breach, &mut all);
                    continue;
                }
                Finding::Failed(reason) => {
                    all.missing
                        .get_or_insert_with(|| format!("the rule {} fails: {reason}", rule.name));
                }
                Finding::Absent if !rule.is_optional => {
                    all.missing.get_or_insert_with(|| no_data(rule));
                }
                Finding::Absent if held.is_empty() => {}
                Finding::Absent
                    if is_settling || self.context.may_lack_series(&rule.query, &tracked.spec) =>
                {
                    all.unconfirmed.get_or_insert_with(|| no_data(rule));
                }
                Finding::Absent => continue,
            }
            all.faults.extend(held);
        }
        all
    }

    fn add_breach(&self, rule: &Rule, breach: &Breach, all: &mut Assessment) {
        let mut reason = render_template(&rule.reason, &breach.worst, self.context.inputs.at);
        if breach.others > 0 {
            reason = format!("{reason} (and {} more)", breach.others);
        }
        if let Some(remedy) = &rule.remedy {
            // No full stop at the end, because the reasons of several faults are joined.
            reason = format!("{}. {}", reason.trim_end_matches('.'), remedy.trim_end_matches('.'));
        }
        // A CRITICAL value also counts towards WARNING, so that an improvement does not pass through HEALTHY.
        for condition in &rule.conditions[breach.condition..] {
            let fault = Fault::new(&condition.fault, reason.as_str());
            all.faults.push(fault.then(rule.pending_for, condition.status));
            if condition.status == HealthStatus::Critical {
                all.critical_after = all.critical_after.into_iter().chain([rule.pending_for]).min();
            }
        }
    }
}

fn no_data(rule: &Rule) -> String {
    let metrics = Vec::from_iter(BTreeSet::from_iter(rule.reads())).join(", ");
    format!(
        "no data for the rule {}: a series is gone or was never exported (it reads {metrics})",
        rule.name
    )
}
