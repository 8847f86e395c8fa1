//! Inhibit rules.
//!
//! Invariants:
//! - an alert that would notify someone is not inhibited by a problem that notifies no one;
//! - a team's alert inhibits none of another team, unless the rule selects its sources by their team.

use std::collections::BTreeMap;

use model::WallTime;

use super::{Dispatcher, Group, delivery_state::Ids};
use crate::{
    Alert, DispatchConfig, Fingerprint, HEALTH_ALERT_NAME, Labels, Level, NAME, Routable, Scope,
    is_within, owners::Owners, routing::InhibitRule,
};

/// Start of the names of alerts about actions. They have the labels of the outage that they are meant to repair.
const ACTION_ALERT_PREFIX: &str = "BellwetherAction";
/// Maximum length of a cycle of inhibitions that is detected.
const MAX_CYCLE: usize = 8;

type Entry<'a> = (Fingerprint, &'a Alert);
/// An alert, and the scope in which it can inhibit others.
type Source<'a> = (Fingerprint, &'a Alert, &'a Scope);
/// The inhibiting alert of each inhibited one.
pub(super) type Inhibitions = BTreeMap<Fingerprint, Fingerprint>;

/// The alerts that inhibit others at one moment.
#[derive(Debug, Default)]
pub struct Inhibitors<'a>(Vec<RuleSources<'a>>);

impl Inhibitors<'_> {
    /// True if an alert with these labels would be inhibited, even if it does not fire yet.
    #[must_use]
    pub fn inhibit(&self, labels: &impl Routable) -> bool {
        self.inhibitor_of(labels).is_some()
    }

    pub(super) fn inhibitor_of(&self, labels: &impl Routable) -> Option<Fingerprint> {
        self.0.iter().find_map(|sources| sources.inhibitor_of(labels))
    }
}

impl Dispatcher {
    /// Returns the alerts that inhibit notifications at `now`.
    #[must_use]
    pub fn inhibitors<'a>(&'a self, config: &'a DispatchConfig, now: WallTime) -> Inhibitors<'a> {
        self.inhibitors_with(config, now, |_, _| Vec::new())
    }

