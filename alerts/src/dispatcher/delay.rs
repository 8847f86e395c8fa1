//! One-line reasons why no one has been notified of an incident yet, and when that will change.

use std::collections::{BTreeMap, BTreeSet};

use model::{ShardTime, WallTime};

use super::{Dispatcher, Group, Muter};
use crate::{Alert, DispatchConfig, MuteReason, NamedReceiver, Reader, human_duration};

/// The reason why no one has been notified of an incident.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delay {
    /// The reason, for users.
    pub text: String,
    /// True if nothing is in the way: a notification is scheduled, or is being sent.
    pub is_pending: bool,
}

impl Delay {
    fn pending(text: String) -> Self {
        Self { text, is_pending: true }
    }

    /// Creates the delay of an incident whose notification is muted, fails, or has no receiver here.
    #[must_use]
    pub fn prevented(text: impl Into<String>) -> Self {
        Self { text: text.into(), is_pending: false }
    }
}

impl Dispatcher {
    /// Returns the reason for each of these incidents that has a firing alert.
    #[must_use]
    pub fn delays(
        &self,
        incidents: &BTreeSet<u64>,
        config: &DispatchConfig,
        reader: Reader<'_>,
        now: WallTime,
    ) -> BTreeMap<u64, Delay> {
        let muter = Muter::new(self, config, now);
        let wanted = self
            .alerts()
            .filter(|(_, alert)| alert.is_firing() && incidents.contains(&alert.incident));
        let decided: BTreeMap<_, _> =
            wanted.map(|(id, alert)| (id, (alert, muter.decide(Some(id), alert, None)))).collect();
        let mut groups: Vec<_> = self.groups().collect();
        // The group that notifies first explains the incident.
        groups.sort_by_key(|one| {
            (config.discards(&one.receiver), !one.muted_by.is_empty(), one.next)
        });
        let mut found = BTreeMap::new();
        for group in groups {
            let members = group.members.iter().filter_map(|id| decided.get(id));
            for (alert, _) in members.filter(|(_, mute)| !mute.withholds()) {
                found.entry(alert.incident).or_insert_with(|| {
                    match group.route.and_then(|route| muter.time_interval(route)) {
                        Some(reason) => Delay::prevented(muted(&muter, &reason, reader, now)),
                        None => of_group(group, alert, config, reader, now),
                    }
                });
            }
        }
        for (alert, mute) in decided.values() {
            found.entry(alert.incident).or_insert_with(|| {
                if mute.withholds() {
                    Delay::prevented(muter.describe(mute, reader))
                } else {
                    Delay::prevented(unrouted(config))
                }
            });
        }
        found
    }
}

fn of_group(
    group: &Group,
    alert: &Alert,
    config: &DispatchConfig,
    reader: Reader<'_>,
    now: WallTime,
) -> Delay {
    let on_call = NamedReceiver::of(config.escalation.receiver(&group.receiver, now), config);
    let receiver = reader.receiver(&on_call);
    let failure = group.outlets.values().find_map(|one| Some((one, one.error.as_ref()?)));
    let loss = group.outlets.values().find_map(|one| Some((one, one.follow_up.loss.as_ref()?)));
    if let Some((delivery, loss)) = loss {
        let to = NamedReceiver::new(&delivery.receiver, &delivery.scope);
        let reason = reader.delivery_error(&to, loss);
        Delay::prevented(format!("{} was not reached{reason}", reader.receiver(&to)))
    } else if let Some((delivery, error)) = failure {
        let retry = when(delivery.retry_at, alert, now);
        let failing = NamedReceiver::new(&delivery.receiver, &delivery.scope);
        let error = reader.delivery_error(&failing, error);
        let name = reader.receiver(&failing);
        Delay::prevented(format!("sending to {name} failed, retrying {retry}{error}"))
    } else if config.channels(&on_call.name).is_empty() {
        let is_person = config.is_unreachable_person(&on_call.name);
        let reason = if is_person { "who cannot be paged" } else { "which has no integrations" };
        Delay::prevented(format!("routed to {receiver}, {reason}"))
    } else if !group.has_waited {
        let next = when(group.next, alert, now);
        Delay::pending(format!("{receiver} will be notified {next} (group_wait)"))
    } else if group.outlets.values().any(|delivery| delivery.owed.is_some()) {
        Delay::pending(format!("{receiver} is being notified"))
    } else {
        // A flush that changes nothing is not stored, so only the leader knows the exact time.
        let interval = group.route.map(|index| config.routing.routes[index].group_interval);
        let interval = human_duration(interval.unwrap_or_default());
        Delay::pending(format!("{receiver} will be notified within {interval} (group_interval)"))
    }
}

pub(super) fn unrouted(config: &DispatchConfig) -> &'static str {
    if config.receivers.is_empty() { "there are no receivers" } else { "no receiver matches it" }
}

/// Describes a log time. Followers do not have the log's clock, so this measures from the time at which the alert fired.
pub(super) fn when(at: ShardTime, alert: &Alert, now: WallTime) -> String {
    let fired = alert.fired.filter(|fired| fired.time.0 > 0);
    let left = fired.map(|fired| fired.wall.plus(at.since(fired.time)).since(now));
    left.filter(|left| left.0 >= 1_000)
        .map_or_else(|| "shortly".to_owned(), |left| format!("in {}", human_duration(left)))
}

/// Describes the time intervals that mute a route, and for how long.
pub(super) fn muted(
    muter: &Muter<'_>,
    reason: &MuteReason,
    reader: Reader<'_>,
    now: WallTime,
) -> String {
    let left = muter.end_of(reason).map_or_else(
        || "more than a week".to_owned(),
        |end| format!("another {}", human_duration(end.since(now))),
    );
    format!("{} for {left}", reason.render(reader))
}
