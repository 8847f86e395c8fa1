//! The keys in acknowledgement links. A user who is paged gets a key of their own, and other receivers share the
//! group's.
//!
//! Invariant: a key reveals only alerts that were sent with it.

use std::{cmp::Reverse, collections::BTreeSet};

use super::{DeliveryState, Dispatcher, Group, digest};
use crate::{Alert, Person, Scope};

/// A group, as the holder of a link may see it.
#[derive(Debug)]
pub struct LinkedGroup<'a> {
    /// The user to whom the link was sent, if it was sent to only one.
    pub user: Option<&'a str>,
    /// The scopes of the integrations that may have got the link.
    pub scopes: Vec<&'a Scope>,
    /// The firing alerts that were sent to them, the most urgent first.
    pub sent: Vec<&'a Alert>,
    /// The other firing alerts, which an acknowledgement covers too.
    pub unsent: Vec<&'a Alert>,
}

impl Dispatcher {
    /// Returns the key in the link that a receiver gets for a group.
    pub(super) fn link_key(&self, group: &Group, receiver: &str) -> String {
        // A node of version 0.4.0 accepts only the group's key.
        let user = Person::user_of(receiver).filter(|_| !self.has_mixed_versions);
        self.key_of(group, user)
    }

    fn key_of(&self, group: &Group, user: Option<&str>) -> String {
        let shared = format!("{} {}", self.head.secret, group.id);
        match user {
            Some(user) => digest(&format!("{shared} {user}")),
            None => digest(&shared),
        }
    }

    /// Returns the group `id`, if `is_key` accepts one of its keys. An alert that has left the group may belong to
    /// another team by now, so it is omitted.
    #[must_use]
    pub fn linked_group(&self, id: &str, is_key: &dyn Fn(&str) -> bool) -> Option<LinkedGroup<'_>> {
        let group = self.groups.values().find(|group| group.id == id)?;
        let users = group.outlets.values().filter_map(|one| Person::user_of(&one.receiver));
        let user = users.map(Some).chain([None]).find(|user| is_key(&self.key_of(group, *user)))?;
        let has_key =
            |one: &&DeliveryState| user.is_none() || Person::user_of(&one.receiver) == user;
        let holders: Vec<&DeliveryState> = group.outlets.values().filter(has_key).collect();
        let known: BTreeSet<_> = holders.iter().flat_map(|one| one.known()).collect();
        let scopes = holders.iter().map(|one| &one.scope).collect();
        let mut linked = LinkedGroup { user, scopes, sent: Vec::new(), unsent: Vec::new() };
        for member in &group.members {
            match self.alerts.get(member).filter(|alert| alert.is_firing()) {
                Some(alert) if known.contains(member) => linked.sent.push(alert),
                Some(alert) => linked.unsent.push(alert),
                None => {}
            }
        }
        linked.sent.sort_by_key(|alert| (Reverse(alert.level), alert.times().0));
        Some(linked)
    }
}