    /// Like [`Self::inhibitors`], for an alert that goes only to receivers with a scope.
    pub(super) fn inhibitors_of_teams<'a>(
        &'a self,
        config: &'a DispatchConfig,
        now: WallTime,
    ) -> Inhibitors<'a> {
        self.inhibitors_with(config, now, |groups, muted| {
            self.sources_of_teams(groups, muted, config)
        })
    }

    fn inhibitors_with<'a>(
        &'a self,
        config: &'a DispatchConfig,
        now: WallTime,
        more_sources: impl FnOnce(&[&Group], &Ids) -> Vec<Source<'a>>,
    ) -> Inhibitors<'a> {
        let rules = &config.routing.inhibit_rules;
        if rules.is_empty() {
            return Inhibitors::default();
        }
        let firing: Vec<_> = self.alerts().filter(|(_, alert)| alert.is_firing()).collect();
        let muted = self.muted_without_inhibition(&firing, config, now);
        let groups = self.active_groups(config, now);
        let shared = routed(&groups, config, true);
        let mut sources = self.notified_sources(&firing, &muted, &shared);
        sources.extend(more_sources(&groups, &muted));
        Inhibitors(
            rules.iter().map(|rule| RuleSources::new(rule, &self.owners, &sources)).collect(),
        )
    }

    /// Applies the inhibit rules to the alerts that fire.
    pub(super) fn inhibitions(&self, config: &DispatchConfig, now: WallTime) -> Inhibitions {
        let mut found = Inhibitions::new();
        let firing: Vec<_> = self.alerts().filter(|(_, alert)| alert.is_firing()).collect();
        let muted = self.muted_without_inhibition(&firing, config, now);
        let groups = self.active_groups(config, now);
        let shared = routed(&groups, config, true);
        let of_teams = routed(&groups, config, false);
        let (notifying, others): (Vec<_>, Vec<_>) = firing
            .iter()
            .copied()
            .filter(|(_, alert)| !alert.label(NAME).starts_with(ACTION_ALERT_PREFIX))
            .partition(|(id, _)| shared.contains(id));
        let (notifying_teams, others): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|(id, _)| of_teams.contains(id));
        let sources = self.notified_sources(&firing, &muted, &shared);
        let mut team_sources = sources.clone();
        team_sources.extend(self.sources_of_teams(&groups, &muted, config));
        let all: Vec<_> = firing.iter().copied().map(source).collect();
        for rule in &config.routing.inhibit_rules {
            found.extend(apply(rule, &self.owners, &sources, &notifying));
            found.extend(apply(rule, &self.owners, &team_sources, &notifying_teams));
            found.extend(apply(rule, &self.owners, &all, &others));
        }
        break_cycles(&mut found);
        found
    }

    /// Returns the alerts that may inhibit one that has a receiver. Scoped receivers do not count: adding one must not
    /// mute what others get.
    fn notified_sources<'a>(
        &self,
        firing: &[Entry<'a>],
        muted: &Ids,
        routed: &Ids,
    ) -> Vec<Source<'a>> {
        let deliveries = self.groups.values().flat_map(|group| group.outlets.values());
        let shared = deliveries.filter(|delivery| delivery.scope.is_all());
        // An alert that was sent only before it got worse says nothing about its present severity.
        let delivered: Ids =
            shared.flat_map(|delivery| self.sent_since_worse(delivery)).map(|(id, _)| id).collect();
        let may_hide_notifications = |(id, alert): &Entry<'_>| {
            if self.mutes_for_all || delivered.contains(id) {
                true
            } else if alert.label(NAME) == HEALTH_ALERT_NAME {
                routed.contains(id) && !muted.contains(id)
            } else {
                // Some alerts exist only to inhibit, such as `InfoInhibitor` of kube-prometheus.
                routed.contains(id) || alert.level < Level::WARNING
            }
        };
        firing.iter().copied().filter(may_hide_notifications).map(source).collect()
    }

    /// Returns the alerts that go to scoped receivers. Each may inhibit alerts in the scope of its receiver.
    fn sources_of_teams<'a>(
        &'a self,
        groups: &[&Group],
        muted: &Ids,
        config: &'a DispatchConfig,
    ) -> Vec<Source<'a>> {
        let mut found = Vec::new();
        for group in groups {
            let scope = config.scope_of(&group.receiver);
            for id in group.members.iter().filter(|_| !scope.is_all()) {
                let Some(alert) = self.alerts.get(id) else { continue };
                let is_hidden = alert.label(NAME) == HEALTH_ALERT_NAME && muted.contains(id);
                if alert.is_firing() && !is_hidden {
                    let reach = if alert.scope.contains(scope) { scope } else { &alert.scope };
                    found.push((*id, alert, reach));
                }
            }
        }
        found
    }
}

