//! Finds the pause or maintenance window that covers an alert.
//!
//! The shards decide the health of a resource, so a window only names the reason why its health alert is suppressed.
//! For all other alerts, the windows of `meta` decide.
//!
//! Invariant: a window mutes no alert that its author could not silence, and none of another team's rule.

use std::{collections::BTreeMap, sync::Arc};

use model::{
    HealthStatus, Resource, ResourceId, ResourceSpec, WallTime,
    inheritance::ResourceLabels,
    machine::{Machines, View},
    maintenance::{Maintenance, Recurrence},
    observation::Fault,
    pause::is_pause,
};
use serde::{Deserialize, Serialize};

use crate::{
    Alert, Labels, NAME, Now, OwnProblem, Reader, Scope, Suppression, inherited_by_rule_alert,
};

/// Runs are requested during planned work too, and wait until someone responds.
const APPROVAL_REQUEST: &str = "BellwetherActionNeedsApproval";
/// The label with the agent that scrapes a target.
const AGENT_LABEL: &str = "agent";

/// A maintenance window or pause, as `meta` stores it.
#[derive(Debug, Clone)]
pub struct Window {
    /// The window. If it repeats, this is its current or next occurrence.
    pub maintenance: Maintenance,
    /// The rule by which it repeats.
    pub recurrence: Option<Recurrence>,
    /// The scope of its author.
    pub scope: Scope,
}

/// The pause or maintenance that mutes an alert.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Downtime {
    /// `None` if an annotation of the resource announces the maintenance.
    pub window: Option<NamedWindow>,
    /// True if it covers the alert's scrape target, and not its resource.
    pub(crate) is_of_target: bool,
    /// Set once it has ended: the time until which the alert may resolve without being notified.
    pub(crate) grace_until: Option<Now>,
}

/// One occurrence of a window, without the resources that it covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedWindow {
    /// Its name.
    pub name: String,
    /// The scope of its author. Only readers whose scope contains it may see the name.
    #[serde(default, skip_serializing_if = "Scope::is_all")]
    pub scope: Scope,
    /// Its start.
    pub since: WallTime,
    /// Its end.
    pub until: WallTime,
}

impl Downtime {
    fn of_resource(window: NamedWindow) -> Self {
        Self { window: Some(window), ..Self::default() }
    }

    pub(crate) fn is_pause(&self) -> bool {
        self.window.as_ref().is_some_and(|window| is_pause(&window.name))
    }

    /// Returns the time at which it stops muting. A pause lasts until someone ends it.
    pub(crate) fn end(&self) -> Option<WallTime> {
        match self.grace_until {
            Some(end) => Some(end.wall),
            None if self.is_pause() => None,
            None => self.window.as_ref().map(|window| window.until),
        }
    }

    pub(crate) fn describe(&self) -> &'static str {
        if self.grace_until.is_some() {
            "its downtime has just ended, and it has time to resolve"
        } else if self.is_pause() {
            "the resource is paused"
        } else if self.is_of_target {
            "its scrape target is in maintenance"
        } else {
            "the resource is in maintenance"
        }
    }

    /// Names the window and its end, if there is more to say than [`Self::describe`] does.
    pub(crate) fn details(&self, reader: Reader<'_>) -> Option<String> {
        let end = self.end()?.readable();
        Some(match self.window.as_ref().filter(|_| self.grace_until.is_none()) {
            Some(window) if reader.scope.contains(&window.scope) => {
                format!("the window {} lasts until {end}", window.name)
            }
            Some(_) => format!("a window outside your scope lasts until {end}"),
            None => format!("it is notified if it still fires at {end}"),
        })
    }
}

/// The windows and pauses, indexed by the things that they cover.
#[derive(Debug, Default)]
pub struct Windows {
    all: Vec<Window>,
    /// The time for which the occurrences in `all` are the current or next ones.
    read_at: WallTime,
    by_resource: BTreeMap<ResourceId, Vec<usize>>,
    with_selector: Vec<usize>,
    machines: Arc<Machines>,
    /// The views that have a scrape target, by its `instance`. Empty unless a window covers targets.
    by_instance: BTreeMap<String, Vec<ResourceId>>,
}

/// A window that covers a resource.
#[derive(Clone, Copy)]
struct Match<'a> {
    window: &'a Window,
    /// True if it lists the resource, and does not only select it by label.
    is_listed: bool,
}

