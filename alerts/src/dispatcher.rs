//! Alerting state (alerts, groups, incidents, silences), stored as key-value records.
//!
//! Invariant: records are written in an order such that a partly written change still leaves valid state.

mod assign;
mod delay;
mod deliver;
mod delivery_state;
mod downtime;
mod explain;
mod faults;
mod follow_up;
mod group;
mod identity;
mod incidents;
mod inhibit;
mod link;
mod mute;
mod notification;
mod preview;
mod raise;
mod recipients;
mod recoveries;
mod requests;
mod restore;
mod scopes;
mod silences;
#[cfg(test)]
mod tests;
mod undelivered;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{Millis, ShardTime, WallTime, machine::Machines};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{Alert, DispatchConfig, Fingerprint, Incident, Mute, Now, Silence, TimelineEvent};
pub use delay::Delay;
use deliver::SendQueue;
use delivery_state::DeliveryState;
pub use explain::Explanation;
pub(crate) use faults::KnownFault;
pub use faults::{OutageFaults, describe_ending};
pub use follow_up::{
    AcknowledgementMode, Poll, PollTicket, Polling, Progress, Purpose, ServiceRecord,
};
pub use group::{Group, digest};
pub use inhibit::Inhibitors;
pub use link::LinkedGroup;
pub use mute::Muter;
pub use notification::{Notification, Outcome, Receipt};
pub use preview::{Preview, PreviewReceiver, PreviewRoute, PreviewStep, Previewer};
pub use recipients::Recipient;
pub use requests::{Acknowledgement, LeaderRequest};
use silences::KnownSilence;
pub use undelivered::Undelivered;

/// Maximum number of alerts that are pending, firing, or waiting for their resolved notification.
pub const MAX_ALERTS: usize = 50_000;
/// Number of incidents retained.
pub const MAX_INCIDENTS: u64 = 10_000;
/// Retention of resolved alerts, during which they are forwarded to external Alertmanagers.
const RESOLVED_RETENTION: Millis = Millis::from_secs(900);
/// Notifications to a failing integration are dropped for alerts resolved this long ago. Near the alert limit,
/// [`RESOLVED_RETENTION`] applies instead.
const DELIVERY_TIMEOUT: Millis = Millis::from_secs(3 * 86_400);
const SILENCE_RETENTION: Millis = Millis::from_secs(5 * 86_400);
/// After a gap this long, posted alerts may have been rejected meanwhile.
const STALL_THRESHOLD: Millis = Millis::from_secs(15);
/// Time that clients then get to post again: two Prometheus evaluations plus a margin.
const REPOST_GRACE: Millis = Millis::from_secs(150);
/// Interval at which changed annotations and values are stored and expired state is deleted.
const CLEANUP_INTERVAL: Millis = Millis::from_secs(5);

/// Key prefixes of the stored records.
pub mod records {
    /// Silences. Any node may write them.
    pub const SILENCE: &str = "silence/";
    /// The key prefixes of the records that [`super::Dispatcher::load`] reads.
    pub const ALL: [&str; 5] = [ALERT, GROUP, HEAD, INCIDENT, SILENCE];
    pub(super) const HEAD: &str = "head";
    /// One record per alert.
    pub const ALERT: &str = "alert/";
    pub(super) const GROUP: &str = "group/";
    pub(super) const INCIDENT: &str = "incident/";

    /// Builds the record through which queries see an unstored alert, which has no incident.
    #[must_use]
    pub fn unstored(
        id: crate::Fingerprint,
        alert: &crate::Alert,
    ) -> (String, std::sync::Arc<[u8]>) {
        (
            format!("{ALERT}{id}"),
            super::encode_record(&crate::Alert { incident: 0, ..alert.clone() }),
        )
    }

    /// Returns the key under which an incident is archived.
    #[must_use]
    pub fn archive_key(incident: u64) -> String {
        format!("{incident:020}")
    }
}

