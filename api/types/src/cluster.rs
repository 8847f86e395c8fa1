//! The cluster's nodes, shards and restart lock, and the health of monitored clusters.

use model::{
    HealthStatus, NodeId, Revision, ShardId, Term, legacy_text,
    moves::{Move, MoveState},
    rollup::ClusterHealth,
};
use serde::{Deserialize, Serialize};
use utoipa::{
    ToSchema,
    openapi::schema::{Object, ObjectBuilder, Type},
};

use crate::schema::health_status_schema;

/// The health of a monitored cluster.
#[derive(Serialize, ToSchema)]
#[schema(as = ClusterHealth)]
pub struct ClusterHealthView {
    /// The `cluster_id` of the cluster's resources.
    pub cluster_id: String,
    /// Cluster name, or the id if it has no name.
    pub cluster_name: String,
    /// HEALTHY, WARNING, CRITICAL, UNKNOWN or MAINTENANCE.
    #[schema(schema_with = health_status_schema)]
    pub overall_health: HealthStatus,
    /// Number of nodes.
    pub node_count: u64,
    /// Number of HEALTHY nodes.
    pub healthy_nodes: u64,
    /// Number of pods.
    pub pod_count: u64,
    /// Number of HEALTHY pods.
    pub running_pods: u64,
}

impl From<ClusterHealth> for ClusterHealthView {
    fn from(health: ClusterHealth) -> Self {
        Self {
            cluster_id: health.cluster_id,
            cluster_name: health.cluster_name,
            overall_health: health.overall_health,
            node_count: health.node_count,
            healthy_nodes: health.healthy_nodes,
            pod_count: health.pod_count,
            running_pods: health.running_pods,
        }
    }
}

/// Result of a request for the restart lock.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Turn)]
pub struct TurnView {
    /// True if the node holds the lock and can be stopped now.
    pub may_go: bool,
    /// The reason for the decision, or what the node is waiting for.
    pub reason: String,
}

/// The holder of the restart lock and the nodes that wait for it.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterTurns)]
pub struct TurnsView {
    /// The node that holds the lock; null if it is free.
    #[schema(required, value_type = Option<u64>)]
    pub node_id: Option<NodeId>,
    /// Time at which the lock was granted; null if it is free.
    #[schema(required, format = DateTime)]
    pub since: Option<String>,
    /// Waiting nodes, in queue order.
    #[schema(value_type = Vec<u64>)]
    pub waiting: Vec<NodeId>,
}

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
    /// The same moves, for programs.
    #[serde(default)]
    pub move_details: Vec<MoveView>,
    /// State of the restart lock.
    pub turns: TurnsView,
    /// Sections that differ between the nodes' own files although they must agree, one line each, with the nodes.
    #[serde(default)]
    pub config_drift: Vec<String>,
    /// The further losses after which `meta` and every shard still have a quorum.
    #[serde(default)]
    pub fault_tolerance: FaultToleranceView,
}

impl ClusterView {
    /// Returns the moves, also from the response of a node up to version 0.4.0.
    #[must_use]
    pub fn typed_moves(&self) -> Vec<Move> {
        if self.move_details.is_empty() {
            return self.moves.iter().map(|line| legacy_text::moves::parse(line)).collect();
        }
        self.move_details.iter().map(Move::from).collect()
    }
}

/// The losses that the present voters survive. Unreachable nodes count as already lost.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterFaultTolerance)]
pub struct FaultToleranceView {
    /// Number of nodes that may fail together, whichever they are; null if a Raft group has no quorum.
    #[schema(required)]
    pub nodes: Option<usize>,
    /// Reachable nodes whose loss alone is not survived.
    #[schema(value_type = Vec<u64>)]
    pub critical_nodes: Vec<NodeId>,
    /// Regions whose loss alone is survived.
    pub regions: Vec<String>,
    /// Regions whose loss alone is not survived.
    pub critical_regions: Vec<String>,
    /// The same, for people.
    pub summary: String,
}

/// The number of voters that each shard should have.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterVoters)]
pub struct VotersView {
    /// 3 or 5.
    pub voters: usize,
    /// Set if there are too few active nodes for five voters.
    #[schema(required)]
    pub warning: Option<String>,
}

/// A change of the number of voters per shard.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ClusterVotersRequest)]
pub struct VotersRequest {
    /// 3 or 5.
    #[schema(schema_with = voters_schema)]
    pub voters: usize,
}

fn voters_schema() -> Object {
    ObjectBuilder::new().schema_type(Type::Integer).enum_values(Some([3, 5])).build()
}

/// The move of one Raft group's replicas or leader, or the count of the queued groups.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ClusterMove)]
pub struct MoveView {
    /// The shard; null for `meta`, and for the queued groups.
    #[schema(required, value_type = Option<u32>)]
    pub shard: Option<ShardId>,
    /// `moving`, `catching_up` (it waits for a new replica), `blocked` or `queued`.
    pub state: String,
    /// The next step and its reason, or the reason why there is none.
    pub description: String,
}

impl From<Move> for MoveView {
    fn from(Move { shard, state, description }: Move) -> Self {
        Self { shard, state: state.as_str().to_owned(), description }
    }
}

impl From<&MoveView> for Move {
    fn from(view: &MoveView) -> Self {
        let known = MoveState::ALL.into_iter().find(|state| state.as_str() == view.state);
        // A later version may add states.
        let state = known.unwrap_or(MoveState::Moving);
        Self { shard: view.shard, state, description: view.description.clone() }
    }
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
    /// The reason why other nodes are preferred as leaders, such as "has been short of CPU"; absent if the node is fit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unfit: Option<String>,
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

/// A newly bootstrapped cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrappedCluster {
    /// Cluster name.
    pub name: String,
    /// Name of the first node.
    pub node: String,
    /// Number of shards.
    pub shards: u32,
    /// Peers that were unreachable, if that was allowed.
    pub silent_peers: Vec<String>,
}