impl Windows {
    /// Indexes the windows that were read at `read_at`.
    #[must_use]
    pub fn new(all: Vec<Window>, machines: Arc<Machines>, read_at: WallTime) -> Self {
        let mut by_resource: BTreeMap<ResourceId, Vec<usize>> = BTreeMap::new();
        let mut with_selector = Vec::new();
        for (index, window) in all.iter().enumerate() {
            for id in &window.maintenance.resource_ids {
                by_resource.entry(id.clone()).or_default().push(index);
            }
            if window.maintenance.selector.is_some() {
                with_selector.push(index);
            }
        }
        let mut by_instance: BTreeMap<String, Vec<ResourceId>> = BTreeMap::new();
        if all.iter().any(|window| window.maintenance.reach.covers_targets) {
            for view in machines.iter().flat_map(|machine| &machine.views) {
                if let Some((_, instance)) = &view.scrape_target {
                    by_instance.entry(instance.clone()).or_default().push(view.id.clone());
                }
            }
        }
        Self { all, read_at, by_resource, with_selector, machines, by_instance }
    }

    /// Returns the machines to whose views the windows extend.
    #[must_use]
    pub fn machines(&self) -> &Arc<Machines> {
        &self.machines
    }

    /// Returns the alert with these labels that a resource would raise if it failed now.
    #[must_use]
    pub fn outage_of(&self, row: &Arc<Resource>, labels: Labels, now: WallTime) -> Alert {
        let mut draft = Alert::draft_of_health(&row.spec, labels);
        if row.status() == HealthStatus::Maintenance {
            draft.suppress(Some(Suppression::Maintenance));
        }
        draft.downtime = self.downtime_of(&draft, &|_| Some(Arc::clone(row)), now);
        draft
    }

    /// Returns the health alert that a resource with this `spec`, which need not exist, would raise at any time.
    /// Without its `id`, only selectors apply.
    #[must_use]
    pub fn outage_at(
        &self,
        id: Option<&ResourceId>,
        spec: &ResourceSpec,
        labels: Labels,
        scope: &Scope,
        at: WallTime,
    ) -> Alert {
        let mut draft = Alert { scope: scope.clone(), ..Alert::draft_of_health(spec, labels) };
        let own =
            self.longest(self.covering(id, spec.all_labels()), None, at).map(Downtime::of_resource);
        draft.downtime = own.or_else(|| self.of_target(&draft, at));
        draft
    }

    /// Returns the alert that a rule or client with this scope would raise.
    #[must_use]
    pub fn alert_at(
        &self,
        labels: Labels,
        scope: &Scope,
        lookup: &dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
        at: WallTime,
    ) -> Alert {
        let mut draft = Alert { scope: scope.clone(), ..Alert::draft(labels) };
        let named = ResourceId::new(draft.label("resource_id")).ok().filter(|_| scope.is_all());
        if let Some(row) = named.and_then(|id| lookup(&id)) {
            draft.inherited = inherited_by_rule_alert(&draft.labels, &row);
        }
        draft.downtime = self.downtime_of(&draft, lookup, at);
        draft
    }

    /// Returns the downtime that covers an alert. Of several windows, the one that ends last counts.
    pub(crate) fn downtime_of(
        &self,
        alert: &Alert,
        lookup: &dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
        at: WallTime,
    ) -> Option<Downtime> {
        if alert.label(NAME) == APPROVAL_REQUEST {
            return None;
        }
        self.of_resource(alert, lookup, at).or_else(|| self.of_target(alert, at))
    }