/// Alerting state machine: groups, routes and mutes alerts, and schedules their notifications.
#[derive(Debug, Default)]
pub struct Dispatcher {
    head: Metadata,
    alerts: BTreeMap<Fingerprint, Alert>,
    groups: BTreeMap<String, Group>,
    incidents: BTreeMap<u64, Incident>,
    silences: BTreeMap<String, KnownSilence>,
    /// See [`Self::follow_machines`].
    machines: Arc<Machines>,
    // Derived from the fields above.
    by_origin: BTreeMap<String, BTreeSet<Fingerprint>>,
    by_cause: BTreeSet<(String, u64)>,
    /// See [`Self::charge_to`].
    accounts: Arc<model::team::Teams>,
    owners: crate::owners::Owners,
    /// Number of alerts of each team, whoever raised them. It is counted only near the alert limit.
    by_owner: Option<BTreeMap<String, usize>>,
    /// Number of alerts that each team has raised, by the text of its selector.
    by_scope: BTreeMap<String, usize>,
    /// Each alert's id under the fingerprint of its current labels, and under its subject.
    by_identity: BTreeMap<Fingerprint, Vec<Fingerprint>>,
    /// Orders changes of alerts and notifications; see [`Alert::sequence`].
    sequence: u64,
    /// The decisions of the last pass, for the firing alerts that have a reason.
    muted: BTreeMap<Fingerprint, Mute>,
    /// Alerts that need routing, because they started firing or their labels changed.
    unrouted: BTreeSet<Fingerprint>,
    /// Those of them that must page again.
    new_keys: BTreeMap<Fingerprint, faults::NewKeys>,
    /// The recoveries that were delivered since the last pass.
    recoveries: recoveries::Delivered,
    /// Groups whose notifications are not yet queued in `queues`.
    unqueued: BTreeSet<String>,
    queues: BTreeMap<String, SendQueue>,
    /// The groups and integrations for which the last pass found an acknowledgement to send.
    due_acknowledgements: Vec<(String, String)>,
    /// True if acknowledgements are sent and services are polled. A peer of version 0.4.0 would page instead.
    pub follows_up: bool,
    dirty: Dirty,
    last_cleanup: ShardTime,
    /// Time by which silences are deleted; see [`Self::confirm_time`].
    confirmed: WallTime,
    /// Term of the leader that runs this dispatcher.
    term: u64,
    leader_since: ShardTime,
    advanced: Option<ShardTime>,
    /// Number of alerts dropped at the alert limit.
    dropped_alerts: u64,
    /// See [`Self::set_mixed_versions`].
    has_mixed_versions: bool,
    /// True while a node of version 0.3.0 may become leader. There a cause or an inhibiting alert mutes for all
    /// receivers, so an alert that only this version sends would page again after each change of leader.
    pub mutes_for_all: bool,
    /// See [`Self::set_team_labels`].
    team_labels: crate::TeamLabels,
    /// See [`Self::resume_after_restore`].
    restored_at: Option<WallTime>,
    /// See [`Self::share_incidents_of`].
    incident_machines: Arc<model::machine::Machines>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Metadata {
    /// Id of the latest incident.
    incidents: u64,
    /// Secret from which acknowledgement links are derived.
    secret: String,
}

#[derive(Debug, Default)]
struct Dirty {
    head: bool,
    alerts: BTreeSet<Fingerprint>,
    /// Alerts with only cosmetic changes, such as to annotations or the value.
    texts: BTreeSet<Fingerprint>,
    groups: BTreeSet<String>,
    incidents: BTreeSet<u64>,
    archived: Vec<Incident>,
    deleted: Vec<String>,
}

/// Changes to store, in field order.
#[derive(Debug, Default)]
pub struct Changes {
    /// Finished incidents to archive.
    pub archived: Vec<(String, Arc<[u8]>)>,
    /// Live records. `None` deletes the record.
    pub live: Vec<(String, Option<Arc<[u8]>>)>,
    /// Archived records before this key are deleted.
    pub delete_before: Option<String>,
}

impl Dispatcher {
    /// Loads a dispatcher from stored records. Also returns the keys of records that cannot be decoded.
    #[must_use]
    pub fn load(
        records: &[(String, Arc<[u8]>)],
        config: &DispatchConfig,
        now: Now,
    ) -> (Self, Vec<String>) {
        Self::load_for_cluster(records, config, now, false)
    }

