//! **P**: a slot accepts one result, every slot ends, and every counted result has a probe at the target (SEMANTICS 6,
//! 7, 22). If all leadership transfers are graceful, every slot has a result (SEMANTICS 23).

use harness::oracle::Ledger;

use crate::history::{History, TargetLog};

/// Reasons with which a slot ends before its probe is sent.
const NEVER_SENT: [&str; 2] = ["restart", "takeover"];
/// Time in ms after a process exits in which a probe that it sent may still reach the target.
pub(crate) const IN_FLIGHT_MS: u64 = 500;
/// Time in ms for which a partitioned or paused leader may keep probing before it learns that it is deposed.
pub(crate) const STALE_LEADER_MS: u64 = 2_000;

/// Window, in slots, over which probes are counted.
const SLOTS: usize = 3;

pub(super) fn violations(history: &History) -> Vec<String> {
    let mut problems = history.state.ledger_errors.clone();
    for target in &history.targets {
        match history.state.ledgers.get(&target.id) {
            Some(ledger) => problems.extend(counts(history, target, ledger)),
            None => problems.push(format!("{}: no ledger", target.id)),
        }
    }
    problems
}

fn counts(history: &History, target: &TargetLog, ledger: &Ledger) -> Vec<String> {
    let mut problems = Vec::new();
    let id = &target.id;
    let recorded = ledger.ok + ledger.failed + ledger.missed_total();
    if ledger.expected != recorded {
        problems.push(format!("{id}: {} slots expected, {recorded} recorded", ledger.expected));
    }
    if history.bounds.planned && ledger.missed_total() > 0 {
        problems.push(format!(
            "{id}: slots were missed although no fault was injected: {:?}",
            ledger.missed
        ));
    }
    let (up, down) = (count(target, |_, up| up), count(target, |_, up| !up));
    for (what, counted, seen) in [("passed", ledger.ok, up), ("failed", ledger.failed, down)] {
        if counted > seen {
            problems.push(format!(
                "{id}: {counted} {what} results, but the target sent only {seen} such responses"
            ));
        }
    }
    if !history.bounds.clock_moves {
        problems.extend(unaccounted(history, target, ledger));
        problems.extend(duplicate_poller(history, target));
    }
    problems
}

/// Detects two concurrent pollers: twice as many probes as slots, evenly spread, long after a deposed leader should
/// have stopped. Confirmation from other nodes sends up to four probes in a slot on purpose.
fn duplicate_poller(history: &History, target: &TargetLog) -> Option<String> {
    let interval = history.bounds.interval;
    let mut moments: Vec<u64> = target.probes.iter().map(|(at, _)| *at).collect();
    moments.sort_unstable();
    let explained = |first: u64, last: u64| {
        let near = |from: u64, until: u64| from <= last && until + interval >= first;
        let mut leader_changes = history.exit_times().chain(history.turns.iter().copied());
        leader_changes.any(|turn| near(turn, turn + STALE_LEADER_MS))
            || history.lags.iter().any(|lag| near(lag.from, lag.until))
            || history.uplink_failures.iter().any(|failure| near(failure.start, failure.end))
    };
    let crowded = moments.windows(2 * SLOTS).find(|some| {
        let (first, last) = (some[0], some[some.len() - 1]);
        2 * (last - first) <= (2 * SLOTS as u64 - 1) * interval && !explained(first, last)
    })?;
    let (id, count, first) = (&target.id, crowded.len(), crowded[0]);
    Some(format!("{id}: {count} probes within {SLOTS} slots, starting at {first} ms"))
}

/// Detects probes that reached the target but belong to no slot.
fn unaccounted(history: &History, target: &TargetLog, ledger: &Ledger) -> Option<String> {
    let never: u64 = NEVER_SENT.iter().map(|reason| ledger.missed_for(reason)).sum();
    // A node runs the current slot late when it starts. If the result cannot be stored, the slot ends as `restart`.
    let never = never.saturating_sub(history.full_disk_starts);
    let settled = count(target, |at, _| at <= history.state.settled);
    let in_flight = count(target, |at, _| was_in_flight(history, at));
    let explained = ledger.ok + ledger.failed + (ledger.missed_total() - never) + in_flight;
    (settled > explained).then(|| {
        format!(
            "{}: {settled} probes arrived, but slots and process exits explain only {explained}",
            target.id
        )
    })
}

