//! Finds the views that have lost contact with their machine in the same outage.
//!
//! Invariant: a view that loses contact long after its lead, after an acknowledgement of less than the machine's outage,
//! or while the machine keeps responding, has a problem of its own.

use alerts::{Alert, Dispatcher, resource_subject};
use model::{
    HealthStatus, Millis, Resource, Severity, ShardTime, WallTime,
    fault::OpenFault,
    machine::{LostContact, Role, has_responded_after, is_failing, is_outage_delayed, is_ping},
};

use super::{
    Decision, Pass,
    members::{Cause, Claim, Member, Precedence, Sighting, State},
};
use crate::health::{
    AGENT_WAIT, MINUTE, coincidences::acknowledgements, duration_of_checks, is_unchecked,
};

/// Time in which a machine that shuts down stops responding to all of its views.
const MAX_SPREAD: Millis = MINUTE.times(2);

/// A member that has, or has paged for, a fault that shows an outage.
struct Down<'m> {
    index: usize,
    member: &'m Member<'m>,
    sighting: &'m Sighting,
    contact: LostContact,
    precedence: Precedence,
}

/// The outages among the members of one group.
struct Outages<'m> {
    members: &'m [Member<'m>],
    dispatcher: &'m Dispatcher,
    leads: Vec<Down<'m>>,
    /// The time since which a ping has been failing.
    unreachable_since: Option<WallTime>,
}

