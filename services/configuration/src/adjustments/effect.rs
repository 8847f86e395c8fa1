//! Finds the added and changed adjustments that have no effect, or not the intended one.
//!
//! The findings are warnings of a change, and never alerts: the resource, subject or fault that an adjustment waits for
//! may come and go in a healthy estate.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{
    Resource, ResourceSpec, Severity,
    adjustment::{Adjustment, Applicable, Change, Limit},
    decode::did_you_mean,
    facts::MAX_SUBJECTS,
    observation::Fault,
    threshold::{Direction, Threshold},
};
use serde_json::Value;

use super::{as_applied, faults::Faults};
use crate::{
    Configuration, Error,
    compose::{Finding, Layer},
    kind,
    plan::Plan,
    references::resources,
};

/// The resources that all adjustments of one change may examine together.
const MAX_EXAMINED: usize = 200_000;
/// The resources whose codes and subjects are suggested.
const MAX_SUGGESTING: usize = 100;
const MAX_REPORTED: usize = 100;

/// What the resources of one adjustment show about it.
#[derive(Default)]
pub(super) struct Evidence {
    examined: usize,
    /// Those that can have the fault. The next counts are among these.
    with_fault: usize,
    /// Those on which a number is a limit.
    with_value: usize,
    /// Those on which the fault is a metric that has no threshold, with or without the adjustment.
    without_threshold: usize,
    /// Those on which other adjustments undo it.
    overridden: usize,
    /// Those on which the warning limit ends up beyond the critical one.
    inverted: usize,
    first_inversion: Option<String>,
    /// Says where one of its numbers is stricter than the limit from which a check reports the fault.
    first_unreported: Option<String>,
    /// True if the subject was found, or may be one that a result does not list.
    may_have_subject: bool,
    codes: BTreeSet<String>,
    subjects: BTreeSet<String>,
}

impl Evidence {
    /// `applicable` includes the adjustment.
    pub(super) fn add(
        &mut self,
        own: &Adjustment,
        faults: &Faults<'_>,
        applicable: &Applicable<'_>,
    ) {
        let code = own.fault.as_str();
        let subject = own.subject.as_deref();
        self.examined += 1;
        if !faults.has(code) {
            if self.examined <= MAX_SUGGESTING {
                self.codes.extend(faults.codes());
            }
            return;
        }
        self.with_fault += 1;
        let threshold = faults.threshold(applicable, code, subject);
        let is_judged =
            faults.has_threshold(code) || faults.is_metric(code) && !faults.is_reported(code);
        let has_value = faults.rule(code).map_or(is_judged, |rule| rule.is_numeric);
        self.with_value += usize::from(has_value || faults.is_measured_by_check(code));
        if !faults.is_metric(code) && self.first_unreported.is_none() {
            self.first_unreported = unreported(own, faults);
        }
        // A source may have a fault of its own with the name of a metric.
        let may_be_reported = faults.is_discovered() || faults.has_threshold(code);
        self.without_threshold += usize::from(is_judged && !may_be_reported && threshold.is_none());
        self.overridden += usize::from(is_overridden(own.change, applicable.change(code, subject)));
        if let Some(limits) = threshold.as_ref().and_then(inversion) {
            self.inverted += 1;
            self.first_inversion.get_or_insert_with(|| format!("on {}, {limits}", faults.row.id()));
        }
        if let Some(subject) = subject {
            self.add_subject(code, subject, faults);
        }
    }

    fn add_subject(&mut self, code: &str, subject: &str, faults: &Faults<'_>) {
        if self.may_have_subject {
            return;
        }
        let metrics = &faults.row.state.metrics;
        let known = faults.subjects(code);
        let is_unknown = known.is_empty() && metrics.get(code).is_none();
        let is_list_full = metrics.facts().subjects_of(code).count() >= MAX_SUBJECTS;
        self.may_have_subject = is_unknown || is_list_full || faults.has_subject(code, subject);
        if self.with_fault <= MAX_SUGGESTING {
            // One with a colon may be the id of a resource that the author may not see.
            self.subjects.extend(known.into_iter().filter(|known| !known.contains(':')));
        }
    }

