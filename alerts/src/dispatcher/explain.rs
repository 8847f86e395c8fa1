//! Explains why an alert was or was not notified.

use std::{collections::BTreeSet, iter::once};

use model::{Millis, WallTime};

use super::{Dispatcher, Group, Muter, delay};
use crate::{
    Alert, DispatchConfig, Fingerprint, Labels, Mute, MuteReason, MuteSummary, NAME, NamedReceiver,
    Reader, TEAM_PREFIX, format_labels,
};

/// Maximum number of alerts explained per request.
const MAX_EXPLAINED: usize = 20;

/// Explanation of an alert's notification status.
#[derive(Debug, Clone)]
pub struct Explanation {
    /// Id of the alert.
    pub fingerprint: Fingerprint,
    /// Labels of the alert.
    pub labels: Labels,
    /// See [`Alert::state`].
    pub state: &'static str,
    /// Human-readable reasons.
    pub reasons: Vec<String>,
    /// Set if a pending or firing alert is muted on all its routes.
    pub muted: Option<MuteSummary>,
}

/// An alert that is being explained.
#[derive(Clone, Copy)]
struct Explained<'a> {
    id: Fingerprint,
    alert: &'a Alert,
    /// See [`Mute::withholds`].
    is_withheld: bool,
}

impl Dispatcher {
    /// Explains the alerts that have `id` as their fingerprint, name, resource or incident.
    #[must_use]
    pub fn explain(&self, id: &str, config: &DispatchConfig, now: WallTime) -> Vec<Explanation> {
        self.explain_within(Reader::UNRESTRICTED, id, config, now)
    }

    /// Like [`Self::explain`], without the resources, alerts, silences and receivers outside the reader's scope.
    #[must_use]
    pub fn explain_within(
        &self,
        reader: Reader<'_>,
        id: &str,
        config: &DispatchConfig,
        now: WallTime,
    ) -> Vec<Explanation> {
        let scope = reader.scope;
        let muter = Muter::new(self, config, now);
        let is_visible = |receiver: &str| scope.contains(config.scope_of(receiver));
        let is_meant = |(fingerprint, alert): &(Fingerprint, &Alert)| {
            [alert.label(NAME), alert.label("resource_id"), &fingerprint.to_string()].contains(&id)
                || id.parse() == Ok(alert.incident) && alert.incident > 0
        };
        let one = |(fingerprint, alert): (Fingerprint, &Alert)| {
            let mute = muter.decide(Some(fingerprint), alert, None);
            let mut reasons = alert_reasons(&muter, alert, &mute, reader, now);
            let explained = Explained { id: fingerprint, alert, is_withheld: mute.withholds() };
            let is_in = |group: &&Group| group.alerts().contains(&fingerprint);
            let (visible, hidden): (Vec<_>, Vec<_>) =
                self.groups().filter(is_in).partition(|group| is_visible(&group.receiver));
            for group in visible {
                reasons.extend(group_reasons(group, explained, &muter, config, reader, now));
            }
            if !hidden.is_empty() {
                reasons.push("it is routed to a receiver outside your scope".to_owned());
            }
            reasons.extend(default_receiver_reason(alert, config));
            if config.routing.matching(&alert.routing_labels()).next().is_none() {
                reasons.push(format!(
                    "not notified: {}; add one with `bellwether receiver create NAME URL`",
                    delay::unrouted(config)
                ));
            } else if alert.state() == "pending" {
                reasons.extend(
                    config
                        .routes_of(alert)
                        .filter(|route| is_visible(&route.receiver))
                        .map(|route| format!("it would go to {}", route.receiver)),
                );
            }
            let muted =
                alert.active.and_then(|_| muter.summarize(Some(fingerprint), alert, reader));
            let labels = alert.labels.clone();
            Explanation { fingerprint, labels, state: alert.state(), reasons, muted }
        };
        let in_scope = self.alerts().filter(|(_, alert)| alert.is_within(scope));
        in_scope.filter(is_meant).take(MAX_EXPLAINED).map(one).collect()
    }
}

