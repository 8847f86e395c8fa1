//! Adds the names of its resources and its alerting rule to an incident.

use std::collections::BTreeMap;

use alerts::{
    Incident, Labels, NAME, Scope, is_within,
    rules::{Group, Rule},
};
use api_types::alerting::{IncidentRuleView, IncidentView};

use crate::{names, objects::scope_text, state::ApiState};

/// Converts an incident for a list.
pub(crate) fn summary(api: &ApiState, incident: Incident) -> IncidentView {
    let names = resource_names(api, &incident);
    IncidentView { names, ..IncidentView::summary(incident) }
}

/// Converts an incident with its timeline.
pub(crate) fn detailed(api: &ApiState, incident: Incident, similar: &[Incident]) -> IncidentView {
    let names = resource_names(api, &incident);
    let scope = api.caller().scope().team();
    let pager = api.hooks().pager.as_ref();
    let rule = pager.and_then(|pager| rule_view(&pager.settings().rules, &incident, &scope));
    IncidentView { names, rule, ..IncidentView::detailed(incident, similar) }
}

pub(super) fn resource_names(api: &ApiState, incident: &Incident) -> BTreeMap<String, String> {
    let alerting = incident.alerts.iter().filter_map(|alert| alert.labels.get("resource_id"));
    names::by_id(api, alerting.chain(&incident.affected).chain([&incident.cause]))
}

/// A team also gets the expression of a shared rule that fired for it, as it does in the alert's `generatorURL`.
fn rule_view(groups: &[Group], incident: &Incident, scope: &Scope) -> Option<IncidentRuleView> {
    let (group, rule) = find_rule(groups, incident, scope)?;
    let alert = incident.alerts.iter().find(|alert| has_name_of(&alert.labels, rule))?;
    let mut labels = alert.labels.clone();
    labels.retain(|name, _| rule.labels.contains_key(name));
    let visible_group = scope.contains(&group.scope).then_some(group);
    Some(IncidentRuleView {
        group: visible_group.map(|group| group.name.clone()),
        name: rule.name.clone(),
        expr: rule.expr.clone(),
        is_on_logs: group.logs.is_some(),
        for_seconds: rule.pending_for.as_duration().as_secs(),
        labels,
        scope: visible_group.and_then(|group| scope_text(&group.scope)),
    })
}

pub(crate) fn find_rule<'a>(
    groups: &'a [Group],
    incident: &Incident,
    scope: &Scope,
) -> Option<(&'a Group, &'a Rule)> {
    let recorded =
        alerting_rules(groups).find(|(_, rule)| incident.rule.as_ref() == Some(&rule.origin));
    recorded.or_else(|| rule_by_name(groups, incident, scope))
}

/// Finds the rule of an incident from version 0.3.0, or one whose labels were edited since, unless several fit. Anyone
/// who posts an alert chooses its name, so only the caller's own rules count.
fn rule_by_name<'a>(
    groups: &'a [Group],
    incident: &Incident,
    scope: &Scope,
) -> Option<(&'a Group, &'a Rule)> {
    let labels = &incident.alerts.first()?.labels;
    let mut fitting = alerting_rules(groups).filter(|(group, rule)| {
        has_name_of(labels, rule) && scope.contains(&group.scope) && is_within(&group.scope, labels)
    });
    let first = fitting.next()?;
    fitting.next().is_none().then_some(first)
}

fn alerting_rules(groups: &[Group]) -> impl Iterator<Item = (&Group, &Rule)> {
    let all = groups.iter().flat_map(|group| group.rules.iter().map(move |rule| (group, rule)));
    all.filter(|(_, rule)| rule.is_alert)
}

fn has_name_of(labels: &Labels, rule: &Rule) -> bool {
    labels.get(NAME) == Some(&rule.name)
}