    /// Like [`Self::load`], but applies [`Self::set_mixed_versions`] before it assigns the alerts to groups.
    #[must_use]
    pub fn load_for_cluster(
        records: &[(String, Arc<[u8]>)],
        config: &DispatchConfig,
        now: Now,
        has_mixed_versions: bool,
    ) -> (Self, Vec<String>) {
        let mut dispatcher = Self { has_mixed_versions, ..Self::default() };
        let mut unread = Vec::new();
        for (key, bytes) in records {
            if dispatcher.load_record(key, bytes).is_none() {
                unread.push(key.clone());
            }
        }
        dispatcher.read_silences(records);
        for (fingerprint, alert) in &dispatcher.alerts {
            dispatcher.by_origin.entry(alert.origin.clone()).or_default().insert(*fingerprint);
            for identity in identity::identities(alert) {
                dispatcher.by_identity.entry(identity).or_default().push(*fingerprint);
            }
            if let Some(incident) = dispatcher.incidents.get_mut(&alert.incident) {
                incident.firing += usize::from(alert.is_firing());
            }
        }
        dispatcher.by_cause = dispatcher
            .incidents
            .values()
            .map(|incident| (incident.cause.clone(), incident.id))
            .collect();
        let deliveries = dispatcher.groups.values().flat_map(|group| group.outlets.values());
        let alerts = dispatcher.alerts.values().map(|alert| alert.sequence);
        dispatcher.sequence =
            deliveries.map(DeliveryState::last_sequence).chain(alerts).max().unwrap_or_default();
        dispatcher.recount_scopes();
        dispatcher.reconfigure(config, now);
        (dispatcher, unread)
    }

    fn load_record(&mut self, key: &str, bytes: &[u8]) -> Option<()> {
        if key == records::HEAD {
            self.head = decode_record(bytes)?;
        } else if let Some(fingerprint) = key.strip_prefix(records::ALERT) {
            let mut alert: Alert = decode_record(bytes)?;
            alert.restore();
            self.alerts.insert(fingerprint.parse().ok()?, alert);
        } else if let Some(slot) = key.strip_prefix(records::GROUP) {
            let mut group: Group = decode_record(bytes)?;
            // Version 0.2.0 stores each group under its base.
            if group.base.is_empty() {
                slot.clone_into(&mut group.base);
            }
            self.groups.insert(slot.to_owned(), group);
        } else if key.starts_with(records::INCIDENT) {
            // Recounted on load, because its alerts may not have been written.
            let incident = Incident { firing: 0, ..decode_record(bytes)? };
            self.incidents.insert(incident.id, incident);
        } else if key.starts_with(records::SILENCE) {
            // Only to report it: `read_silences` loads it.
            decode_record::<Silence>(bytes)?;
        }
        Some(())
    }

    /// Activates the dispatcher for a new leader. `secret` is used for acknowledgement links unless one is already
    /// stored.
    pub fn take_over(&mut self, term: u64, secret: String, now: Now) {
        (self.term, self.leader_since) = (term, now.time);
        self.extend_posted(now);
        if self.head.secret.is_empty() {
            // It is stored with the first group.
            self.head.secret = secret;
            self.dirty.head = true;
        }
    }

    /// Keeps posted alerts firing until their clients have had time to post again. Clients could not refresh them while
    /// writes were failing.
    fn extend_posted(&mut self, now: Now) {
        for alert in self.alerts.values_mut().filter(|alert| alert.origin == Self::POSTED) {
            let earliest = now.after(alert.lifetime.unwrap_or(REPOST_GRACE).min(REPOST_GRACE));
            alert.expires =
                alert.expires.map(|at| if at.time < earliest.time { earliest } else { at });
        }
    }