fn source((id, alert): Entry<'_>) -> Source<'_> {
    (id, alert, &alert.scope)
}

/// Returns the members of the groups whose receivers have no scope, or of the other groups.
fn routed(groups: &[&Group], config: &DispatchConfig, is_shared: bool) -> Ids {
    let chosen = groups.iter().filter(|one| config.scope_of(&one.receiver).is_all() == is_shared);
    chosen.flat_map(|group| &group.members).copied().collect()
}

fn apply(
    rule: &InhibitRule,
    owners: &Owners,
    sources: &[Source<'_>],
    targets: &[Entry<'_>],
) -> Inhibitions {
    if targets.is_empty() {
        return Inhibitions::new();
    }
    let sources = RuleSources::new(rule, owners, sources);
    targets
        .iter()
        .filter_map(|(id, alert)| Some((*id, sources.inhibitor_of(&alert.with_inherited())?)))
        .collect()
}

/// The source alerts of one rule.
#[derive(Debug)]
struct RuleSources<'a> {
    rule: &'a InhibitRule,
    owners: &'a Owners,
    /// By the values of the `equal` labels, with one entry for each scope and team.
    by_values: BTreeMap<Vec<&'a str>, Vec<Candidates<'a>>>,
}

/// The sources that can inhibit alerts in one scope.
#[derive(Debug)]
struct Candidates<'a> {
    scope: &'a Scope,
    /// Their team, if they must not inhibit the alerts of others.
    team: Option<&'a Scope>,
    any: Fingerprint,
    /// A source that is not also a target.
    pure: Option<Fingerprint>,
}

impl<'a> RuleSources<'a> {
    fn new(rule: &'a InhibitRule, owners: &'a Owners, sources: &[Source<'a>]) -> Self {
        let mut by_values: BTreeMap<_, Vec<Candidates<'a>>> = BTreeMap::new();
        let is_source =
            |alert: &Alert| rule.source.matches(&alert.labels) && may_inhibit(alert, &rule.equal);
        for &(id, alert, scope) in sources.iter().filter(|(_, alert, _)| is_source(alert)) {
            let Some(values) = pairing(&alert.labels, &rule.equal) else { continue };
            let all = by_values.entry(values).or_default();
            let team = owners.of(&alert.with_inherited()).filter(|team| !selects_by(rule, team));
            let is_same = |one: &Candidates<'_>| one.scope == scope && one.team == team;
            let index = all.iter().position(is_same).unwrap_or(all.len());
            if index == all.len() {
                all.push(Candidates { scope, team, any: id, pure: None });
            }
            let candidates = &mut all[index];
            if candidates.pure.is_none() && !rule.target.matches(&alert.labels) {
                candidates.any = id;
                candidates.pure = Some(id);
            }
        }
        Self { rule, owners, by_values }
    }

    fn inhibitor_of(&self, target: &impl Routable) -> Option<Fingerprint> {
        let labels = target.own();
        if self.by_values.is_empty() || !self.rule.target.matches(labels) {
            return None;
        }
        let values = pairing(labels, &self.rule.equal)?;
        let all = self.by_values.get(&values)?;
        // An alert that is both source and target is inhibited only by one that is not.
        let is_source = self.rule.source.matches(labels);
        let mut in_reach = all.iter().filter(|one| {
            is_within(one.scope, labels)
                && one.team.is_none_or(|team| !self.owners.is_foreign(target, team))
        });
        in_reach.find_map(|one| if is_source { one.pure } else { Some(one.any) })
    }
}

/// True if a rule selects its sources by a label that defines this team. Its author then means them to reach others.
fn selects_by(rule: &InhibitRule, team: &Scope) -> bool {
    let defines_team = |name: &str| team.matchers().iter().any(|one| one.name == name);
    rule.source.0.iter().any(|matcher| defines_team(&matcher.name))
}

/// Unmutes one of the alerts that inhibit each other through several rules.
fn break_cycles(found: &mut Inhibitions) {
    for id in found.keys().copied().collect::<Vec<_>>() {
        let sources = std::iter::successors(found.get(&id), |source| found.get(*source));
        if sources.take(MAX_CYCLE).any(|source| *source == id) {
            found.remove(&id);
        }
    }
}

/// Returns the values by which an inhibit rule pairs an alert with others, or `None` if the rule does not apply.
///
/// All health alerts share one name, and most have no labels such as `cluster`. Compared as in Alertmanager, one
/// critical resource would mute every warning.
fn pairing<'a>(labels: &'a Labels, equal: &[String]) -> Option<Vec<&'a str>> {
    let label = |name: &str| labels.get(name).map_or("", String::as_str);
    let is_of_resource = label(NAME) == HEALTH_ALERT_NAME;
    let value =
        |name: &String| label(if is_of_resource && name == NAME { "resource_id" } else { name });
    let values: Vec<_> = equal.iter().map(value).collect();
    let has_none = !values.is_empty() && values.iter().all(|value| value.is_empty());
    (!(is_of_resource && has_none)).then_some(values)
}

/// Returns false for an alert about a resource in maintenance, unless the rule pairs it only with that resource's alerts.
/// A pause has no end, so one dead host would otherwise mute its team for good.
fn may_inhibit(alert: &Alert, equal: &[String]) -> bool {
    !alert.is_in_downtime()
        || equal.iter().any(|name| ["resource_id", "instance"].contains(&name.as_str()))
}
