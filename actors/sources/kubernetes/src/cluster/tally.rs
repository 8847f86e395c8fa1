//! Cluster-wide counts of nodes and pods, updated incrementally as objects change.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, WallTime};

use crate::{Name, times::minutes};

/// Minimum number of nodes to blame the control plane; fewer may all fail independently.
const FEWEST: usize = 3;
/// Grace period in which nodes report again after all were unreachable.
const RETURN: Millis = minutes(2);
/// Number of polls in a minute, plus the current one.
const ROUNDS: usize = 5;

/// An object's contribution to the counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Counted {
    /// A node, with its readiness and kubelet status.
    Node(bool, Voice),
    /// A pod that is running on this node.
    Runs(Name),
}

/// Contact between a node's kubelet and the control plane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Voice {
    /// The kubelet has been posting status since at least this time.
    Heard(WallTime),
    /// The kubelet has not posted status since this time.
    Silent(WallTime),
    /// No status is expected: the node is being removed or has not started.
    Unexpected,
}

/// Counts of nodes and pods.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    ready: usize,
    /// Nodes that should be ready but are not.
    down: BTreeSet<Name>,
    /// Reporting and unreachable nodes, counted by the time of their last transition, and their total.
    heard: BTreeMap<WallTime, usize>,
    silent: BTreeMap<WallTime, usize>,
    expected: usize,
    /// Running pods per node: current, and as last reported.
    running: BTreeMap<Name, usize>,
    told: BTreeMap<Name, usize>,
    /// Pods that were deleted before they became resources, per poll, current poll first.
    short_lived: [usize; ROUNDS],
}

impl Tally {
    /// Updates the counts for an object that has changed.
    pub(crate) fn change(&mut self, name: &Name, former: Option<&Counted>, now: Option<&Counted>) {
        match former {
            Some(Counted::Node(is_ready, voice)) => {
                self.ready -= usize::from(*is_ready);
                self.down.remove(name);
                if let Some((times, since)) = self.times(*voice) {
                    less(times, &since);
                    self.expected -= 1;
                }
            }
            Some(Counted::Runs(node)) => less(&mut self.running, node),
            None => {}
        }
        match now {
            Some(Counted::Node(is_ready, voice)) => {
                self.ready += usize::from(*is_ready);
                if let Some((times, since)) = self.times(*voice) {
                    *times.entry(since).or_default() += 1;
                    self.expected += 1;
                    if !is_ready {
                        self.down.insert(name.clone());
                    }
                }
            }
            Some(Counted::Runs(node)) => *self.running.entry(node.clone()).or_default() += 1,
            None => {}
        }
    }

    /// Returns the map and key under which a node is counted.
    fn times(&mut self, voice: Voice) -> Option<(&mut BTreeMap<WallTime, usize>, WallTime)> {
        match voice {
            Voice::Heard(since) => Some((&mut self.heard, since)),
            Voice::Silent(since) => Some((&mut self.silent, since)),
            Voice::Unexpected => None,
        }
    }

    /// Counts a pod that was deleted before it became a resource.
    pub(crate) fn skip(&mut self) {
        self.short_lived[0] += 1;
    }

    /// Ends a poll and publishes the pod counts. Returns the nodes whose count has changed.
    pub(crate) fn settle(&mut self) -> BTreeSet<Name> {
        self.short_lived.rotate_right(1);
        self.short_lived[0] = 0;
        let told = std::mem::replace(&mut self.told, self.running.clone());
        let is_news = |node: &&Name| told.get(*node) != self.told.get(*node);
        let nodes = told.keys().chain(self.told.keys());
        nodes.filter(is_news).cloned().collect()
    }

    /// Number of ready nodes.
    pub(crate) fn ready(&self) -> usize {
        self.ready
    }

    /// Nodes that should be ready but are not.
    pub(crate) fn down(&self) -> &BTreeSet<Name> {
        &self.down
    }

    /// Number of running pods, as last reported.
    pub(crate) fn running(&self) -> usize {
        self.told.values().sum()
    }

    /// Number of running pods on one node, as last reported.
    pub(crate) fn running_on(&self, node: &Name) -> usize {
        self.told.get(node).copied().unwrap_or_default()
    }

    /// Number of pods in the last minute that were deleted before they became resources.
    pub(crate) fn short_lived(&self) -> usize {
        self.short_lived[1..].iter().sum()
    }

    /// Time at which the last node became unreachable.
    pub(crate) fn last_silent(&self) -> Option<WallTime> {
        self.silent.last_key_value().map(|(since, _)| *since)
    }

    /// Returns until when unreachable nodes are attributed to the control plane: while no node reports, and for a grace
    /// period after the first one is back. `None` if the nodes have failed individually.
    pub(crate) fn deaf_until(&self) -> Option<WallTime> {
        let last = self.last_silent()?;
        match self.heard.first_key_value() {
            _ if self.expected < FEWEST => None,
            None => Some(WallTime::MAX),
            Some((first, _)) => (*first > last).then(|| first.plus(RETURN)),
        }
    }
}

fn less<K: Ord>(counts: &mut BTreeMap<K, usize>, key: &K) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_of_a_node_are_told_once_a_round() {
        let (mut tally, node) = (Tally::default(), Name::new("node", None, "n1"));
        let pod = |name: &str| Name::new("pod", Some("web"), name);
        let runs = Counted::Runs(node.clone());
        tally.change(&pod("a"), None, Some(&runs));
        tally.change(&pod("b"), None, Some(&runs));
        assert_eq!(tally.running_on(&node), 0);
        assert_eq!((tally.settle(), tally.running_on(&node)), (BTreeSet::from([node.clone()]), 2));
        assert_eq!(tally.settle(), BTreeSet::new());
        tally.change(&pod("a"), Some(&runs), None);
        tally.change(&pod("b"), Some(&runs), None);
        assert_eq!((tally.settle(), tally.running()), (BTreeSet::from([node]), 0));
    }

    #[test]
    fn short_lived_pods_are_those_of_the_last_minute() {
        let mut tally = Tally::default();
        tally.skip();
        assert_eq!(tally.short_lived(), 0, "the poll has not ended");
        for _ in 1..ROUNDS {
            tally.settle();
            assert_eq!(tally.short_lived(), 1);
        }
        tally.settle();
        assert_eq!(tally.short_lived(), 0);
    }
}
