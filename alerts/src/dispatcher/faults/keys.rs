//! The keys of an outage at receivers that open incidents, such as pagers, which ignore a key that is open.
//!
//! Invariant: what must page has a key that no one has acknowledged, and a key does not outlast the faults that it paged
//! for because of a warning that is routed elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use model::fault::Ending;

use super::describe_ending;
use crate::{
    Alert, DispatchConfig, Dispatcher, Fingerprint, Now, dispatcher::assign::opens_incidents,
};

/// The keys that an alert must replace in order to page again. Each variant includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::dispatcher) enum NewKeys {
    /// Those of pagers under which it was acknowledged at some time.
    OnceAcknowledged,
    /// Those of all pagers, which may have acknowledgements of their own.
    OfPagers,
    /// Those of all receivers, so that the escalation starts again.
    All,
}

impl NewKeys {
    pub(super) fn request(self, id: Fingerprint, requests: &mut BTreeMap<Fingerprint, Self>) {
        let keys = requests.entry(id).or_insert(self);
        *keys = self.max(*keys);
    }
}

impl Alert {
    /// True if only warnings remain, none of which has been CRITICAL, and it has left the routes of a CRITICAL alert.
    pub(in crate::dispatcher) fn has_outlasted_its_page(&self) -> bool {
        self.is_firing() && self.critical_ending.is_some() && self.improved.is_none()
    }

    /// Returns the name by which messages call its resource.
    pub(super) fn resource_title(&self) -> String {
        let annotation = |name: &str| self.annotations.get(name).map(String::as_str);
        let name = annotation("resource_name").unwrap_or(self.label("resource_id"));
        model::machine::view_title(name, annotation("machine"))
    }

    /// Turns a copy of an alert that has outlasted its page into the resolved alert for that page.
    pub(in crate::dispatcher) fn resolve_page(&mut self, now: Now) {
        let Some(how) = self.critical_ending.filter(|_| self.is_firing()) else { return };
        let summary = format!(
            "{} still has a WARNING, but its CRITICAL fault {}",
            self.resource_title(),
            describe_ending(how),
        );
        self.annotations.insert("summary".to_owned(), summary);
        self.active = None;
        self.ended = Some(now);
        self.is_removed = how != Ending::Recovered;
    }
}

impl Dispatcher {
    /// Marks the groups that have sent these outages, which have just been acknowledged.
    pub(in crate::dispatcher) fn mark_acknowledged_keys(&mut self, alerts: &BTreeSet<Fingerprint>) {
        for (slot, group) in &mut self.groups {
            if group.is_batch
                && !group.was_acknowledged
                && group.known().any(|id| alerts.contains(&id))
            {
                group.was_acknowledged = true;
                self.dirty.groups.insert(slot.clone());
            }
        }
    }

    /// Takes an alert out of the groups whose key would not page again, and removes them from `slots`. They still send
    /// its resolved notification.
    pub(in crate::dispatcher) fn leave_known_keys(
        &mut self,
        id: Fingerprint,
        slots: &mut BTreeSet<String>,
        config: &DispatchConfig,
    ) {
        let Some(keys) = self.new_keys.remove(&id) else { return };
        let Some(alert) = self.alerts.get(&id) else { return };
        let receivers: Vec<_> = config.routes_of(alert).map(|route| &route.receiver).collect();
        slots.retain(|slot| {
            let Some(group) = self.groups.get_mut(slot) else { return true };
            let is_pager = opens_incidents(config, &group.receiver);
            let is_replaced = match keys {
                NewKeys::OnceAcknowledged => is_pager && group.was_acknowledged,
                NewKeys::OfPagers => is_pager,
                NewKeys::All => true,
            };
            let must_leave = is_replaced
                && receivers.contains(&&group.receiver)
                && group.outlets.values().any(|delivery| delivery.may_have(id));
            if must_leave {
                group.left.insert(id);
                self.dirty.groups.insert(slot.clone());
            }
            !must_leave
        });
    }
}