fn was_in_flight(history: &History, at: u64) -> bool {
    let interval = history.bounds.interval;
    let near = |moment: u64, after: u64| at + interval >= moment && at <= moment + after;
    history.exit_times().any(|stop| near(stop, IN_FLIGHT_MS))
        || history.turns.iter().any(|turn| near(*turn, STALE_LEADER_MS))
}

fn count(target: &TargetLog, which: impl Fn(u64, bool) -> bool) -> u64 {
    target.probes.iter().filter(|(at, up)| which(*at, *up)).count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    #[test]
    fn missing_or_double_counted_slot_is_detected() {
        assert_eq!(violations(&valid_history()), Vec::<String>::new());
        for ok in [1, 3] {
            let mut history = valid_history();
            history.state.ledgers.get_mut("http:0").unwrap().ok = ok;
            assert!(!violations(&history).is_empty(), "{ok}");
        }
    }

    #[test]
    fn missed_slot_without_a_fault_is_detected() {
        let mut history = valid_history();
        let ledger = history.state.ledgers.get_mut("http:0").unwrap();
        (ledger.ok, ledger.missed) = (ledger.ok - 1, [("overload".to_owned(), 1)].into());
        assert_eq!(violations(&history), Vec::<String>::new());
        history.bounds.planned = true;
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn result_without_a_probe_is_detected() {
        let mut history = valid_history();
        let ledger = history.state.ledgers.get_mut("http:1").unwrap();
        (ledger.ok, ledger.failed) = (2, 1);
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn probe_without_a_slot_is_detected_unless_the_process_exited() {
        let mut history = valid_history();
        history.targets[0].probes.insert(1, (1_500, true));
        assert_eq!(violations(&history).len(), 1);
        history.ends[0].at = 1_800;
        assert!(violations(&history).is_empty());
        history.ends[0].at = 9_000;
        history.turns = vec![6_000];
        assert_eq!(violations(&history).len(), 1);
        history.turns = vec![1_200];
        assert!(violations(&history).is_empty());
    }

    #[test]
    fn start_on_a_full_disk_explains_one_probe_of_a_missed_slot() {
        let mut history = valid_history();
        history.targets[0].probes.insert(1, (1_500, true));
        history.full_disk_starts = 1;
        assert_eq!(violations(&history).len(), 1, "no slot was missed");
        let ledger = history.state.ledgers.get_mut("http:0").unwrap();
        ledger.expected += 2;
        ledger.missed.insert("restart".to_owned(), 2);
        assert_eq!(violations(&history), Vec::<String>::new());
        history.targets[0].probes.insert(2, (1_600, true));
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn two_pollers_are_detected_unless_one_was_just_deposed() {
        let mut history = valid_history();
        let each = |pause: u64| (0..12).map(|n| (20_000 + n * pause, true)).collect::<Vec<_>>();
        history.targets[0].probes = each(1_000);
        assert_eq!(duplicate_poller(&history, &history.targets[0]), None);
        history.targets[0].probes = each(500);
        assert!(duplicate_poller(&history, &history.targets[0]).is_some());
        history.turns = vec![18_500];
        assert!(duplicate_poller(&history, &history.targets[0]).is_some());
        history.turns = vec![22_000];
        assert_eq!(duplicate_poller(&history, &history.targets[0]), None);
    }

    #[test]
    fn confirmation_explains_extra_probes_only_while_an_uplink_is_down() {
        let mut history = valid_history();
        let moments = [20_000, 20_010, 20_020, 20_030, 21_000, 22_000];
        history.targets[0].probes = moments.map(|at| (at, true)).into();
        history.uplink_failures = vec![5_000..15_000];
        assert!(duplicate_poller(&history, &history.targets[0]).is_some());
        history.uplink_failures = vec![5_000..25_000];
        assert_eq!(duplicate_poller(&history, &history.targets[0]), None);
    }

    #[test]
    fn target_without_a_ledger_is_detected() {
        let mut history = valid_history();
        history.state.ledgers.clear();
        assert_eq!(violations(&history).len(), 2);
    }
}
