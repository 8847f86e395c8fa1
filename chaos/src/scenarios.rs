//! The scenarios, in the order of the fault matrix.

mod actions;
mod agents;
mod alerts;
mod bit_flip;
mod broken_link;
pub(crate) mod broker;
mod clock;
mod clouds;
mod crashes;
mod disk_full;
mod disk_lost;
mod dns;
mod exhausted;
mod follower_kill;
mod hold_timers;
mod hot_shard;
mod hung_disk;
mod impairments;
mod io_error;
mod kubernetes;
mod leader_kill;
mod leader_pause;
mod links;
mod loss;
mod majority_kill;
mod membership;
mod memory;
mod misread;
mod one_way;
mod overload;
mod partition;
mod planned;
mod power_cut;
mod replica;
mod restart;
mod samples;
mod slow_disk;
mod slow_link;
mod starved;
mod torn_tail;
mod victim;

use crate::scenario::Scenario;

/// All scenarios.
pub const ALL: &[Scenario] = &[
    restart::KILL,
    restart::KILL_LONG,
    restart::KILL_POINTS,
    hold_timers::KILL_TIMERS,
    leader_kill::LEADER,
    restart::LEADER_POINTS,
    samples::SAMPLES,
    alerts::ALERTS,
    actions::ACTIONS,
    agents::AGENTS,
    follower_kill::FOLLOWER,
    majority_kill::MAJORITY,
    leader_pause::PAUSE,
    partition::PARTITION,
    partition::RING,
    one_way::ONE_WAY,
    broken_link::PEER_LINK,
    broken_link::UPLINK,
    links::LINKS,
    links::LINKS_OF_FIVE,
    loss::LOSS,
    impairments::REORDER,
    impairments::DELAY,
    slow_link::NARROW_LINK,
    clock::CLOCK,
    clock::CLOCK_OF_THREE,
    disk_full::FULL,
    io_error::ERROR,
    slow_disk::SLOW,
    slow_disk::SLOW_OF_THREE,
    hung_disk::HUNG,
    power_cut::POWER,
    power_cut::POWER_OF_ONE,
    power_cut::POWER_OF_ALL,
    torn_tail::TORN,
    torn_tail::TORN_OF_THREE,
    bit_flip::FLIP,
    bit_flip::FLIP_OF_THREE,
    misread::MISREAD,
    disk_lost::LOST,
    broker::BROKER,
    broker::WITH_NODE_FAULTS,
    broker::WITH_PARTITIONS,
    broker::SINGLE_NODE,
    broker::GRACEFUL,
    broker::EMPTIED,
    broker::REJECTING,
    kubernetes::KUBERNETES,
    clouds::CLOUDS,
    dns::DNS,
    memory::LOW_MEMORY,
    memory::LOW_MEMORY_OF_THREE,
    starved::STARVED,
    starved::STARVED_OF_THREE,
    overload::OVERLOAD,
    planned::PLANNED,
    membership::MEMBERSHIP,
    membership::FOUR,
    hot_shard::HOT,
    hot_shard::MOVING,
    crashes::CRASHES,
    crashes::CRASHES_OF_THREE,
    exhausted::DESCRIPTORS,
    exhausted::DESCRIPTORS_OF_THREE,
    exhausted::THREADS,
    exhausted::THREADS_OF_THREE,
];

/// Returns the scenarios with the given rows or names, or all if none is given.
///
/// # Errors
///
/// Fails if a name or row matches no scenario.
pub fn select(wanted: &[String]) -> Result<Vec<Scenario>, String> {
    for selector in wanted {
        if !ALL.iter().any(|scenario| is_selected_by(scenario, selector)) {
            return Err(format!(
                "unknown scenario {selector}; run `bellwether-chaos list` to list the scenarios"
            ));
        }
    }
    let asked = |scenario: &&Scenario| {
        wanted.is_empty() || wanted.iter().any(|selector| is_selected_by(scenario, selector))
    };
    Ok(ALL.iter().filter(asked).copied().collect())
}

fn is_selected_by(scenario: &Scenario, selector: &str) -> bool {
    scenario.name == selector || scenario.row.to_string() == selector
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::invariants;

    #[test]
    fn scenario_names_are_unique_and_invariants_are_known() {
        let names: BTreeSet<_> = ALL.iter().map(|scenario| scenario.name).collect();
        assert_eq!(names.len(), ALL.len());
        for scenario in ALL {
            assert_eq!(scenario.checks().len(), scenario.invariants.len(), "{}", scenario.name);
            assert_eq!(scenario.invariants.contains('G'), scenario.gap > 0, "{}", scenario.name);
            assert!(!invariants::select(scenario.invariants).is_empty());
        }
    }

    #[test]
    fn scenarios_are_selected_by_row_or_name_and_unknown_ones_are_reported() {
        assert_eq!(select(&["1".to_owned()]).unwrap()[0].row, 1);
        assert_eq!(select(&["kill".to_owned()]).unwrap()[0].name, "kill");
        assert!(select(&["xyz".to_owned()]).err().unwrap().contains("xyz"));
    }
}