impl Muter<'_> {
    /// Like [`Self::describe`], with the name and the end of a maintenance window.
    #[must_use]
    pub fn explain(&self, mute: &Mute, reader: Reader<'_>) -> String {
        let text = self.describe(mute, reader);
        let details = mute.reasons().iter().find_map(|reason| match reason {
            MuteReason::Downtime(downtime) => downtime.details(reader),
            _ => None,
        });
        match details {
            Some(details) => format!("{text}; {details}"),
            None => text,
        }
    }
}

/// The default receiver has no scope, so every reader may know its name.
fn default_receiver_reason(alert: &Alert, config: &DispatchConfig) -> Option<String> {
    let labels = alert.routing_labels();
    if let Some(receiver) = config.routing.falls_back(&labels) {
        return Some(format!(
            "no other receiver accepts it, so it falls back to the default receiver {receiver}"
        ));
    }
    (config.routing.loses(&labels) && !config.receivers.is_empty())
        .then(|| "it has no fallback, because `alerts.default_receiver` is not set".to_owned())
}

fn alert_reasons(
    muter: &Muter<'_>,
    alert: &Alert,
    mute: &Mute,
    reader: Reader<'_>,
    now: WallTime,
) -> Vec<String> {
    let mut lines = Vec::new();
    match alert.active {
        None => lines.extend(alert.times().1.map(|at| format!("it ended at {}", at.readable()))),
        // A suppressed alert does not start to fire.
        Some(since) if !alert.is_firing() && alert.excuse.is_none() => lines.push(format!(
            "it has been pending for {}, and fires after {}{}",
            Millis(now.since(since.wall).0 / 1_000 * 1_000),
            alert.hold,
            if alert.waits_for_dependencies {
                ", or sooner if its dependencies pass a check"
            } else {
                ""
            }
        )),
        Some(_) => {}
    }
    if alert.active.is_some() && mute.withholds() {
        lines.push(format!("not notified: {}", muter.explain(mute, reader)));
    }
    if !alert.routed_as.is_empty() {
        let labels = format_labels(&alert.routed_as);
        lines
            .push(format!("it is the owner's copy, which is routed like an outage, with {labels}"));
    }
    for recipient in alert.covered.iter().flatten().filter(|_| reader.sees_all()) {
        lines.push(if alert.is_copy() {
            format!(
                "this copy is not sent to {recipient}: another alert decides whether it is notified"
            )
        } else {
            format!("not sent to {recipient}, which gets another alert for the same root cause")
        });
    }
    for reason in mute.reasons() {
        if let MuteReason::Acknowledged { by, .. } = reason {
            lines
                .push(format!("{by} has acknowledged it, so it is neither repeated nor escalated"));
        }
    }
    if alert.improved.is_some() && alert.is_firing() {
        let text =
            "it has improved, which is not notified; it stays on its routes for five minutes";
        lines.push(text.to_owned());
    }
    lines
}

/// Names the target of a route. That of a team's route is no receiver that users could look up.
fn describe_target(receiver: &str) -> String {
    let Some(team) = receiver.strip_prefix(TEAM_PREFIX) else {
        return format!("the receiver {receiver}");
    };
    match team.split_once(':') {
        Some((team, alerts)) => format!("the escalation for {alerts} of the team {team}"),
        None => format!("the escalation of the team {team}"),
    }
}

/// Returns the users in a group's steps who cannot be paged, and true if a step has any other target.
fn unreachable_people<'a>(
    group: &'a Group,
    config: &'a DispatchConfig,
    now: WallTime,
) -> (BTreeSet<&'a str>, bool) {
    let steps = config.escalation.escalations.get(&group.receiver).into_iter().flatten();
    let targets = once(&group.receiver).chain(steps.map(|step| &step.notify));
    let receivers = targets.map(|target| config.escalation.receiver(target, now));
    let (unreachable, others): (BTreeSet<&str>, BTreeSet<&str>) =
        receivers.partition(|receiver| config.is_unreachable_person(receiver));
    (unreachable, !others.is_empty())
}

