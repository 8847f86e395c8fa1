//! What each node knows of its groups, gathered from all of them.

mod sinks;

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use model::{NodeId, WallTime};
use serde::{Deserialize, Serialize};

use super::{
    Fleet,
    ask::{NodeRequest, NodeResponse},
};
use crate::{command::NodeStanding, group::report::GroupReport};

pub use sinks::{SinkHealth, SinkSource, SinkState, SinkStatus, SinkSurvey};

/// How long a node may take to say what it knows.
const PATIENCE: Duration = Duration::from_secs(1);

/// What one node knows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The node.
    pub node: NodeId,
    /// The groups of which it is a replica.
    pub groups: BTreeMap<u64, GroupReport>,
    /// What is free on its data directory's file system and what the whole has, in bytes.
    pub disk: Option<DiskReport>,
    /// What is being moved, where it leads `meta`.
    pub moves: Vec<String>,
    /// The newest rules for health that it knows.
    pub rules: u32,
    /// When it was started, by its own clock; nothing where its version does not say.
    pub started: WallTime,
    /// Whether it is ready: it has caught up with the others since.
    pub ready: bool,
}

/// Room for the data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskReport {
    /// What may still be written, in bytes.
    pub free: u64,
    /// Whether writes are refused.
    pub full: bool,
}

/// What all nodes know, by node; of those that do not answer, nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survey {
    /// Who has answered.
    pub reports: BTreeMap<NodeId, NodeReport>,
    /// Who has not, and why.
    pub silent: BTreeMap<NodeId, String>,
}

impl Survey {
    /// What the leader of a group says of it: of two that take themselves for it, the later.
    #[must_use]
    pub fn leader_of(&self, group: u64) -> Option<(NodeId, &GroupReport)> {
        let all = self.reports.iter().filter_map(|(node, report)| {
            report.groups.get(&group).filter(|found| found.leads).map(|found| (*node, found))
        });
        all.max_by_key(|(_, found)| found.term)
    }

    /// The latest that is known of a group: its leader's word, else that of the replica that is
    /// furthest.
    #[must_use]
    pub fn latest_of(&self, group: u64) -> Option<&GroupReport> {
        let all = self.reports.values().filter_map(|report| report.groups.get(&group));
        self.leader_of(group)
            .map(|(_, found)| found)
            .or_else(|| all.max_by_key(|found| (found.term, found.last)))
    }
}

impl Fleet {
    /// Asks all nodes of the cluster, each for a second times the slowdown at most.
    pub(crate) async fn survey(&self) -> Survey {
        let (answers, silent) = self.ask_all(&NodeRequest::Report).await;
        let answers = answers.into_iter().filter_map(|(node, answer)| match answer {
            NodeResponse::Report(report) => Some((node, report)),
            _ => None,
        });
        let reports = answers.chain([(self.groups.node_id(), self.node_report())]).collect();
        Survey { reports, silent }
    }

    /// What all other nodes answer, and of those that do not, why.
    async fn ask_all(
        &self,
        request: &NodeRequest,
    ) -> (Vec<(NodeId, NodeResponse)>, BTreeMap<NodeId, String>) {
        let here = self.groups.node_id();
        let others = self
            .nodes()
            .into_iter()
            .filter(|(node, record)| *node != here && record.standing != NodeStanding::Removed);
        let timeout = self.groups.meta().scale(PATIENCE);
        let asked = others
            .map(|(node, _)| async move { (node, self.ask_node(node, request, timeout).await) });
        let (mut answers, mut silent) = (Vec::new(), BTreeMap::new());
        for (node, answer) in join_all(asked).await {
            match answer {
                Ok(answer) => answers.push((node, answer)),
                Err(why) => {
                    silent.insert(node, why);
                }
            }
        }
        (answers, silent)
    }

    /// What this node knows.
    pub(crate) fn node_report(&self) -> NodeReport {
        let groups = (0..).zip(&self.groups.all);
        let groups = groups.map(|(number, group)| (number, group.report()));
        let replicas = groups.filter(|(_, group)| !group.voters.is_empty()).collect();
        let disk =
            self.groups.disk_room().map(|room| DiskReport { free: room.free, full: room.full });
        let (node, moves) = (self.groups.node_id(), self.moves());
        let (started, ready) = (self.groups.started(), self.groups.is_ready());
        let rules = model::health::RULES;
        NodeReport { node, groups: replicas, disk, moves, rules, started, ready }
    }
}