    /// Returns the reason why the adjustment does not work as intended, as a sentence about "it".
    pub(super) fn problem(&self, own: &Adjustment) -> Option<String> {
        let code = &own.fault;
        let has_limit = own.change.has_limit();
        let missing_subject = own.subject.as_ref().filter(|_| !self.may_have_subject);
        if self.examined == 0 {
            // An id that does not exist is a broken reference.
            return own.selector.as_ref().map(|_| "it selects no resource now".to_owned());
        }
        Some(if self.with_fault == 0 {
            // A check or source names its faults only while it reports them, so the code may well be right.
            let similar = suggestion(code, &self.codes);
            let otherwise = if similar.is_empty() { "" } else { "; otherwise" };
            format!(
                "it has no effect now, because its resources have no metric, rule or current fault `{code}`; it \
                 applies once a check or source reports that fault{otherwise}{similar}"
            )
        } else if self.with_value == 0 && (has_limit || own.change.hysteresis.is_some()) {
            format!(
                "its numbers do not change `{code}`, because a check, source or rule decides on it by itself; use `for`, \
                 `critical: false` or `enabled: false`, or set that limit where the resource is declared"
            )
        } else if let Some(limit) = &self.first_unreported {
            format!(
                "{limit}, so a stricter number acts only from there; change the check's own key"
            )
        } else if let Some(subject) = missing_subject {
            format!(
                "it has no effect now, because `{code}` has no subject `{subject}` on its resources{}",
                suggestion(subject, &self.subjects)
            )
        } else if self.overridden == self.with_fault {
            "it has no effect, because other adjustments override it or turn the fault off; `bellwether describe` \
             names them"
                .to_owned()
        } else if self.without_threshold == self.with_fault {
            format!(
                "it has no effect, because `{code}` has no threshold; set `warning` or `critical`"
            )
        } else if let Some(limit) = excessive_percentage(own) {
            format!(
                "its limit {limit} is above 100, but `{code}` is a percentage; check the number"
            )
        } else {
            let limits = self.first_inversion.as_ref().filter(|_| has_limit)?;
            format!("{limits}, so the fault is never WARNING; set both `warning` and `critical`")
        })
    }

    /// Returns the description of its own two limits, if they are in the wrong order for all of its resources.
    fn contradiction(&self, own: &Adjustment) -> Option<&String> {
        let has_both = matches!(
            (own.change.warning, own.change.critical),
            (Some(Limit::At(_)), Some(Limit::At(_)))
        );
        let is_own = has_both && self.overridden == 0;
        self.first_inversion.as_ref().filter(|_| is_own && self.inverted == self.with_value)
    }
}

/// Describes the limit from which a check reports a fault, if a number of the adjustment is stricter. Only a WARNING
/// shows the mildest limit of the check.
fn unreported(own: &Adjustment, faults: &Faults<'_>) -> Option<String> {
    let numbers = [Severity::Warning, Severity::Critical].map(|level| own.change.limit(level));
    let is_its = |fault: &Fault| own.subject.is_none() || own.subject.as_deref() == fault.subject();
    faults.measured(&own.fault).find_map(|fault| {
        let (limit, direction) = fault.limit().zip(fault.direction())?;
        let is_stricter =
            numbers.iter().flatten().any(|number| direction.is_beyond(limit, *number));
        (is_stricter && is_its(fault) && fault.severity() == Some(Severity::Warning)).then(|| {
            format!("the check of {} reports `{}` only beyond {limit}", faults.row.id(), own.fault)
        })
    })
}

/// Returns a limit above 100 for a percentage. It is no error, because a container can use several CPUs.
fn excessive_percentage(own: &Adjustment) -> Option<f64> {
    let metric = own.fault.split(':').next()?;
    let numbers = [Severity::Warning, Severity::Critical].map(|level| own.change.limit(level));
    numbers.into_iter().flatten().find(|number| metric.ends_with("_percent") && *number > 100.0)
}

fn suggestion(written: &str, known: &BTreeSet<String>) -> String {
    let known: Vec<&str> = known.iter().map(String::as_str).collect();
    did_you_mean(written, &known).unwrap_or_default()
}