fn group_reasons(
    group: &Group,
    Explained { id: fingerprint, alert, is_withheld }: Explained<'_>,
    muter: &Muter<'_>,
    config: &DispatchConfig,
    reader: Reader<'_>,
    now: WallTime,
) -> Vec<String> {
    if alert.is_firing() && !group.members.contains(&fingerprint) {
        return vec![format!(
            "it is no longer routed to {}, which only gets the resolved notification",
            group.receiver
        )];
    }
    let route = group.route.map(|index| &config.routing.routes[index]);
    let path = route.map_or("(since removed)", |route| &route.path);
    let mut lines = vec![if reader.sees_all() {
        format!(
            "the route {path} sends it to {} (group labels: {}, alerts in the group: {})",
            describe_target(&group.receiver),
            format_labels(&group.labels),
            group.members.len().max(1)
        )
    } else {
        // The route's matchers and the size of the group can describe other teams.
        format!("a route sends it to {}", describe_target(&group.receiver))
    }];
    let interval = group.route.and_then(|route| muter.time_interval(route));
    let is_withheld = is_withheld || interval.is_some();
    let (unreachable, has_others) = unreachable_people(group, config, now);
    // Only deliveries record a group's alerts, so a group that could page no one looks new to a reader.
    let is_waiting =
        !group.has_waited && !is_withheld && has_others && !config.discards(&group.receiver);
    if let Some(reason) = &interval {
        lines.push(format!("that route is {}", delay::muted(muter, reason, reader, now)));
    } else if let Some(route) = route.filter(|_| is_waiting) {
        lines.push(format!(
            "the group is new, and waits {} for more alerts (group_wait); it is sent {}",
            route.group_wait,
            delay::when(group.next, alert, now)
        ));
    } else if unreachable.is_empty() && config.discards(&group.receiver) {
        lines.push(format!("the receiver {} has no integrations", group.receiver));
    }
    let visible = unreachable.iter().filter(|one| reader.scope.contains(config.scope_of(one)));
    lines.extend(visible.filter_map(|person| config.reach(person, reader.scope).err()));
    let default = config.routing.default_receiver().filter(|name| *name != group.receiver);
    let on_call = default.map(|name| config.escalation.receiver(name, now));
    let is_notified = |name: &&str| {
        group.outlets.values().any(|delivery| delivery.is_current && delivery.receiver == *name)
    };
    if let Some(name) = on_call.filter(is_notified)
        && group.outlets.values().any(|one| one.error.is_some() || one.follow_up.loss.is_some())
    {
        lines.push(format!("its delivery fails, so it falls back to the default receiver {name}"));
    }
    for (name, delivery) in &group.outlets {
        let integration = NamedReceiver::new(name, &delivery.scope);
        let name = reader.receiver(&integration);
        let interval =
            route.map(|route| format!(", every {}", route.group_interval)).unwrap_or_default();
        if let Some(loss) = &delivery.follow_up.loss {
            lines.push(format!(
                "{name} was not reached{}",
                reader.delivery_error(&integration, loss)
            ));
            continue;
        }
        lines.extend(match (&delivery.error, delivery.told_at) {
            (Some(error), _) if delivery.owed.is_some() => Some(format!(
                "{name} is being retried (failed attempts: {}){}",
                delivery.failures,
                reader.delivery_error(&integration, error)
            )),
            (_, Some(at)) if delivery.told.contains(&fingerprint) && alert.is_firing() => {
                Some(format!("{name} was notified at {}", at.wall.readable()))
            }
            _ if is_withheld && alert.is_firing() => None,
            _ if delivery.owed.is_some() => Some(format!("{name} is being notified")),
            _ if delivery.is_current => Some(format!(
                "{name} will be notified when the group is next sent{interval} (group_interval)"
            )),
            _ => None,
        });
    }
    if group.paged.is_some() && !is_withheld {
        lines.extend(next_step(group, config, reader, now));
    }
    lines
}

/// Describes a group's next escalation step, unless its user cannot be paged.
fn next_step(
    group: &Group,
    config: &DispatchConfig,
    reader: Reader<'_>,
    now: WallTime,
) -> Option<String> {
    let step = config.escalation.escalations.get(&group.receiver)?.get(group.steps)?;
    let receiver = config.escalation.receiver(&step.notify, now);
    if config.is_unreachable_person(receiver) {
        return None;
    }
    let receiver = NamedReceiver::of(receiver, config);
    let name = reader.receiver(&receiver);
    Some(format!("{name} will be notified unless it is acknowledged within {}", step.after))
}
