//! Collects a status report from every node.

mod sinks;

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use model::{NodeId, WallTime, legacy_text, moves::Move};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{
    ClusterManager,
    fitness::Strain,
    node_rpc::{NodeRequest, NodeResponse},
};
use crate::{command::NodeStanding, group::report::GroupReport};

pub use sinks::{SinkHealth, SinkHealthFn, SinkState, SinkStatus, SinkSurvey};

/// Timeout of a status request.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);

/// One node's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The node.
    pub node: NodeId,
    /// The groups of which it has a replica.
    pub groups: BTreeMap<u64, GroupReport>,
    /// The disk space of its data directory.
    pub disk: Option<DiskReport>,
    /// `move_details` as text, which is all that nodes up to version 0.4.0 send and read.
    pub move_lines: Vec<String>,
    /// The newest rules version that it supports.
    pub rules: u32,
    /// Its start time, by its own clock; zero from versions that do not report it.
    pub started: WallTime,
    /// True if it has caught up since its start and is ready.
    pub ready: bool,
    /// The current moves, if it leads `meta`. Use [`Self::moves`], which also covers older nodes.
    pub move_details: Vec<Move>,
    /// Its recent trouble with CPU and links.
    pub strain: Strain,
}

impl NodeReport {
    /// Returns the current moves, if the node leads `meta`.
    #[must_use]
    pub fn moves(&self) -> Vec<Move> {
        if self.move_details.is_empty() {
            return self.move_lines.iter().map(|line| legacy_text::moves::parse(line)).collect();
        }
        self.move_details.clone()
    }
}

/// The disk space of a data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskReport {
    /// Free space in bytes.
    pub free: u64,
    /// True if writes are rejected.
    pub full: bool,
}

/// The status of all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survey {
    /// The reports of the nodes that responded.
    pub reports: BTreeMap<NodeId, NodeReport>,
    /// The error of each node that did not respond.
    pub unreachable: BTreeMap<NodeId, String>,
}

impl Survey {
    /// Returns a group's leader and its report. If two nodes claim leadership, the higher term wins.
    #[must_use]
    pub fn leader_of(&self, group: u64) -> Option<(NodeId, &GroupReport)> {
        let all = self.reports.iter().filter_map(|(node, report)| {
            report.groups.get(&group).filter(|found| found.leads).map(|found| (*node, found))
        });
        all.max_by_key(|(_, found)| found.term)
    }

    /// Returns the most recent report of a group: the leader's, or else that of the most advanced replica.
    #[must_use]
    pub fn latest_of(&self, group: u64) -> Option<&GroupReport> {
        let all = self.reports.values().filter_map(|report| report.groups.get(&group));
        self.leader_of(group)
            .map(|(_, found)| found)
            .or_else(|| all.max_by_key(|found| (found.term, found.last)))
    }
}

impl ClusterManager {
    /// Polls all nodes, with a timeout of one second times the slowdown factor.
    pub(crate) async fn survey(&self) -> Survey {
        let (responses, unreachable) = self.request_all(&NodeRequest::Report).await;
        let responses = responses.into_iter().filter_map(|(node, response)| match response {
            NodeResponse::Report(report) => Some((node, report)),
            _ => None,
        });
        let reports = responses.chain([(self.groups.node_id(), self.node_report())]).collect();
        Survey { reports, unreachable }
    }

    /// Sends a request to all other nodes and returns the responses and the errors.
    async fn request_all(
        &self,
        request: &NodeRequest,
    ) -> (Vec<(NodeId, NodeResponse)>, BTreeMap<NodeId, String>) {
        let here = self.groups.node_id();
        let others = self
            .nodes()
            .into_iter()
            .filter(|(node, record)| *node != here && record.standing != NodeStanding::Removed);
        let timeout = self.groups.meta().scale(SURVEY_TIMEOUT);
        let requests = others.map(|(node, _)| async move {
            (node, self.request_node(node, request, timeout).await)
        });
        let (mut responses, mut silent) = (Vec::new(), BTreeMap::new());
        for (node, response) in join_all(requests).await {
            match response {
                Ok(response) => responses.push((node, response)),
                Err(reason) => {
                    silent.insert(node, reason);
                }
            }
        }
        (responses, silent)
    }

    /// Returns this node's status.
    pub(crate) fn node_report(&self) -> NodeReport {
        let groups = (0..).zip(&self.groups.all);
        let groups = groups.map(|(number, group)| (number, group.report()));
        let replicas = groups.filter(|(_, group)| !group.voters.is_empty()).collect();
        let disk =
            self.groups.disk_usage().map(|space| DiskReport { free: space.free, full: space.full });
        let node = self.groups.node_id();
        let move_details = self.moves();
        let move_lines = move_details.iter().map(ToString::to_string).collect();
        let (started, ready) = (self.groups.started(), self.groups.is_ready());
        let rules = model::health::RULES;
        let strain = self.strain.lock().strain(Instant::now());
        NodeReport {
            node,
            groups: replicas,
            disk,
            move_lines,
            rules,
            started,
            ready,
            move_details,
            strain,
        }
    }
}

#[cfg(test)]
mod tests {
    use model::moves::MoveState;

    use super::*;

    #[test]
    fn the_report_of_an_older_node_has_its_moves_as_text() {
        let groups = BTreeMap::<u64, GroupReport>::new();
        let lines = vec!["meta: blocked: n4 has not caught up yet: grows"];
        let released = (NodeId(1), groups, None::<DiskReport>, lines, 8_u32, WallTime(1), true);
        let bytes = crate::group::peer::encode(&released, 0);
        let report: NodeReport = crate::group::peer::decode(&bytes).unwrap();
        assert_eq!(report.moves()[0].state, MoveState::CatchingUp);
        assert_eq!(report.strain, Strain::default());
    }
}