    /// Sets whether a node of version 0.2.0 may become leader. If so, outages are grouped like other alerts: that
    /// version looks for a group only under its base, and would page again for the outages in a batch.
    pub fn set_mixed_versions(&mut self, has_mixed_versions: bool) {
        self.has_mixed_versions = has_mixed_versions;
    }

    /// Sets the time that has certainly been reached. Unlike the wall clock, it is never ahead by mistake.
    pub fn confirm_time(&mut self, confirmed: WallTime) {
        self.confirmed = confirmed;
    }

    /// Advances time: resolves expired alerts, and decides which notifications are due.
    pub fn advance(&mut self, config: &DispatchConfig, now: Now) {
        if self
            .advanced
            .replace(now.time)
            .is_some_and(|last| now.time.since(last) > STALL_THRESHOLD)
        {
            self.extend_posted(now);
        }
        self.expire(now);
        self.confirm_improvements(now);
        self.assign_groups(config, now, false);
        self.update_muted(config, now);
        self.drop_duplicate_recoveries(config);
        self.drop_superseded_recoveries(config);
        self.doubt_recovered(config);
        self.update_follow_ups(config, now);
        self.update_groups(config, now);
        if now.time.since(self.last_cleanup) >= CLEANUP_INTERVAL {
            self.clean_up(now);
        }
    }

    fn clean_up(&mut self, now: Now) {
        self.last_cleanup = now.time;
        self.dirty.alerts.append(&mut self.dirty.texts);
        let timeout = if self.alerts.len() > MAX_ALERTS / 5 * 4 {
            RESOLVED_RETENTION
        } else {
            DELIVERY_TIMEOUT
        };
        let stale = self.alerts().filter(|(_, alert)| {
            alert.ended.is_some_and(|ended| now.time.since(ended.time) > timeout)
        });
        self.give_up(&stale.map(|(id, _)| id).collect(), now);
        let needed: BTreeSet<Fingerprint> = self.groups.values().flat_map(Group::known).collect();
        let retention =
            if self.alerts.len() > MAX_ALERTS / 2 { Millis(0) } else { RESOLVED_RETENTION };
        let is_over = |alert: &Alert| {
            alert.active.is_none()
                && alert.ended.is_none_or(|ended| now.time.since(ended.time) >= retention)
        };
        let over = self
            .alerts
            .iter()
            .filter(|(fingerprint, alert)| is_over(alert) && !needed.contains(fingerprint));
        for fingerprint in over.map(|(fingerprint, _)| *fingerprint).collect::<Vec<_>>() {
            self.delete_alert(fingerprint);
        }
        self.recount_scopes();
        let needed: BTreeSet<u64> = self.alerts.values().map(|alert| alert.incident).collect();
        for (id, mut incident) in self.incidents.extract_if(.., |id, _| !needed.contains(id)) {
            incident.ended.get_or_insert(now);
            self.by_cause.remove(&(incident.cause.clone(), id));
            self.dirty.incidents.insert(id);
            self.dirty.archived.push(incident);
        }
        let old = self.silences.extract_if(.., |_, known| {
            self.confirmed.since(known.silence.ends_at) > SILENCE_RETENTION
        });
        self.dirty.deleted.extend(old.map(|(id, _)| format!("{}{id}", records::SILENCE)));
    }

    /// Records the teams of the resources that changed incidents name. Call it before [`Self::take_changes`].
    pub fn record_mentions(&mut self, labels_of: &dyn Fn(&str) -> Option<model::Labels>) {
        for id in &self.dirty.incidents {
            if let Some(incident) = self.incidents.get_mut(id) {
                incident.record_mentions(labels_of);
            }
        }
    }

