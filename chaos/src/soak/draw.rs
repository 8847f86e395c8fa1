//! Selects the faults of a soak test and their order.
//!
//! They come from the three-node scenarios, and are injected and healed by the same code.

use anyhow::Result;
use rand::{SeedableRng, rngs::StdRng, seq::SliceRandom};

use crate::{
    scenario::{Fault, Scenario, Setup},
    scenarios,
};

/// The scenarios to draw from. Packet loss, reordering and delay are excluded, because they allow any number of leader
/// changes, which invariant **M** would reject.
const FAULTS: [&str; 10] = [
    "leader-kill",
    "follower-kill",
    "planned",
    "leader-pause",
    "slow-disk-of-three",
    "partition",
    "ring",
    "one-way",
    "peer-link",
    "uplink",
];
/// The scenarios that stop a process.
const RESTARTING: [&str; 3] = ["leader-kill", "follower-kill", "planned"];

/// Returns the scenarios that this machine supports, and the others with their reasons.
pub(super) fn possible() -> (Vec<Scenario>, Vec<(&'static str, String)>) {
    let (mut possible, mut missing) = (Vec::new(), Vec::new());
    for scenario in scenarios::ALL.iter().filter(|scenario| FAULTS.contains(&scenario.name)) {
        match scenario.missing(None) {
            None => possible.push(*scenario),
            Some(reason) => missing.push((scenario.name, reason)),
        }
    }
    (possible, missing)
}

/// A fault that may be drawn.
pub(super) struct SoakFault {
    pub(super) scenario: Scenario,
    pub(super) fault: Box<dyn Fault>,
}

impl SoakFault {
    /// Returns true if the fault restarts its victim's process.
    pub(super) fn ends_a_process(&self) -> bool {
        RESTARTING.contains(&self.scenario.name)
    }
}

/// The faults of a soak.
pub(super) struct FaultPicker {
    faults: Vec<SoakFault>,
    order: Order,
}

impl FaultPicker {
    /// Sets up the faults of these scenarios.
    ///
    /// # Errors
    ///
    /// Fails if one cannot be set up.
    pub(super) fn begin(scenarios: &[Scenario], setup: &mut Setup<'_>) -> Result<Self> {
        let mut faults = Vec::new();
        for scenario in scenarios {
            let fault = (scenario.begin)(setup)?;
            faults.push(SoakFault { scenario: *scenario, fault });
        }
        let order = Order::new(faults.len(), setup.seed);
        Ok(Self { faults, order })
    }

    /// Returns the next fault.
    pub(super) fn draw(&mut self) -> &mut SoakFault {
        let index = self.order.next_index();
        &mut self.faults[index]
    }
}

/// Yields the indexes below `count` in successive seeded permutations, so that each occurs about equally often even in
/// a short run.
struct Order {
    count: usize,
    left: Vec<usize>,
    random: StdRng,
}

impl Order {
    fn new(count: usize, seed: u64) -> Self {
        Self { count, left: Vec::new(), random: StdRng::seed_from_u64(seed) }
    }

    fn next_index(&mut self) -> usize {
        if self.left.is_empty() {
            self.left = (0..self.count).collect();
            self.left.shuffle(&mut self.random);
        }
        self.left.pop().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::soak::INVARIANTS;

    fn scenario(name: &str) -> Scenario {
        scenarios::select(&[name.to_owned()]).unwrap()[0]
    }

    #[test]
    fn every_fault_uses_three_nodes_and_no_fail_points_and_keeps_the_soak_invariants() {
        for name in FAULTS {
            let scenario = scenario(name);
            assert!(scenario.nodes == 3 && !scenario.fail_points, "{name}");
            // G applies only to scenarios that bound the gap. The soak exempts the periods of the others. T needs the
            // broker, which the soak adds.
            let checked = INVARIANTS.chars().filter(|letter| !"GT".contains(*letter));
            for letter in checked {
                assert!(scenario.invariants.contains(letter), "{name} {letter}");
            }
        }
        assert!(RESTARTING.iter().all(|name| FAULTS.contains(name)));
    }

    #[test]
    fn order_depends_on_the_seed_and_uses_each_fault_before_repeating() {
        let indexes = |seed| {
            let mut order = Order::new(8, seed);
            (0..24).map(|_| order.next_index()).collect::<Vec<_>>()
        };
        assert_eq!(indexes(7), indexes(7));
        assert_ne!(indexes(7), indexes(8));
        for eight in indexes(7).chunks(8) {
            let mut sorted = eight.to_vec();
            sorted.sort_unstable();
            assert_eq!(sorted, (0..8).collect::<Vec<_>>());
        }
    }
}
