//! `GET /api/v1/cluster`: nodes, shards, leaders, terms and lag, gathered from all nodes.

use std::collections::BTreeSet;

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{NodeId, Revision, ShardId, Term};
use raft::{GroupReport, NodeDescription, NodeRecord, NodeStanding, ShardStatus, Shards, Survey};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::restart_lock::TurnsView;
use crate::{
    access::RequestContext, error::ApiError, headers::Stamp, query::NoQuery, state::ApiState,
};

/// The state of the cluster, as seen by the responding node.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Cluster)]
pub struct ClusterView {
    /// Cluster id, assigned at bootstrap.
    pub id: String,
    /// Cluster name.
    pub name: String,
    /// Incremented when the cluster is restored from a backup.
    pub incarnation: u64,
    /// The responding node.
    #[schema(value_type = u64)]
    pub node_id: NodeId,
    /// The nodes. A removed node is omitted once it holds no replicas.
    pub nodes: Vec<ClusterNodeView>,
    /// The Raft group that stores membership, configuration and maintenance windows.
    pub meta: GroupView,
    /// The shards.
    pub shards: Vec<ClusterShardView>,
    /// Moves in progress and blocked moves, one line each, with the reason.
    pub moves: Vec<String>,
    /// State of the restart lock.
    pub turns: TurnsView,
    /// Sections that differ between the nodes' own files although they must agree, one line each, with the nodes.
    #[serde(default)]
    pub config_drift: Vec<String>,
}

/// A node of the cluster.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterNode)]
pub struct ClusterNodeView {
    /// Node id.
    #[schema(value_type = u64)]
    pub node_id: NodeId,
    /// Node name.
    pub name: String,
    /// `active`, `draining` or `removed`.
    pub standing: String,
    /// The reason why the node is unreachable; null if it is reachable.
    #[schema(required)]
    pub error: Option<String>,
    /// Region; empty if not set.
    pub region: String,
    /// Zone; empty if not set.
    pub zone: String,
    /// Bellwether version.
    pub version: String,
    /// Peer address; empty for a standalone node.
    pub address: String,
    /// Address of the HTTP API; empty if unknown.
    pub api: String,
    /// Number of shards in which the node is a voter.
    pub replicas: u64,
    /// Number of shards that the node leads.
    pub leads: u64,
    /// Largest replication lag of any of its shards, in log entries; null if no leader reports it.
    #[schema(required)]
    pub lag: Option<u64>,
    /// Available disk space, in bytes; null if unknown.
    #[schema(required)]
    pub disk_free: Option<u64>,
    /// True if the disk is full, so that the node rejects writes.
    pub disk_full: bool,
}

/// Membership of a Raft group.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterGroup)]
pub struct GroupView {
    /// Node id of the leader; null if no leader is known.
    #[schema(required, value_type = Option<u64>)]
    pub leader: Option<NodeId>,
    /// Current Raft term.
    #[serde(default)]
    #[schema(required, value_type = u64)]
    pub term: Term,
    /// Node ids of the voters.
    #[serde(default)]
    #[schema(required, value_type = Vec<u64>)]
    pub voters: Vec<NodeId>,
    /// Node ids of the non-voting replicas.
    #[serde(default)]
    #[schema(required, value_type = Vec<u64>)]
    pub learners: Vec<NodeId>,
    /// True while a membership change is in progress.
    #[serde(default)]
    #[schema(required)]
    pub changing: bool,
}

/// A shard of the cluster.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterShard)]
pub struct ClusterShardView {
    /// Shard number.
    #[serde(default)]
    #[schema(required, value_type = u32)]
    pub shard: ShardId,
    /// The shard's Raft group.
    #[serde(flatten)]
    pub group: GroupView,
    /// Last log index on the responding node.
    #[serde(default)]
    #[schema(required)]
    pub last_log: u64,
    /// Last log index that the responding node has applied.
    #[serde(default)]
    #[schema(required, value_type = u64)]
    pub applied: Revision,
    /// Number of log entries that the responding node has not applied yet.
    #[serde(default)]
    #[schema(required)]
    pub apply_lag: u64,
    /// Number of resources in the shard.
    #[serde(default)]
    #[schema(required)]
    pub resources: u64,
    /// Last offset in the shard's outbox.
    #[serde(default)]
    #[schema(required)]
    pub outbox_head: u64,
    /// First offset that the outbox retains.
    #[serde(default)]
    #[schema(required)]
    pub outbox_floor: u64,
}

/// Returns the state of the cluster. A node that does not respond within a second is listed with the error.
#[utoipa::path(
    get, path = "/api/v1/cluster", tag = "cluster", operation_id = "getCluster",
    responses((status = 200, description = "The cluster", body = ClusterView))
)]
pub(crate) async fn get_cluster(
    RequestContext(api): RequestContext,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let view = gather_state(&api).await;
    Ok((Stamp::local(api.local_revision()), Json(view)).into_response())
}

/// Gathers the state of the cluster from all nodes.
pub(crate) async fn gather_state(api: &ApiState) -> ClusterView {
    let survey = api.shards().survey().await;
    ClusterView::of(api.shards(), &survey, (api.hooks().config)().drift.lines())
}

impl ClusterView {
    fn of(shards: &Shards, survey: &Survey, config_drift: Vec<String>) -> Self {
        let cluster = shards.cluster();
        let moves = survey.reports.values().flat_map(|report| report.moves.iter().cloned());
        let rows = shards.status().into_iter().map(|status| {
            let group = GroupView::of(survey, Shards::group_number(status.shard));
            ClusterShardView::of(&status, group)
        });
        Self {
            id: cluster.id.to_string(),
            name: cluster.name.clone(),
            incarnation: cluster.incarnation,
            node_id: shards.node_id(),
            nodes: nodes(&known_nodes(shards, survey), survey, shards.shard_count()),
            meta: GroupView::of(survey, 0),
            shards: rows.collect(),
            moves: moves.collect(),
            turns: shards.restart_lock().into(),
            config_drift,
        }
    }
}