    /// Returns the changes since the last call.
    pub fn take_changes(&mut self) -> Changes {
        let Dirty { head: metadata, alerts, texts, groups, incidents, archived, deleted } =
            std::mem::take(&mut self.dirty);
        let is_idle = alerts.is_empty() && groups.is_empty() && incidents.is_empty();
        self.dirty = Dirty { texts, head: metadata && is_idle, ..Dirty::default() };
        let metadata = (metadata && !is_idle)
            .then(|| (records::HEAD.to_owned(), Some(encode_record(&self.head))));
        let incidents = incidents.iter().map(|id| {
            (format!("{}{id}", records::INCIDENT), self.incidents.get(id).map(encode_record))
        });
        let alerts = alerts
            .iter()
            .map(|id| (format!("{}{id}", records::ALERT), self.alerts.get(id).map(encode_record)));
        let groups = groups.iter().map(|slot| {
            (format!("{}{slot}", records::GROUP), self.groups.get(slot).map(encode_record))
        });
        let open = metadata.into_iter().chain(incidents).chain(alerts).chain(groups);
        // Referenced records are written before the records that refer to them, and deleted after them.
        let (mut retained, gone): (Vec<_>, Vec<_>) = open.partition(|(_, value)| value.is_some());
        retained.extend(gone.into_iter().rev().chain(deleted.into_iter().map(|key| (key, None))));
        let oldest = self
            .head
            .incidents
            .checked_sub(MAX_INCIDENTS)
            .filter(|_| archived.iter().any(|one| one.id.is_multiple_of(100)));
        Changes {
            archived: archived
                .iter()
                .map(|one| (records::archive_key(one.id), encode_record(one)))
                .collect(),
            live: retained,
            delete_before: oldest.map(records::archive_key),
        }
    }

    /// Returns all alerts, including recently resolved ones.
    pub fn alerts(&self) -> impl Iterator<Item = (Fingerprint, &Alert)> {
        self.alerts.iter().map(|(fingerprint, alert)| (*fingerprint, alert))
    }

    /// Returns the alerts of one origin.
    pub fn alerts_of(&self, origin: &str) -> impl Iterator<Item = &Alert> {
        self.entries_of(origin).map(|(_, alert)| alert)
    }

    /// Returns the alerts of one origin with their ids.
    pub fn entries_of(&self, origin: &str) -> impl Iterator<Item = (Fingerprint, &Alert)> {
        let ids = self.by_origin.get(origin).into_iter().flatten();
        ids.filter_map(|id| Some((*id, self.alerts.get(id)?)))
    }

    /// Returns an alert by id.
    #[must_use]
    pub fn alert(&self, fingerprint: Fingerprint) -> Option<&Alert> {
        self.alerts.get(&fingerprint)
    }

    /// Returns all groups.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.groups.values()
    }

    /// Returns the incidents that are not archived yet, by id.
    #[must_use]
    pub fn incidents(&self) -> &BTreeMap<u64, Incident> {
        &self.incidents
    }

    /// Returns the id of the latest incident.
    #[must_use]
    pub fn last_incident(&self) -> u64 {
        self.head.incidents
    }

    /// Returns the number of alerts dropped at the alert limit since the dispatcher was loaded.
    #[must_use]
    pub fn dropped_alerts(&self) -> u64 {
        self.dropped_alerts
    }

    /// Adds an entry to the timelines of these alerts' incidents.
    fn add_to_timelines(
        &mut self,
        alerts: impl IntoIterator<Item = Fingerprint>,
        now: Now,
        event: &TimelineEvent,
    ) -> BTreeSet<u64> {
        let ids: BTreeSet<u64> =
            alerts.into_iter().filter_map(|id| Some(self.alerts.get(&id)?.incident)).collect();
        for id in &ids {
            if let Some(incident) = self.incident_mut(*id) {
                incident.add_to_timeline(now.wall, event.clone());
            }
        }
        ids
    }

    fn incident_mut(&mut self, id: u64) -> Option<&mut Incident> {
        self.incidents.get_mut(&id).inspect(|_| {
            self.dirty.incidents.insert(id);
        })
    }
}

fn decode_record<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    serde_json::from_slice(bytes).ok()
}

fn encode_record(value: &impl Serialize) -> Arc<[u8]> {
    serde_json::to_vec(value).expect("records are always serializable").into()
}
