//! The rules for a message that has arrived: it is true, it is not muted, and it says something new.

use super::{
    IMPROVEMENT_HOLD, Judge, LAG, MAX_BACKOFF, Rule, Violation,
    case::{Case, Fault},
    deadlines::PARENT_WAIT,
    inboxes::{OpenAlert, Place},
};
use crate::world::{Id, Inbox, Line, Message, Seconds, Severity, World};

/// An outage that began more than this before its cause became CRITICAL may be another problem.
const MAX_LEAD: Seconds = 300 - LAG;
/// The words that a reader takes for good news.
pub(super) const GOOD_NEWS: [&str; 3] = ["back up", "healthy", "recovered"];
/// The words with which a resolved alert says that it is only about a lesser fault.
const PARTIAL_ENDS: [&str; 2] = ["was still CRITICAL", "the WARNING of"];
/// The words with which it says that only lesser faults remain.
const END_OF_PAGE: &str = "still has a WARNING";
/// The words with which it says that its resource is gone.
const REMOVAL: &str = "was removed from monitoring";

impl Judge {
    pub(crate) fn read(&mut self, message: &Message, world: &World) -> Result<(), Violation> {
        if message.is_from_survivor {
            return self.read_from_survivor(message, world);
        }
        self.check_novelty(message, world)?;
        for line in &message.lines {
            let place = Place::of(line, message);
            if line.is_firing {
                self.check_firing(line, world.now)?;
                self.check_cause(&place, world)?;
                self.check_page_after_change(&place)?;
                self.inboxes.fire(line, message, world);
            } else {
                self.check_good_news(line, &place, world.now)?;
                if PARTIAL_ENDS.iter().any(|words| line.summary.contains(words)) {
                    self.close_lesser(&place)?;
                    self.inboxes.close_twins(&place, message, Severity::Warning);
                } else if self.ends_removed_warning(line, &place) {
                    self.inboxes.close(&place);
                    self.inboxes.close_twins(&place, message, Severity::Warning);
                } else if line.summary.contains(END_OF_PAGE) {
                    self.close_page(&place, world.now)?;
                } else {
                    self.close(&place, world.now)?;
                    self.inboxes.close_twins(&place, message, Severity::Critical);
                }
            }
        }
        let has_firing = message.lines.iter().any(|line| line.is_firing);
        if !message.is_open || message.inbox.deduplicates() && !has_firing {
            for place in self.inboxes.under(message) {
                self.close(&place, world.now)?;
            }
        }
        Ok(())
    }

    fn check_firing(&mut self, line: &Line, now: Seconds) -> Result<(), Violation> {
        let id = line.about;
        let case = &self.cases[&id];
        self.counts.require(Rule::OnePage, !case.is_muted(now), || format!("{id:?} is muted"))?;
        let is_true = match line.severity {
            Some(severity) => case.has_been(severity, now),
            None => case.last_blind_at.is_some_and(|at| now <= at + LAG),
        };
        self.counts.require(Rule::NoFalsePage, is_true, || format!("{id:?} is better than that"))
    }

    fn check_good_news(
        &mut self,
        line: &Line,
        place: &Place,
        now: Seconds,
    ) -> Result<(), Violation> {
        if !place.is_outage || !GOOD_NEWS.iter().any(|words| line.summary.contains(words)) {
            return Ok(());
        }
        let opened_at = self.inboxes.get(place).map_or(0, |alert| alert.opened_at);
        let recovered_at = self.cases[&place.about].recovered_at;
        // A pager that takes over the routes while an improvement is held gets a key after the recovery.
        let hold = if line.summary.contains(END_OF_PAGE) { IMPROVEMENT_HOLD } else { 0 };
        let was_measured = recovered_at.is_some_and(|at| at + hold + LAG >= opened_at);
        self.counts.require(Rule::Evidence, was_measured, || {
            format!("no check has seen {:?} recover by {now} s", place.about)
        })
    }

    /// Returns true for the late end of a warning whose resource was removed, and has come back as CRITICAL.
    fn ends_removed_warning(&self, line: &Line, place: &Place) -> bool {
        let case = &self.cases[&place.about];
        let was_open = |alert: &OpenAlert| {
            alert.severity == Some(Severity::Warning) && Some(alert.opened_at) <= case.removed_at
        };
        line.summary.contains(REMOVAL)
            && case.severity() == Some(Severity::Critical)
            && self.inboxes.get(place).is_some_and(was_open)
    }

    fn close(&mut self, place: &Place, now: Seconds) -> Result<(), Violation> {
        self.inboxes.close(place);
        let case = &self.cases[&place.about];
        let since = if place.is_outage { case.faulty_since() } else { case.blind_since };
        let goes_on = since.is_some_and(|since| now > since + LAG);
        self.counts.require(Rule::Evidence, !goes_on, || {
            format!("{:?} is closed at {:?}, but is not over", place.about, place.inbox)
        })
    }

    fn close_lesser(&mut self, place: &Place) -> Result<(), Violation> {
        let Some(alert) = self.inboxes.get(place) else { return Ok(()) };
        let opened_at = alert.opened_at;
        if alert.severity == Some(Severity::Warning) {
            self.inboxes.close(place);
        }
        let ended_at = self.cases[&place.about].fault_ended_at;
        let has_ended = ended_at.is_some_and(|at| at + LAG >= opened_at);
        self.counts.require(Rule::Evidence, has_ended, || {
            format!("no fault of {:?} has ended", place.about)
        })
    }

    fn close_page(&mut self, place: &Place, now: Seconds) -> Result<(), Violation> {
        self.inboxes.close(place);
        let case = &self.cases[&place.about];
        let goes_on = case.severity() == Some(Severity::Critical) && now > case.changed_at + LAG;
        self.counts.require(Rule::Evidence, case.fault_ended_at.is_some() && !goes_on, || {
            format!("the page for {:?} is closed, but its fault is not over", place.about)
        })
    }