    fn of_resource(
        &self,
        alert: &Alert,
        lookup: &dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
        at: WallTime,
    ) -> Option<Downtime> {
        let is_health = alert.is_of_resource();
        if is_health && alert.suppression() != Some(Suppression::Maintenance) {
            return None;
        }
        let row = lookup(&ResourceId::new(alert.labels.get("resource_id")?).ok()?)?;
        let applies = |found: &Match<'_>| {
            let covers_rules = !found.window.maintenance.reach.skips_rules;
            is_health || covers_rules && found.may_mute(alert)
        };
        let matches = self.covering(Some(row.id()), row.spec.all_labels()).filter(applies);
        let window = self.longest(matches, row.state.health.maintenance(), at);
        let is_annotated = !is_health && is_announced_by_owner(&row, alert);
        window.map(Downtime::of_resource).or_else(|| is_annotated.then(Downtime::default))
    }

    fn of_target(&self, alert: &Alert, at: WallTime) -> Option<Downtime> {
        let ids = self.by_instance.get(alert.label("instance"))?;
        let views = ids.iter().filter_map(|id| {
            let machine = self.machines.of(id)?;
            let is_own = |view: &View| view.id.as_str() == alert.label("resource_id");
            let is_left_to_shard = alert.is_of_resource() && machine.views.iter().any(is_own);
            machine.view(id).filter(|view| !is_left_to_shard && is_about_target(alert, view))
        });
        let matches = views.flat_map(|view| self.covering(Some(&view.id), view.all_labels()));
        let matches = matches
            .filter(|found| found.window.maintenance.reach.covers_targets && found.may_mute(alert));
        let window = self.longest(matches, None, at)?;
        Some(Downtime { window: Some(window), is_of_target: true, grace_until: None })
    }

    /// Returns the windows that cover a resource, directly or through its machine, regardless of time.
    fn covering<'a>(
        &'a self,
        id: Option<&'a ResourceId>,
        labels: ResourceLabels<'a>,
    ) -> impl Iterator<Item = Match<'a>> {
        let siblings = id.into_iter().flat_map(move |id| self.machines.siblings(id));
        let of_siblings = siblings
            .flat_map(move |view| self.naming(Some(&view.id), view.all_labels()))
            .filter(move |found| {
                found.window.maintenance.covers_machines()
                    && labels.is_within(found.window.scope.selector())
            });
        self.naming(id, labels).chain(of_siblings)
    }

    /// Returns the windows that list or select a resource.
    fn naming<'a>(
        &'a self,
        id: Option<&'a ResourceId>,
        labels: ResourceLabels<'a>,
    ) -> impl Iterator<Item = Match<'a>> {
        let found =
            move |index: usize, is_listed: bool| Match { window: &self.all[index], is_listed };
        let listing = id.and_then(|id| self.by_resource.get(id)).into_iter().flatten();
        let selecting = self.with_selector.iter().filter(move |index| {
            let Window { maintenance, scope, .. } = &self.all[**index];
            let selector = maintenance.selector.as_ref();
            selector.is_some_and(|selector| labels.is_selected_by(selector, scope.selector()))
        });
        listing
            .map(move |index| found(*index, true))
            .chain(selecting.map(move |index| found(*index, false)))
            .filter(move |found| labels.is_within(found.window.scope.selector()))
    }

    /// Returns the active window that ends last. `begun` is the one that the resource's shard has started, which it may
    /// have by a clock that is ahead of this one.
    fn longest<'a>(
        &self,
        matches: impl Iterator<Item = Match<'a>>,
        begun: Option<&str>,
        at: WallTime,
    ) -> Option<NamedWindow> {
        let active = matches.filter_map(|Match { window, .. }| {
            let Maintenance { name, starts_at, ends_at, .. } = &window.maintenance;
            let is_current = (self.read_at..*ends_at).contains(&at);
            let (since, until) = match &window.recurrence {
                Some(rule) if !is_current => rule.occurrence(at)?,
                _ => (*starts_at, *ends_at),
            };
            let has_begun = since <= at || is_current && begun == Some(name.as_str());
            (has_begun && at < until).then_some((window, since, until))
        });
        let (window, since, until) = active.max_by_key(|(_, _, until)| *until)?;
        let name = window.maintenance.name.clone();
        Some(NamedWindow { name, scope: window.scope.clone(), since, until })
    }
}

impl Match<'_> {
    /// True if the alert belongs to the window's author. One about the monitor itself also needs a window that lists
    /// its resource, because a selector may match everything.
    fn may_mute(&self, alert: &Alert) -> bool {
        let author = &self.window.scope;
        let is_own_or_shared_rule = author.contains(&alert.scope) || alert.scope.contains(author);
        is_own_or_shared_rule
            && alert.is_within(author)
            && (self.is_listed || OwnProblem::named(alert.label(NAME)).is_none())
    }
}

/// True if an annotation announces a resource's maintenance. Its author is unknown, so it counts for the resource's team.
fn is_announced_by_owner(row: &Resource, alert: &Alert) -> bool {
    let team = row.spec.all_labels().get("team").unwrap_or_default();
    row.state.health.fault_status(Fault::ANNOUNCED).is_some() && alert.owner_label("team") == team
}

/// True if an alert is about the scrape target of a view. Sites and teams can use the same private address, so its
/// agent and its scope must fit as well.
pub(crate) fn is_about_target(alert: &Alert, view: &View) -> bool {
    let Some((job, instance)) = &view.scrape_target else { return false };
    let agent: &str = view.labels.get(AGENT_LABEL).map_or("", |agent| agent);
    let fits = |name: &str, value: &str| ["", value].contains(&alert.label(name));
    !instance.is_empty()
        && alert.label("instance") == instance.as_str()
        && fits("job", job)
        && fits(AGENT_LABEL, agent)
        && alert.scope.selector().matches(&view.labels)
}
