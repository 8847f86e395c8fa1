//! `GET /api/v1/cluster`: nodes, shards, leaders, terms and lag, gathered from all nodes.

use std::collections::BTreeSet;

use api_types::cluster::{ClusterNodeView, ClusterShardView, ClusterView, GroupView, MoveView};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{NodeId, Term};
use raft::{
    Fitness, GroupReport, NodeDescription, NodeRecord, NodeReport, NodeStanding, ShardStatus,
    Shards, Survey,
};

use super::{fault_tolerance, restart_lock::turns_view, voters::too_few_nodes};
use crate::{
    access::RequestContext, error::ApiError, headers::Stamp, query::NoQuery, state::ApiState,
};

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
    cluster_view(api.shards(), &survey, crate::config::drift(api).lines())
}

fn cluster_view(shards: &Shards, survey: &Survey, config_drift: Vec<String>) -> ClusterView {
    let cluster = shards.cluster();
    let moves: Vec<_> = survey.reports.values().flat_map(NodeReport::moves).collect();
    let rows = shards.status().into_iter().map(|status| {
        let group = group_view(survey, Shards::group_number(status.shard));
        cluster_shard_view(&status, group)
    });
    let fitness = shards.fitness(survey);
    let records = known_nodes(shards, survey);
    let mut nodes = nodes(&records, survey, shards.shard_count());
    for node in &mut nodes {
        let reason = fitness.get(&node.node_id).and_then(Fitness::reason);
        node.unfit = reason.map(|handicap| handicap.describe().to_owned());
    }
    let tolerance = survey.fault_tolerance(&records, shards.shard_count());
    let warning = too_few_nodes(shards, store::voters::get(shards));
    ClusterView {
        id: cluster.id.to_string(),
        name: cluster.name.clone(),
        incarnation: cluster.incarnation,
        node_id: shards.node_id(),
        fault_tolerance: fault_tolerance::view(tolerance, &nodes, warning),
        nodes,
        meta: group_view(survey, 0),
        shards: rows.collect(),
        moves: moves.iter().map(ToString::to_string).collect(),
        move_details: moves.into_iter().map(MoveView::from).collect(),
        turns: turns_view(&shards.restart_lock()),
        config_drift,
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
        unfit: None,
    }
}

fn group_view(survey: &Survey, group: u64) -> GroupView {
    let list = |nodes: &BTreeSet<NodeId>| nodes.iter().copied().collect();
    let leader = survey.leader_of(group).map(|(leader, _)| leader);
    match survey.latest_of(group) {
        Some(found) => GroupView {
            leader,
            term: Term(found.term),
            voters: list(&found.voters),
            learners: list(&found.learners),
            changing: found.changing,
        },
        None => {
            let (voters, learners) = (Vec::new(), Vec::new());
            GroupView { leader, term: Term(0), voters, learners, changing: false }
        }
    }
}

fn cluster_shard_view(status: &ShardStatus, group: GroupView) -> ClusterShardView {
    ClusterShardView {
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use model::WallTime;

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
        let report = NodeReport {
            node,
            groups,
            disk: None,
            move_lines: Vec::new(),
            rules: 0,
            started,
            ready,
            move_details: Vec::new(),
            strain: raft::Strain::default(),
        };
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
        assert_eq!(group_view(&survey, 2).leader, Some(NodeId(1)));
        assert_eq!(group_view(&survey, 3).leader, None);
    }
}
