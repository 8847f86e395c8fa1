//! **M**: memory is bounded, and a node never exits unexpectedly or fails to restart.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{History, MemoryPressure, MemorySample, ProcessExit, Steady};

/// Maximum time without a successful write while reads are being shed, in ms. Longer than a client waits for a
/// just-deposed leader before it tries another node.
const MAX_WRITE_STALL_MS: u64 = 3_000;

pub(super) fn violations(history: &History) -> Vec<String> {
    let ends = history.ends.iter().filter(|process_exit| !process_exit.expected);
    let reported = |process_exit: &ProcessExit| {
        format!(
            "{} exited unexpectedly at {} ms: {}",
            process_exit.node, process_exit.at, process_exit.how
        )
    };
    let mut problems: Vec<String> = ends.map(reported).collect();
    let peak = history.memory.iter().max_by_key(|memory_sample| memory_sample.1);
    if let Some(MemorySample(at, bytes, node)) = peak.filter(|peak| peak.1 > history.bounds.memory)
    {
        problems.push(format!(
            "{} MiB resident in {node} at {at} ms, the bound is {} MiB",
            bytes >> 20,
            history.bounds.memory >> 20
        ));
    }
    problems.extend(write_stalls(history));
    problems.extend(elections(history));
    problems.extend(history.steady.iter().flat_map(spurious_elections));
    problems
}

/// Finds elections in a period in which all nodes were up.
fn spurious_elections(steady: &Steady) -> Vec<String> {
    let Steady { from, until, before, after } = steady;
    let changed = before.iter().filter_map(|(group, term)| {
        let now = after.get(group).filter(|now| *now != term)?;
        Some(format!("{group} went from term {term} to {now} between {from} and {until} ms"))
    });
    changed.collect()
}

/// Finds write stalls under memory pressure. Reads are shed so that writes can always continue.
fn write_stalls(history: &History) -> Vec<String> {
    let stopped = |memory_pressure: &MemoryPressure| {
        let MemoryPressure { from, until, refused: rejected, .. } = *memory_pressure;
        let within = |at: &u64| (from..=until).contains(at);
        let acknowledged = history.writes.iter().filter_map(|write| write.acknowledged);
        let mut moments: Vec<u64> = acknowledged.filter(within).chain([from, until]).collect();
        moments.sort_unstable();
        // The clients sent no requests while the harness itself was delayed.
        let lagged =
            |from, until| history.lags.iter().any(|lag| lag.from <= until && lag.until >= from);
        let stall = moments
            .windows(2)
            .find(|pair| pair[1] - pair[0] > MAX_WRITE_STALL_MS && !lagged(pair[0], pair[1]))?;
        let (from, until) = (stall[0], stall[1]);
        Some(format!(
            "no write succeeded from {from} to {until} ms; {rejected} reads were rejected"
        ))
    };
    history.pressures.iter().filter_map(stopped).collect()
}

/// Finds excess elections. A single voter has one term per start. In a cluster, each start, exit or fault may cause one
/// election or leadership transfer, and each of those adds a term.
fn elections(history: &History) -> Vec<String> {
    let mut terms: BTreeMap<u64, BTreeSet<u64>> = BTreeMap::new();
    for event in &history.state.events {
        terms.entry(event.shard).or_default().insert(event.term);
    }
    let starts = history.starts.len();
    let several = history.bounds.nodes > 1;
    let max_terms =
        if several { starts + history.ends.len() + history.faults.len() } else { starts };
    let terms = terms.into_iter().map(|(shard, terms)| {
        let highest = terms.last().copied().and_then(|term| usize::try_from(term).ok());
        (shard, if several { highest.unwrap_or(usize::MAX) } else { terms.len() })
    });
    let reported =
        |(shard, terms)| format!("shard {shard} had {terms} terms, expected at most {max_terms}");
    terms.filter(|(_, terms)| *terms > max_terms).map(reported).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    #[test]
    fn unexpected_exit_is_detected() {
        let mut history = valid_history();
        assert!(violations(&history).is_empty());
        history.ends[0].expected = false;
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn write_stall_under_memory_pressure_is_detected() {
        let mut history = valid_history();
        let memory_pressure = |from, until| MemoryPressure { from, until, answered: 5, refused: 5 };
        history.pressures.push(memory_pressure(150, 1_900));
        assert!(violations(&history).is_empty());
        history.pressures.push(memory_pressure(150, 9_000));
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn election_without_a_restart_is_detected() {
        let mut history = valid_history();
        history.state.events.last_mut().unwrap().term = 2;
        assert!(violations(&history).is_empty());
        history.state.events[3].term = 2;
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn flapping_leadership_is_detected() {
        let mut history = valid_history();
        history.bounds.nodes = 3;
        history.state.events.last_mut().unwrap().term = 2;
        assert!(violations(&history).is_empty());
        history.state.events.last_mut().unwrap().term = 3;
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn election_while_all_nodes_are_up_is_detected() {
        let mut history = valid_history();
        let terms = |term| [("shard 0".to_owned(), term), ("meta".to_owned(), 4)].into();
        history.steady.push(Steady { from: 1, until: 2, before: terms(3), after: terms(3) });
        assert!(violations(&history).is_empty());
        history.steady.push(Steady { from: 1, until: 2, before: terms(3), after: terms(5) });
        assert_eq!(violations(&history).len(), 1);
    }

    #[test]
    fn memory_above_the_bound_is_detected() {
        let mut history = valid_history();
        history.memory.push(MemorySample(2_000, 2 << 30, "n1".to_owned()));
        assert_eq!(violations(&history).len(), 1);
    }
}