    /// Rejects a message that only repeats what its receiver knows.
    fn check_novelty(&mut self, message: &Message, world: &World) -> Result<(), Violation> {
        let is_ignored = message.inbox.deduplicates() && !self.inboxes.under(message).is_empty();
        if is_ignored || message.lines.iter().any(|line| !line.is_firing) {
            return Ok(());
        }
        let is_due = message.lines.iter().any(|line| self.is_due(&Place::of(line, message), world));
        self.counts.require(Rule::OnePage, is_due, || {
            format!("the last message to {:?} has nothing new", message.inbox)
        })
    }

    fn is_due(&self, place: &Place, world: &World) -> bool {
        let case = &self.cases[&place.about];
        let news_at = self.news_at(place, case);
        let acknowledged_at = case.target.acknowledged_at.filter(|at| *at >= news_at + LAG);
        let acknowledged_at = acknowledged_at.filter(|_| place.is_outage);
        let loss = place.inbox.team().and_then(|team| world.losses.get(&team));
        let failing_until = loss.map(|(_, until)| until + MAX_BACKOFF);
        // Each key of the pager escalates on its own, unless it was acknowledged before the first attempt.
        if let Inbox::Manager(_) = place.inbox
            && self.inboxes.get(place).is_none()
        {
            return acknowledged_at.is_none() || acknowledged_at <= failing_until;
        }
        let is_repeat =
            |alert: &OpenAlert| alert.received_on < world.days && acknowledged_at.is_none();
        let last = self.inboxes.like(place).map(|alert| alert.received_at).max();
        last.is_none_or(|at| at < news_at + LAG || Some(at) < failing_until)
            || self.inboxes.like(place).any(|alert| is_repeat(alert) || !alert.is_confirmed)
    }

    /// Returns the time of the last change that may notify this receiver again.
    fn news_at(&self, place: &Place, case: &Case) -> Seconds {
        let news_at = case.news_at.max(self.surroundings_changed_at(place.about));
        if !place.is_outage {
            return news_at.max(case.changed_at);
        }
        let of_warnings = self.routes.inbox(case.target.owner, Severity::Warning);
        let gets_warnings = match place.inbox {
            Inbox::Manager(_) => of_warnings.is_some_and(Inbox::deduplicates),
            inbox => of_warnings == Some(inbox),
        };
        if !gets_warnings {
            return news_at;
        }
        // After a wait for the parent, the message for a lesser fault follows one that lists it.
        let is_lesser = |fault: &Fault| Some(fault.severity) < case.severity();
        let may_have_waited = case.target.parent.is_some() && case.faults.values().any(is_lesser);
        news_at.max(case.minor_news_at) + if may_have_waited { PARENT_WAIT } else { 0 }
    }

    /// Rejects a first page for a resource whose cause this receiver already knows.
    fn check_cause(&mut self, place: &Place, world: &World) -> Result<(), Violation> {
        let now = world.now;
        let id = place.about;
        let Some(since) = self.cases[&id].failing_since else { return Ok(()) };
        let is_first = place.is_outage && self.inboxes.like(place).next().is_none();
        let is_plain = self.surroundings_changed_at(id).max(self.cases[&id].changed_at) <= since
            && self.causes(id, now).all(|cause| self.is_plainly_seen(cause, now))
            && self.causes(id, now).skip(1).all(|cause| self.is_plain_cause(cause, since, world));
        let root = self.root_cause(id, now);
        if root == id || !is_first || !is_plain || matches!(place.inbox, Inbox::Manager(_)) {
            return Ok(());
        }
        let root_since = self.cases[&root].failing_since;
        let critical =
            self.cases[&root].faults.values().filter(|it| it.severity == Severity::Critical);
        let critical_since = critical.map(|fault| fault.reached_at).min();
        let represents = |other: Id| {
            let case = &self.cases[&other];
            // An alert that has moved to another team stays open here, but no longer repeats or escalates.
            self.routes.inbox(case.target.owner, Severity::Critical) == Some(place.inbox)
                && self.root_cause(other, now) == root
                && case.severity() == Some(Severity::Critical)
                && case.failing_since >= root_since
                && case.failing_since.map(|since| since + MAX_LEAD) >= critical_since
                && self.causes(other, now).all(|cause| self.is_plainly_seen(cause, now))
        };
        let known = self.inboxes.all().find(|(other, alert)| {
            other.inbox == place.inbox
                && alert.severity == Some(Severity::Critical)
                && represents(other.about)
        });
        let known = known.map(|(other, _)| other.about);
        self.counts.require(Rule::OnePage, known.is_none(), || {
            format!("{id:?} pages for the outage of {root:?}, which is known from {known:?}")
        })
    }

    /// A resource that still responds explains only what fails together with it, before anyone has acknowledged it.
    fn is_plain_cause(&self, id: Id, effect_since: Seconds, world: &World) -> bool {
        let case = &self.cases[&id];
        // A day may have been skipped before the checks had confirmed both.
        let is_same_day = world.day_skipped_at.is_none_or(|at| at + LAG < effect_since);
        let is_together = |since: Seconds| is_same_day && since.abs_diff(effect_since) <= LAG;
        !case.still_responds(world.now)
            || case.failing_since.is_some_and(is_together) && case.target.acknowledged_at.is_none()
    }

    fn is_plainly_seen(&self, id: Id, now: Seconds) -> bool {
        let case = &self.cases[&id];
        case.target.is_watched() && !case.is_muted(now) && !case.target.is_intermittent()
    }
}