/// Returns the nodes recorded in `meta`, plus responding nodes that are not recorded yet, such as one that has just
/// bootstrapped the cluster.
fn known_nodes(shards: &Shards, survey: &Survey) -> Vec<(NodeId, NodeRecord)> {
    let mut nodes = shards.nodes();
    for node in survey.reports.keys() {
        if !nodes.iter().any(|(known, _)| known == node) {
            nodes.push((*node, NodeRecord::new(NodeDescription::default(), String::new())));
        }
    }
    nodes
}

fn nodes(records: &[(NodeId, NodeRecord)], survey: &Survey, shards: u32) -> Vec<ClusterNodeView> {
    let groups: Vec<(Option<NodeId>, &GroupReport)> = (1..=u64::from(shards))
        .filter_map(|group| {
            let leader = survey.leader_of(group).map(|(leader, _)| leader);
            survey.latest_of(group).map(|found| (leader, found))
        })
        .collect();
    let views = records.iter().map(|(id, record)| node(*id, record, survey, &groups));
    views.filter(|view| view.standing != "removed" || view.replicas > 0).collect()
}

fn node(
    id: NodeId,
    record: &NodeRecord,
    survey: &Survey,
    groups: &[(Option<NodeId>, &GroupReport)],
) -> ClusterNodeView {
    let number = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    let lags = groups.iter().filter_map(|(leader, group)| {
        let of_leader = group.last.saturating_sub(*group.matched.get(&id)?);
        Some(if *leader == Some(id) { 0 } else { of_leader })
    });
    let disk = survey.reports.get(&id).and_then(|report| report.disk);
    let removed = record.standing == NodeStanding::Removed;
    let silent =
        || survey.unreachable.get(&id).cloned().unwrap_or_else(|| "it has left".to_owned());
    let facts = record.facts.clone();
    ClusterNodeView {
        node_id: id,
        name: facts.name,
        standing: record.standing.to_string(),
        error: (removed || !survey.reports.contains_key(&id)).then(silent),
        region: facts.region,
        zone: facts.zone,
        version: facts.version,
        address: facts.address,
        api: facts.api,
        replicas: number(groups.iter().filter(|(_, group)| group.voters.contains(&id)).count()),
        leads: number(groups.iter().filter(|(leader, _)| *leader == Some(id)).count()),
        lag: lags.max(),
        disk_free: disk.map(|disk| disk.free),
        disk_full: disk.is_some_and(|disk| disk.full),
    }
}

impl GroupView {
    fn of(survey: &Survey, group: u64) -> Self {
        let list = |nodes: &BTreeSet<NodeId>| nodes.iter().copied().collect();
        let leader = survey.leader_of(group).map(|(leader, _)| leader);
        match survey.latest_of(group) {
            Some(found) => Self {
                leader,
                term: Term(found.term),
                voters: list(&found.voters),
                learners: list(&found.learners),
                changing: found.changing,
            },
            None => {
                let (voters, learners) = (Vec::new(), Vec::new());
                Self { leader, term: Term(0), voters, learners, changing: false }
            }
        }
    }
}

impl ClusterShardView {
    fn of(status: &ShardStatus, group: GroupView) -> Self {
        Self {
            shard: status.shard,
            group,
            last_log: status.last_log,
            applied: status.applied,
            apply_lag: status.last_log.saturating_sub(status.applied.0),
            resources: u64::try_from(status.resources).unwrap_or(u64::MAX),
            outbox_head: status.outbox_head,
            outbox_floor: status.outbox_floor,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use model::WallTime;
    use raft::NodeReport;

    use super::*;

    fn record(name: &str, standing: NodeStanding) -> NodeRecord {
        let facts = NodeDescription { name: name.to_owned(), ..NodeDescription::default() };
        NodeRecord { standing, ..NodeRecord::new(facts, String::new()) }
    }

    #[test]
    fn node_counts_come_from_the_reports_of_shard_leaders() {
        let leads = |matched: u64| GroupReport {
            term: 3,
            leads: true,
            voters: [1, 2].map(NodeId).into(),
            last: 9,
            matched: BTreeMap::from([(NodeId(1), 9), (NodeId(2), matched)]),
            ..GroupReport::default()
        };
        let node = NodeId(1);
        let groups = BTreeMap::from([(1, leads(9)), (2, leads(7)), (3, GroupReport::default())]);
        let (started, ready) = (WallTime(0), true);
        let report =
            NodeReport { node, groups, disk: None, moves: Vec::new(), rules: 0, started, ready };
        let reports = BTreeMap::from([(node, report)]);
        let unreachable = BTreeMap::from([(NodeId(2), "refused".to_owned())]);
        let survey = Survey { reports, unreachable };
        let records = [
            (NodeId(1), record("n1", NodeStanding::Active)),
            (NodeId(2), record("n2", NodeStanding::Active)),
            (NodeId(3), record("n3", NodeStanding::Removed)),
        ];
        let views = nodes(&records, &survey, 3);
        let seen: Vec<_> = views
            .iter()
            .map(|view| (view.name.as_str(), view.replicas, view.leads, view.lag))
            .collect();
        assert_eq!(seen, [("n1", 2, 2, Some(0)), ("n2", 2, 0, Some(2))]);
        assert_eq!((&views[0].error, views[1].error.as_deref()), (&None, Some("refused")));
        assert_eq!(GroupView::of(&survey, 2).leader, Some(NodeId(1)));
        assert_eq!(GroupView::of(&survey, 3).leader, None);
    }
}