pub(super) fn decide(members: &[Member<'_>], pass: &Pass<'_>, decisions: &mut [Decision]) {
    let mut all: Vec<_> =
        members.iter().enumerate().filter_map(|(index, one)| Down::of(index, one, pass)).collect();
    all.sort_by(|one, other| one.precedence.cmp(&other.precedence));
    let pings = all.iter().filter(|down| is_ping(down.member.role, &down.member.row));
    let unreachable_since = pings.map(|down| down.contact.noticed).min();
    let mut outages =
        Outages { members, dispatcher: pass.dispatcher, leads: Vec::new(), unreachable_since };
    for down in all {
        outages.add_down(down, decisions);
    }
    for (index, member) in members.iter().enumerate() {
        if let Some(contact) = LostContact::of_unknown(&member.row) {
            outages.add_unknown(index, allow_for_own_outage(contact, member, pass), decisions);
        } else if is_about_to_fail(member) && !decisions[index].has_lost_contact {
            // After a short outage, one view is back before another has reached its `failures`.
            for lead in outages.leads.iter().filter(|lead| lead.index != index) {
                lead.carry(member, None, &mut decisions[lead.index]);
            }
        }
    }
}

impl<'m> Down<'m> {
    fn of(index: usize, member: &'m Member<'m>, pass: &Pass<'_>) -> Option<Self> {
        let sighting = member.sightings.iter().find(|one| member.shows_outage(&one.fault))?;
        // An acknowledgement is for the outage, and a silence only for the views that it matches.
        let is_muted_alone = !is_acknowledged(member) && member.is_silenced(pass);
        let contact = LostContact::of_fault(&member.row, &sighting.fault);
        Some(Self {
            index,
            member,
            sighting,
            contact: allow_for_own_outage(contact, member, pass),
            precedence: member.precedence(sighting, is_muted_alone),
        })
    }

    /// Makes a lead report for another member, if its own fault no longer does. `severity` is that of the other's fault.
    fn carry(&self, other: &Member<'_>, severity: Option<Severity>, decision: &mut Decision) {
        let own = &self.sighting.fault;
        let id = other.row.id();
        let text = match self.sighting.state {
            State::Recovered => format!("it responds again, but {id} has not recovered yet"),
            State::Open if severity <= Some(own.severity) => return,
            State::Unmeasured if severity.is_none() => return,
            State::Open | State::Unmeasured => {
                format!("{}; {id} is {}", own.text, other.row.status())
            }
        };
        let severity = own.severity.max(severity.unwrap_or(own.severity));
        decision.carry(OpenFault { severity, text, is_measured: true, ..own.clone() });
    }
}

impl<'m> Outages<'m> {
    fn add_down(&mut self, down: Down<'m>, decisions: &mut [Decision]) {
        let member = down.member;
        let is_open = down.sighting.state == State::Open;
        decisions[down.index].has_lost_contact = is_open;
        let may_follow =
            is_open && member.cause != Cause::Outside && !down.precedence.keeps_alert();
        let lead = self
            .leads
            .iter()
            .find(|lead| may_follow && self.is_same_outage(lead, member, down.contact));
        if let Some(lead) = lead {
            decisions[down.index].lead = Some(lead.index);
            decisions[lead.index].is_lead = true;
            lead.carry(member, Some(down.sighting.fault.severity), &mut decisions[lead.index]);
        } else if member.can_lead(down.sighting) {
            if down.sighting.claim == Claim::None {
                decisions[down.index].wait = self.wait_for_ping(member, down.contact.noticed);
            }
            self.leads.push(down);
        }
    }

    fn add_unknown(&self, index: usize, contact: LostContact, decisions: &mut [Decision]) {
        let member = &self.members[index];
        decisions[index].has_lost_contact = true;
        let has_paged = self.alert_of(member).is_some_and(|alert| {
            alert.is_firing() && alert.excuse.is_none() && alert.reported_by().is_none()
        });
        let is_lead = self.leads.iter().any(|lead| lead.index == index);
        if has_paged || is_lead || member.cause == Cause::Outside {
            return;
        }
        let Some(lead) = self.leads.iter().find(|lead| self.is_same_outage(lead, member, contact))
        else {
            // A machine that shuts down stops its exporter long before its network.
            decisions[index].wait = self.wait_for_ping(member, contact.noticed.plus(MINUTE));
            decisions[index].delayed_by = self.delayed_ping(member);
            return;
        };
        decisions[index].lead = Some(lead.index);
        decisions[lead.index].is_lead = true;
        // The `host` check returns with its agent, and has the grace period of a dependent.
        if member.role != Role::Host {
            lead.carry(member, None, &mut decisions[lead.index]);
        }
    }

    fn is_same_outage(&self, lead: &Down<'_>, member: &Member<'_>, contact: LostContact) -> bool {
        if !member.may_follow(lead.member) || self.has_kept_responding(lead.contact, contact) {
            return false;
        }
        let lead_of = |one: &Member<'_>| self.alert_of(one).and_then(Alert::reported_by);
        // The second test is for views that had the same lead, which has been removed or paused.
        let stays = lead_of(member).is_some_and(|id| {
            id == lead.member.row.id().as_str() || lead_of(lead.member) == Some(id)
        });
        let is_open = lead.sighting.state == State::Open;
        if stays || is_open && has_never_responded(&member.row, contact) {
            return true;
        }
        let is_blind = is_unchecked(&member.row);
        let mut latest = lead.contact.noticed;
        if is_blind && is_open {
            // The end of a maintenance window restarts the time for which a view is UNKNOWN.
            latest = latest.max(lead.member.row.state.health_since);
        }
        contact.earliest <= latest.plus(MAX_SPREAD)
            && lead.contact.earliest <= contact.noticed.plus(MAX_SPREAD)
            && (is_blind || !self.was_acknowledged_before(lead.member, member, contact))
    }

    /// Returns true if the machine has responded from before two failures until well after both.
    fn has_kept_responding(&self, one: LostContact, other: LostContact) -> bool {
        let first = one.noticed.min(other.noticed);
        let last = one.noticed.max(other.noticed);
        // The response to any other check may come from a proxy.
        let mut witnesses = self.members.iter().filter(|member| member.role != Role::Other);
        witnesses.any(|witness| {
            witness.row.state.health_since <= first
                && has_responded_after(witness.role, &witness.row, last.plus(MINUTE))
        })
    }

    /// Returns true if a person has taken the lead's alert while both the member and all pings still got a response.
    fn was_acknowledged_before(
        &self,
        lead: &Member<'_>,
        member: &Member<'_>,
        contact: LostContact,
    ) -> bool {
        let Some(fired) = lead.alert.and_then(|(_, alert)| alert.fired) else { return false };
        let is_probed = member.row.spec.check.is_probed();
        let own = if is_probed { contact.noticed } else { contact.earliest };
        let lost = self.unreachable_since.map_or(own, |since| since.min(own));
        is_acknowledged(lead)
            && acknowledgements(&lead.row, self.dispatcher).any(|at| fired.wall <= at && at < lost)
    }

    /// Returns the time for which an alert waits for a ping to show whether the machine runs after `time`.
    fn wait_for_ping(&self, member: &Member<'_>, time: WallTime) -> Millis {
        if is_ping(member.role, &member.row) {
            return Millis(0);
        }
        let undecided = self.members.iter().filter(|ping| {
            let row = &ping.row;
            is_ping(ping.role, row)
                && row.spec.interval <= MINUTE
                && matches!(row.status(), HealthStatus::Healthy | HealthStatus::Warning)
                && !has_responded_after(ping.role, row, time)
        });
        let waits =
            undecided.map(|ping| duration_of_checks(&ping.row, ping.row.spec.policy.failures + 1));
        waits.max().unwrap_or_default().min(MINUTE)
    }

    /// Returns the position of a ping that will be the member's lead if the outage lasts.
    fn delayed_ping(&self, member: &Member<'_>) -> Option<usize> {
        self.members.iter().position(|ping| {
            member.cause == Cause::None
                && member.may_follow(ping)
                && is_ping(ping.role, &ping.row)
                && is_outage_delayed(ping.role, &ping.row)
        })
    }

    /// Returns the pending or firing alert for the present state of a member.
    fn alert_of(&self, member: &Member<'_>) -> Option<&'m Alert> {
        let subject = resource_subject(member.row.id().as_str(), !is_unchecked(&member.row));
        self.dispatcher.active_about(subject)
    }
}

/// A loss that the first results after an outage of the monitor show may be as old as that outage.
fn allow_for_own_outage(contact: LostContact, member: &Member<'_>, pass: &Pass<'_>) -> LostContact {
    let Some(outage) = &pass.resources.own_outage else { return contact };
    let wall_of = |time: ShardTime| pass.now.wall.minus(pass.now.time.since(time));
    let resumption = if member.role == Role::Agent { AGENT_WAIT } else { MINUTE };
    if contact.earliest > wall_of(outage.end).plus(resumption) {
        return contact;
    }
    LostContact { earliest: contact.earliest.min(wall_of(outage.start)), ..contact }
}

/// Returns true if the last check of a member got no response, and no adjustment keeps that from counting.
fn is_about_to_fail(member: &Member<'_>) -> bool {
    is_failing(member.role, &member.row) && member.row.state.health.last_failure().is_some()
}

fn is_acknowledged(member: &Member<'_>) -> bool {
    member.alert.is_some_and(|(_, alert)| alert.taken_by.is_some())
}

/// Returns true for a view that has been without contact since it was declared, as when it is added during an outage.
fn has_never_responded(row: &Resource, contact: LostContact) -> bool {
    if is_unchecked(row) {
        return row.is_never_observed();
    }
    let epoch = row.state.ledger.epoch();
    let declared = row.state.last_updated.minus(row.state.heard.since(epoch.start));
    epoch.number == 0 && contact.earliest <= declared
}
