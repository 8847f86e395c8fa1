//! Muting of firing alerts by silences, inhibit rules and suppression.

use std::collections::BTreeMap;

use model::WallTime;

use super::Desk;
use crate::{Alert, Fingerprint, HEALTH, NAME, Now, Plan};

/// Reasons why an alert is muted on all of its routes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Hush {
    /// The ids of silences.
    pub silenced_by: Vec<String>,
    /// An alert that inhibits it.
    pub inhibited_by: Option<Fingerprint>,
    /// See [`crate::Wanted::excuse`].
    pub excuse: Option<String>,
}

/// Returns the values by which an inhibit rule pairs an alert with others, or `None` if the rule does not apply.
///
/// All health alerts share one name, and most have no labels such as `cluster`. Compared as in Alertmanager, one
/// critical resource would mute every warning.
fn pairing<'a>(alert: &'a Alert, equal: &[String]) -> Option<Vec<&'a str>> {
    let is_of_resource = alert.label(NAME) == HEALTH;
    let value = |name: &String| {
        alert.label(if is_of_resource && name == NAME { "resource_id" } else { name })
    };
    let values: Vec<_> = equal.iter().map(value).collect();
    let has_none = !values.is_empty() && values.iter().all(|value| value.is_empty());
    (!(is_of_resource && has_none)).then_some(values)
}

impl Desk {
    /// Returns the alerts that are muted at `now`.
    #[must_use]
    pub fn hushes(&self, plan: &Plan, now: WallTime) -> BTreeMap<Fingerprint, Hush> {
        let firing: Vec<_> = self.alerts().filter(|(_, alert)| alert.is_firing()).collect();
        let mut all: BTreeMap<_, Hush> = BTreeMap::new();
        for (id, alert) in firing.iter().filter(|(_, alert)| alert.excuse.is_some()) {
            all.entry(*id).or_default().excuse.clone_from(&alert.excuse);
        }
        for (_, silence, matchers) in
            self.silences.values().filter(|(_, silence, _)| silence.state(now) == "active")
        {
            // An improvement does not end a silence that names the former severity.
            let matches = |alert: &Alert| {
                matchers.admit(&alert.labels)
                    || alert.improved.is_some() && matchers.admit(&alert.routing_labels())
            };
            for (id, _) in firing.iter().filter(|(_, alert)| matches(alert)) {
                all.entry(*id).or_default().silenced_by.push(silence.id.clone());
            }
        }
        for rule in &plan.routing.inhibitions {
            // An alert that is both source and target is inhibited only by one that is not.
            let mut sources = BTreeMap::new();
            for (id, alert) in firing.iter().filter(|(_, alert)| rule.source.admit(&alert.labels)) {
                let Some(values) = pairing(alert, &rule.equal) else { continue };
                let (any, pure) = sources.entry(values).or_insert((*id, None));
                if pure.is_none() && !rule.target.admit(&alert.labels) {
                    (*any, *pure) = (*id, Some(*id));
                }
            }
            for (id, alert) in firing
                .iter()
                .filter(|(_, alert)| !sources.is_empty() && rule.target.admit(&alert.labels))
            {
                let source = pairing(alert, &rule.equal).and_then(|values| sources.get(&values));
                let by = source.and_then(|(any, pure)| {
                    if rule.source.admit(&alert.labels) { *pure } else { Some(*any) }
                });
                if by.is_some() {
                    all.entry(*id).or_default().inhibited_by = by;
                }
            }
        }
        all
    }

    /// Formats the reasons for display.
    #[must_use]
    pub fn hush_text(&self, hush: &Hush) -> String {
        let silences = hush.silenced_by.iter().filter_map(|id| self.silences.get(id));
        let silences = silences.map(|(_, one, _)| {
            format!(
                "silenced by {} until {} ({:.100}; silence {})",
                one.created_by, one.ends_at, one.comment, one.id
            )
        });
        let source = hush.inhibited_by.and_then(|id| {
            Some(format!("inhibited by {} (alert {id})", self.alerts.get(&id)?.label(NAME)))
        });
        hush.excuse
            .iter()
            .cloned()
            .chain(source)
            .chain(silences.take(3))
            .collect::<Vec<_>>()
            .join("; ")
    }

    /// Recomputes the muted alerts, and records changes in their incidents.
    pub(super) fn hush(&mut self, plan: &Plan, now: Now) {
        let hushed = self.hushes(plan, now.wall);
        let is_news = |id: &Fingerprint, alert: &Alert| {
            alert.hushed.is_some() != hushed.contains_key(id)
                || self.hushed.get(id) != hushed.get(id)
        };
        let news = self.alerts.iter().filter(|(id, alert)| alert.is_firing() && is_news(id, alert));
        let news: Vec<_> =
            news.map(|(id, _)| (*id, hushed.get(id).map(|hush| self.hush_text(hush)))).collect();
        for (id, text) in news {
            if let Some(alert) = self.alerts.get_mut(&id).filter(|alert| alert.hushed != text) {
                alert.hushed.clone_from(&text);
                if text.is_none() && alert.taken_by.is_none() {
                    self.sequence += 1;
                    alert.sequence = self.sequence;
                }
                self.dirty.alerts.insert(id);
                self.record(
                    [id],
                    now,
                    &text.map_or_else(
                        || "no longer muted".to_owned(),
                        |why| format!("muted: {why}"),
                    ),
                );
            }
        }
        self.hushed = hushed;
    }
}
