//! Ranks nodes by their fitness to lead.
//!
//! Each node reports its own [`Strain`], and [`judge`] compares the reports. The leader of `meta` holds no state for
//! this, so its successor comes to the same result.
//!
//! Invariant: a node gives up groups for its CPU or its links only if most other nodes were running and undisturbed at
//! the time. Trouble that all nodes share, or that a peer's restart causes, moves nothing.

#[cfg(test)]
mod tests;
mod tracker;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use model::NodeId;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{ClusterManager, survey::Survey};
use crate::base::poll::next_poll;
pub(super) use tracker::Tracker;
use tracker::{SAMPLE_INTERVAL, Sample};

/// A reason why a node should not lead, from the mildest to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Handicap {
    /// The process is stalled at least half of the time, so its checks and notifications are late.
    Starved,
    /// The node repeatedly loses contact with the quorum, and each time its groups need an election.
    Flapping,
    /// The node cannot decrypt stored secrets and receivers.
    WithoutKey,
    /// The node still replicates, but would reject writes as leader.
    DiskFull,
}

impl Handicap {
    /// Returns the rest of a sentence whose subject is the node.
    #[must_use]
    pub fn describe(self) -> &'static str {
        match self {
            Self::Starved => "has been short of CPU",
            Self::Flapping => "has lost contact with the cluster repeatedly",
            Self::WithoutKey => "lacks an encryption key",
            Self::DiskFull => "has a full disk",
        }
    }
}

/// A node's fitness to lead. The default is fully fit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fitness {
    /// The reasons to hand over its groups, the worst first.
    pub handicaps: Vec<Handicap>,
    /// The trouble that the node reports, whether or not others shared it. It gets no groups from nodes without any.
    pub trouble: Option<Handicap>,
    /// True if `meta` must not move to the node yet.
    pub declines_meta: bool,
}

impl Fitness {
    /// Returns the main reason why other nodes are preferred as leaders, if there is one.
    #[must_use]
    pub fn reason(&self) -> Option<Handicap> {
        self.handicaps.first().copied().or(self.trouble)
    }
}

/// A node's own account of its recent trouble. The default, which version 0.4.0 reports, shows none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Strain {
    cpu: Condition,
    links: Condition,
    declines_meta: bool,
}

/// The recent history of a node's CPU or links. Ages, unlike times, do not depend on the nodes' clocks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Condition {
    /// The time for which the node has been running without any disturbance.
    calm_for: Duration,
    /// The time since its latest trouble began, until the quiet period has passed.
    trouble_age: Option<Duration>,
}

/// Returns the fitness of each node that has responded.
fn judge(survey: &Survey, without_key: &BTreeSet<NodeId>) -> BTreeMap<NodeId, Fitness> {
    let judged = survey.reports.iter().map(|(node, report)| {
        let strain = report.strain;
        let worst_first = [
            report.disk.is_some_and(|disk| disk.full).then_some(Handicap::DiskFull),
            without_key.contains(node).then_some(Handicap::WithoutKey),
            is_own_trouble(survey, *node, |strain| strain.links).then_some(Handicap::Flapping),
            is_own_trouble(survey, *node, |strain| strain.cpu).then_some(Handicap::Starved),
        ];
        let flapping = strain.links.trouble_age.map(|_| Handicap::Flapping);
        let starved = strain.cpu.trouble_age.map(|_| Handicap::Starved);
        let fitness = Fitness {
            handicaps: worst_first.into_iter().flatten().collect(),
            trouble: flapping.or(starved),
            declines_meta: strain.declines_meta,
        };
        (*node, fitness)
    });
    judged.collect()
}

/// Returns true if a node reports trouble, and most other nodes have been calm since before it began.
fn is_own_trouble(survey: &Survey, node: NodeId, condition: fn(Strain) -> Condition) -> bool {
    let Some(age) = condition(survey.reports[&node].strain).trouble_age else { return false };
    let others = survey.reports.iter().filter(|(other, _)| **other != node);
    let calm = others.filter(|(_, report)| condition(report.strain).calm_for > age).count();
    2 * calm > survey.reports.len() - 1
}

impl ClusterManager {
    /// Returns the fitness of each node that has responded to a survey.
    pub(crate) fn fitness(&self, survey: &Survey) -> BTreeMap<NodeId, Fitness> {
        judge(survey, &self.nodes_without_key.lock())
    }

    /// Samples this node's CPU and its contact with the quorum of `meta`, until the node closes.
    pub(super) async fn track_strain(self: Arc<Self>) {
        while !self.groups.is_closing() {
            next_poll(SAMPLE_INTERVAL).await;
            if self.is_leaving() {
                // A slow start must not delay rebalancing, and says nothing about the other nodes.
                *self.strain.lock() = Tracker::new(Instant::now());
                continue;
            }
            // A node with a stalled disk rejects heartbeats, although its links work.
            let has_contact =
                self.groups.meta().has_lease() || self.groups.workers.sync.is_stalled();
            let sample = Sample { cpu: self.groups.slowdown().cpu(), has_contact };
            self.strain.lock().record(Instant::now(), sample);
        }
    }
}
