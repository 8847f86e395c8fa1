//! The end of an outage that one receiver has from several groups, after a new fault or a change of its routes.
//!
//! Invariant: a receiver that can tell the groups apart by their keys still gets one for each key.

use std::collections::{BTreeMap, BTreeSet};

use super::{DeliveryState, Dispatcher, Group};
use crate::{ChannelKey, DispatchConfig, Fingerprint, resource_subject};

/// The ended alerts that were sent as resolved, by each [`Group::destination_key`] that may have received them.
#[derive(Debug, Default)]
pub(super) struct Delivered(BTreeMap<String, BTreeSet<Fingerprint>>);

impl Delivered {
    pub(super) fn add<'a>(
        &mut self,
        alerts: impl Iterator<Item = &'a Fingerprint>,
        integration: &str,
        group_key: &str,
    ) {
        for id in alerts {
            for key in [group_key, ""] {
                self.0.entry(destination(integration, key)).or_default().insert(*id);
            }
        }
    }
}

impl Dispatcher {
    /// Makes the other groups of a recovered alert send it again if it returns. Their receiver believes that it is over.
    pub(super) fn doubt_recovered(&mut self, config: &DispatchConfig) {
        let Delivered(delivered) = std::mem::take(&mut self.recoveries);
        let recovered: BTreeSet<_> = delivered.values().flatten().copied().collect();
        if recovered.is_empty() {
            return;
        }
        for (slot, group) in &mut self.groups {
            let mut doubted = Vec::new();
            for (name, delivery) in &group.outlets {
                for id in delivery.told.intersection(&recovered) {
                    let key = group.destination_key(name, delivery, config);
                    if delivered.get(&key).is_some_and(|ids| ids.contains(id)) {
                        doubted.push((name.clone(), *id));
                    }
                }
            }
            for (name, id) in doubted {
                let Some(delivery) = group.outlets.get_mut(&name) else { continue };
                delivery.told.remove(&id);
                delivery.pending.insert(id);
                delivery.is_unsure = true;
                self.dirty.groups.insert(slot.clone());
            }
        }
    }

    /// Drops the ended alerts from the groups that they have left, where their latest group sends the same message.
    pub(super) fn drop_duplicate_recoveries(&mut self, config: &DispatchConfig) {
        let left = self.groups.values().flat_map(|group| &group.left);
        let ended: BTreeSet<_> = left.copied().filter(|id| !self.is_firing(*id)).collect();
        if ended.is_empty() {
            return;
        }
        let mut latest = BTreeSet::new();
        for group in self.groups.values() {
            for (name, delivery) in &group.outlets {
                let own = delivery.told.intersection(&ended).filter(|id| !group.left.contains(id));
                latest.extend(own.map(|id| (*id, group.destination_key(name, delivery, config))));
            }
        }
        let mut duplicates: Vec<(String, String, Fingerprint)> = Vec::new();
        for (slot, group) in &self.groups {
            for (name, delivery) in &group.outlets {
                for id in delivery.told.intersection(&group.left) {
                    if latest.contains(&(*id, group.destination_key(name, delivery, config))) {
                        duplicates.push((slot.clone(), name.clone(), *id));
                    }
                }
            }
        }
        self.forget_told(duplicates);
    }

    /// Drops an ended alert for less severe faults where its resource's own alert has since been sent with the same
    /// labels. The receiver would take the late resolved notification for the end of that one.
    pub(super) fn drop_superseded_recoveries(&mut self, config: &DispatchConfig) {
        let ended = self.entries_of(Self::LESSER).filter(|(_, lesser)| lesser.active.is_none());
        let successors = ended.filter_map(|(id, lesser)| {
            let subject = resource_subject(lesser.label("resource_id"), true);
            let (own_id, own) = self.firing_about(subject)?;
            (own.labels == lesser.labels).then_some((id, (own_id, lesser.sequence)))
        });
        let successors: BTreeMap<_, _> = successors.collect();
        if successors.is_empty() {
            return;
        }
        let owns: BTreeSet<_> = successors.values().map(|(own_id, _)| *own_id).collect();
        let mut sequences = BTreeMap::new();
        let mut candidates = Vec::new();
        for (slot, group) in &self.groups {
            for (name, delivery) in &group.outlets {
                let key = || group.destination_key(name, delivery, config);
                for id in delivery.told.intersection(&owns) {
                    let latest = sequences.entry((*id, key())).or_default();
                    *latest = delivery.sequence.max(*latest);
                }
                let lessers = delivery.told.iter().filter(|id| successors.contains_key(id));
                candidates.extend(lessers.map(|id| (slot, name, *id, key())));
            }
        }
        let superseded = candidates.into_iter().filter_map(|(slot, name, id, key)| {
            let (own_id, sequence) = successors[&id];
            let is_later = *sequences.get(&(own_id, key))? >= sequence;
            is_later.then(|| (slot.clone(), name.clone(), id))
        });
        self.forget_told(superseded.collect());
    }

    /// Removes alerts, each given with its group's slot and an integration, so that they are not sent as resolved.
    fn forget_told(&mut self, alerts: Vec<(String, String, Fingerprint)>) {
        for (slot, name, id) in alerts {
            let group = self.groups.get_mut(&slot);
            if let Some(delivery) = group.and_then(|group| group.outlets.get_mut(&name)) {
                delivery.told.remove(&id);
                self.dirty.groups.insert(slot);
            }
        }
    }
}

impl Group {
    /// Returns a value that is equal for two groups whose notifications the integration cannot tell apart.
    fn destination_key(
        &self,
        name: &str,
        delivery: &DeliveryState,
        config: &DispatchConfig,
    ) -> String {
        let key = match config.channel(&delivery.receiver, name) {
            // Its address may depend on the other alerts of the group.
            Some(channel) if channel.is_templated => self.id.as_str(),
            Some(channel) => match channel.key {
                ChannelKey::GroupId => self.id.as_str(),
                ChannelKey::GroupKey => self.key.as_str(),
                ChannelKey::None => "",
            },
            None => self.id.as_str(),
        };
        destination(name, key)
    }
}

fn destination(integration: &str, key: &str) -> String {
    format!("{integration} {key}")
}
