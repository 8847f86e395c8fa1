//! Keeps teams apart: the share of the alert limit of each scope, and the notifications of scoped receivers.

use series::Matcher;

use super::{Dispatcher, Group, MAX_ALERTS, Notification};
use crate::{
    Alert, Channel, DispatchConfig, MAX_ALERTS_PER_SCOPE, NAME, Now, Scope, is_within, labels,
};

/// Limit for all scopes together. A team can create any number of narrower scopes, and health alerts need capacity.
const MAX_SCOPED_ALERTS: usize = MAX_ALERTS / 4 * 3;

impl Dispatcher {
    /// Returns the number of further alerts that the rules and clients of a scope may raise.
    #[must_use]
    pub fn capacity_of(&self, scope: &Scope) -> usize {
        if scope.is_all() {
            return usize::MAX;
        }
        let own = self.by_scope.get(&scope.to_string()).copied().unwrap_or_default();
        let all: usize = self.by_scope.values().sum();
        MAX_ALERTS_PER_SCOPE.saturating_sub(own).min(MAX_SCOPED_ALERTS.saturating_sub(all))
    }

    /// Counts a new alert. Deleted ones are subtracted by [`Self::recount_scopes`].
    pub(super) fn count_in_scope(&mut self, scope: &Scope) {
        if !scope.is_all() {
            *self.by_scope.entry(scope.to_string()).or_default() += 1;
        }
    }

    pub(super) fn recount_scopes(&mut self) {
        self.by_scope.clear();
        for alert in self.alerts.values().filter(|alert| !alert.scope.is_all()) {
            *self.by_scope.entry(alert.scope.to_string()).or_default() += 1;
        }
    }

    /// Removes what a scoped receiver must not get from its notification about a group.
    pub(super) fn confine_notification(
        &self,
        notification: &mut Notification,
        (group, channel): (&Group, &Channel),
        config: &DispatchConfig,
        now: Now,
    ) {
        let scope = &channel.scope;
        if scope.is_all() {
            return;
        }
        let Notification { alerts, group_labels, secret, .. } = notification;
        for (_, alert) in alerts.iter_mut().filter(|(_, alert)| !is_within(scope, &alert.labels)) {
            *alert = withdrawal(alert, now);
        }
        // A group follows its alerts to other labels, unless its address depends on them.
        if !channel.is_templated {
            group_labels.retain(|name, value| {
                alerts.iter().any(|(_, alert)| alert.routing_labels().get(name) == Some(&*value))
            });
        }
        // The link shows and acknowledges the whole group.
        if !self.stays_within(group, scope, config) {
            secret.clear();
        }
    }

    /// True if the group has no alert outside the scope, and none can join it.
    fn stays_within(&self, group: &Group, scope: &Scope, config: &DispatchConfig) -> bool {
        let route = group.route.and_then(|index| config.routing.routes.get(index));
        let mut shared = route.map(|route| route.matchers.0.clone()).unwrap_or_default();
        shared.extend(group.labels.iter().map(|(name, value)| Matcher::equal(name, value)));
        let mut members = group.members.iter().filter_map(|id| self.alerts.get(id));
        scope.contains(config.scope_of(&group.receiver))
            || scope.covers(&shared)
            || group.is_batch && members.all(|alert| is_within(scope, &alert.labels))
    }
}

/// Stands in for an alert that has left the scope since it was sent, so that the receiver closes its incident.
fn withdrawal(alert: &Alert, now: Now) -> Alert {
    Alert {
        labels: labels([(NAME, "BellwetherOutOfScope")]),
        annotations: labels([("summary", "the alert is no longer in your scope")]),
        fired: alert.fired,
        ended: Some(now),
        is_removed: true,
        ..Alert::default()
    }
}
