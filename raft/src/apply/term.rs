//! Advances the shard's own time (SEMANTICS 1) and opens terms.

use model::{Millis, Miss, ShardTime, WallTime, health::PUSH_RULES};

use super::{Context, clock, uptime};
use crate::{
    command::{Command, Proposal},
    state::Head,
};

/// Upper bound of a stamp's elapsed time. A larger value from a faulty leader would saturate the group's time and stop
/// it.
const MAX_ELAPSED: Millis = Millis(WallTime::MAX.0.unsigned_abs());
/// Time that a job gets to retry its report after even the shortest failover.
const MIN_PUSH_GRACE: Millis = Millis::from_secs(60);
/// Short failovers renew that time for at most this long, so that a node in a crash loop still reports dead jobs.
const MAX_PUSH_GRACE_RENEWAL: Millis = Millis::from_secs(300);
/// A job may give up its report after this long. Well above the interval between the ticks of an idle group.
const MIN_OUTAGE: Millis = Millis::from_secs(30);

/// Advances time according to the entry's stamp. Time never moves backwards.
pub(super) fn advance(context: &mut Context<'_>, proposal: &Proposal) {
    let stamp = &proposal.stamp;
    let term = context.term;
    let head = &mut context.state.head;
    let (before, previous) = (head.time, head.stamp);
    let stamped = Millis(stamp.elapsed);
    let elapsed = if head.rules_version >= 2 { stamped.min(MAX_ELAPSED) } else { stamped };
    if stamp.first_of_term {
        head.time = head.time.plus(elapsed);
        head.term = term;
        head.term_began = head.time;
        let same = head.stamp.is_none_or(|previous| previous.node == stamp.node);
        head.gap = if same { Miss::Restart } else { Miss::Takeover };
        if head.rules_version >= PUSH_RULES {
            grant_push_grace(head, before, elapsed);
        }
    } else {
        head.time = head.time.max(head.term_began.plus(elapsed));
    }
    head.wall = head.wall.max(stamp.wall);
    head.stamp = Some(*stamp);
    let passed = head.time.since(before);
    clock::advance(context, passed, previous);
    if stamp.first_of_term {
        context.state.reset_stale_timers();
        uptime::on_term_start(context, elapsed);
    }
    // Before the timers fire, because the reports that would have reset them were rejected.
    if proposal.envelopes.iter().any(|envelope| matches!(envelope.command, Command::DiskWasFull)) {
        extend_outage(&mut context.state.head, before);
        context.state.reset_stale_timers();
    }
}

/// Treats the time since the previous entry, which was at `before`, like time without a leader.
fn extend_outage(head: &mut Head, before: ShardTime) {
    let ongoing = head.last_outage.filter(|(_, end)| before.since(*end) < MIN_OUTAGE);
    let from = ongoing.map_or(before, |(from, _)| from);
    head.last_outage = Some((from, head.time));
    head.push_grace_began = head.time;
    let until = head.time.plus(head.time.since(from).max(MIN_PUSH_GRACE));
    head.push_grace_until = head.push_grace_until.max(until);
}

/// Gives jobs time to retry. The previous term's last entry was at `before`, and `downtime` followed.
fn grant_push_grace(head: &mut Head, before: ShardTime, downtime: Millis) {
    let is_ongoing = before < head.push_grace_until;
    if downtime >= MIN_OUTAGE {
        let ongoing = head.last_outage.filter(|_| is_ongoing);
        head.last_outage = Some((ongoing.map_or(before, |(from, _)| from), head.time));
    }
    if !is_ongoing || downtime >= MIN_OUTAGE {
        head.push_grace_began = head.time;
    }
    if head.time.since(head.push_grace_began) < MAX_PUSH_GRACE_RENEWAL {
        // Jobs get as long as the shard was unavailable, so its own downtime makes none overdue.
        let until = head.time.plus(downtime.max(MIN_PUSH_GRACE));
        head.push_grace_until = head.push_grace_until.max(until);
    }
}