/// Returns true if none of the values that an adjustment sets is in force.
fn is_overridden(own: Change, combined: Change) -> bool {
    if combined.is_enabled == Some(false) {
        return own.is_enabled != Some(false);
    }
    let is_in_force = [
        own.is_enabled.is_some() && own.is_enabled == combined.is_enabled,
        own.warning.is_some() && own.warning == combined.warning,
        own.critical.is_some() && own.critical == combined.critical,
        own.hold.is_some() && own.hold == combined.hold,
        own.hysteresis.is_some() && own.hysteresis == combined.hysteresis,
    ];
    !is_in_force.contains(&true)
}

/// Describes two limits of which the warning is the worse.
fn inversion(threshold: &Threshold) -> Option<String> {
    let (warning, critical) = threshold.warning.zip(threshold.critical)?;
    let is_inverted = match threshold.direction {
        Direction::Above => critical < warning,
        Direction::Below => critical > warning,
    };
    is_inverted.then(|| format!("critical {critical} is milder than warning {warning}"))
}

impl Configuration {
    /// Returns a warning for each adjustment of a plan that does not work as intended. `saved` are the resources that the
    /// plan adds or changes. Blocks.
    pub(crate) fn ineffective_adjustments(
        &self,
        plan: &Plan,
        saved: &[&ResourceSpec],
    ) -> Vec<String> {
        let warning = |(one, evidence): (&Adjustment, Evidence)| {
            Some(format!("the adjustment {}: {}", one.name, evidence.problem(one)?))
        };
        self.examine_changed(plan, saved)
            .into_iter()
            .filter_map(warning)
            .take(MAX_REPORTED)
            .collect()
    }

    /// Rejects an adjustment from the API whose own limits are in the wrong order. Only its resources know the direction.
    /// `edits` has the name of each edited object. Blocks.
    pub(crate) fn check_adjustments(
        &self,
        plan: &Plan,
        edits: &[(String, Option<Value>)],
    ) -> Result<(), Error> {
        let layer = |name: &String| Layer::Api(kind::ADJUSTMENTS, name.clone());
        let layers: Vec<_> = edits.iter().map(|(name, _)| layer(name)).collect();
        let mut problems = Vec::new();
        for (one, evidence) in self.examine_changed(plan, &[]) {
            if let Some(detail) = evidence.contradiction(one) {
                let finding = Finding::new(layer(&one.name), "/critical", detail);
                problems.push(finding.problem_among(&layers));
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(Error::Invalid(problems)) }
    }

    fn examine_changed<'a>(
        &self,
        plan: &'a Plan,
        saved: &[&ResourceSpec],
    ) -> Vec<(&'a Adjustment, Evidence)> {
        let settings = &plan.after.settings;
        let previous: BTreeMap<_, _> =
            plan.before.settings.adjustments.iter().map(|one| (&one.name, one)).collect();
        let mut changed = BTreeMap::new();
        for one in settings.adjustments.iter() {
            if previous.get(&one.name) != Some(&one) {
                changed.insert(one.name.as_str(), (one, Evidence::default()));
            }
        }
        if changed.is_empty() {
            return Vec::new();
        }
        let max_examined = MAX_EXAMINED / changed.len();
        let catalog = as_applied(self.shards(), Vec::clone(&settings.adjustments));
        let replaced: BTreeSet<_> =
            saved.iter().map(|spec| &spec.id).chain(&plan.resources.gone).collect();
        let remaining = resources(self.shards()).filter(|row| !replaced.contains(row.id()));
        for row in remaining.chain(saved.iter().map(|spec| self.as_saved(spec))) {
            let applicable = catalog.applicable(row.id(), &row.owner_labels());
            let mut faults = None;
            for one in applicable.iter() {
                if let Some((_, evidence)) = changed.get_mut(one.name.as_str())
                    && evidence.examined < max_examined
                {
                    let find = || Faults::of(&row, &settings.profiles, self.0.build.kinds);
                    evidence.add(one, faults.get_or_insert_with(find), &applicable);
                }
            }
        }
        changed.into_values().collect()
    }

    /// Returns a resource with a new declaration, and with its last result if it exists.
    fn as_saved(&self, spec: &ResourceSpec) -> Arc<Resource> {
        let mut row = Resource::detached(Arc::new(spec.clone()));
        if let Some(present) = self.shards().local_resource(&spec.id) {
            row.state = present.state.clone();
        }
        Arc::new(row)
    }
}
