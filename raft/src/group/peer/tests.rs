//! A group rejects invalid messages from a faulty node and keeps working.

use model::{NodeId, ShardId};
use openraft::type_config::async_runtime::watch::WatchReceiver;

use super::message::{Append, Ballot, Request, Response, SnapshotChunk, Transfer, decode, encode};
use crate::{
    command::Command,
    fixture::{registration, spec},
    groups::query::Consistency,
    shards::Shards,
    simulation::{Cluster, run},
    store::types::{AppliedState, MAX_TERM_JUMP, StoredLogId, StoredVote},
};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
/// The first node leads all groups.
const LEADER: NodeId = NODES[0];
const FOLLOWER: NodeId = NODES[1];
const FAULTY: NodeId = NODES[2];
const SHARD: ShardId = ShardId(0);

/// Sends a request as the faulty node.
async fn send_as_faulty(
    cluster: &Cluster,
    to: NodeId,
    request: &Request,
) -> Result<Response, String> {
    send_from(cluster, (FAULTY, to), request).await
}

async fn send_from(
    cluster: &Cluster,
    (from, to): (NodeId, NodeId),
    request: &Request,
) -> Result<Response, String> {
    let (body, group) = (encode(request, 0), Shards::group_number(SHARD));
    let response = cluster.node(to).handle_peer_request(from, group, &body).await?;
    Ok(decode(&response).unwrap())
}

async fn assert_rejected(cluster: &Cluster, to: NodeId, request: &Request, reason: &str) {
    let response = send_as_faulty(cluster, to, request).await;
    assert!(
        response.as_ref().is_err_and(|text| text.contains(reason)),
        "{request:?}: {response:?}"
    );
}

fn term(cluster: &Cluster, node: NodeId) -> u64 {
    cluster
        .node(node)
        .groups()
        .group(SHARD)
        .raft
        .server_metrics()
        .borrow_watched()
        .vote
        .leader_id
        .term
}

/// Checks that the group accepts writes before and after a failover, and that all replicas are equal.
async fn assert_still_works(cluster: &Cluster) {
    let declare = async |node, id| {
        cluster.node(node).declare(registration(spec(id)), Some(id.to_owned())).await.unwrap();
    };
    declare(FOLLOWER, "one").await;
    cluster.kill(LEADER).await;
    cluster.wait_for_other_leaders(LEADER).await;
    declare(FAULTY, "two").await;
    cluster.restart_the_dead().await;
    cluster.settle().await;
    cluster.assert_equal();
}

fn piece(vote: StoredVote, total: u64, last: StoredLogId) -> Request {
    let applied_state = AppliedState { last: Some(last), ..AppliedState::default() };
    Request::SnapshotChunk(SnapshotChunk {
        vote,
        applied: applied_state,
        total,
        offset: 0,
        bytes: vec![0; 9],
    })
}

/// Returns every kind of request that contains a term or a log id.
fn all(term: u64, last: StoredLogId) -> Vec<Request> {
    let vote = |committed| StoredVote { term, node: FAULTY.0, committed };
    let ballot = Ballot { vote: vote(false), last: Some(last), transfer: true };
    let append = |previous, committed| {
        let (vote, entries) = (vote(true), Vec::new());
        Request::Append(Append {
            vote,
            previous,
            entries,
            committed,
            quorum_age_ms: u32::MAX,
            slowdown: u32::MAX,
        })
    };
    vec![
        Request::Vote(ballot.clone()),
        Request::PreVote(ballot),
        append(Some(last), None),
        append(None, Some(last)),
        piece(vote(true), 9, last),
        Request::Transfer(Transfer { vote: vote(true), to: FOLLOWER.0, last: Some(last) }),
    ]
}

#[test]
fn an_implausible_term_is_rejected_and_the_group_keeps_working() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        for far in [u64::MAX, u64::MAX - 1, 1 << 62, 1 << 40] {
            for request in all(far, StoredLogId { term: 1, index: 1 }) {
                for to in [LEADER, FOLLOWER] {
                    assert_rejected(&cluster, to, &request, "implausible term jump").await;
                }
            }
        }
        let next = term(&cluster, FOLLOWER) + 1;
        for request in all(next, StoredLogId { term: 1, index: u64::MAX }) {
            assert_rejected(&cluster, FOLLOWER, &request, "impossible log id").await;
        }
        assert_still_works(&cluster).await;
        cluster.close().await;
    });
}

#[test]
fn a_node_cannot_vote_or_lead_under_another_id() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let of = |node: NodeId| StoredVote { term: 9, node: node.0, committed: false };
        for node in [LEADER, FOLLOWER, NodeId(9)] {
            let ballot = Ballot { vote: of(node), last: None, transfer: true };
            assert_rejected(&cluster, FOLLOWER, &Request::Vote(ballot), "node 3 cannot have").await;
        }
        assert_still_works(&cluster).await;
        cluster.close().await;
    });
}

#[test]
fn all_replicas_follow_the_largest_allowed_term_jump() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let edge = term(&cluster, FOLLOWER) + MAX_TERM_JUMP;
        let vote = StoredVote { term: edge, node: FAULTY.0, committed: false };
        let last = Some(StoredLogId { term: edge, index: 1 << 20 });
        let ballot = Ballot { vote, last, transfer: true };
        let voted = send_as_faulty(&cluster, FOLLOWER, &Request::Vote(ballot)).await.unwrap();
        assert!(matches!(voted, Response::Voted { granted: true, .. }), "{voted:?}");
        cluster.settle().await;
        assert_still_works(&cluster).await;
        assert!(term(&cluster, LEADER) > edge);
        cluster.close().await;
    });
}

#[test]
fn unknown_versions_and_leader_only_commands_are_rejected() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let (name, window) = ("w".to_owned(), None);
        let (specs, parts) = (Vec::new(), 0);
        for (command, reason) in [
            (Command::AdoptConfig { version: u64::MAX, parts }, "no configuration has version"),
            (Command::AdoptConfig { version: 1, parts }, "no configuration has version"),
            (Command::StageConfig { version: 1, part: 0, specs }, "no configuration has version"),
            (Command::AdoptConfig { version: 1, parts: u32::MAX }, "parts"),
            (
                Command::AdoptMaintenance { name, version: u64::MAX, window },
                "no maintenance window has version",
            ),
            (Command::RaiseRules(u32::MAX), "only the leader"),
            (Command::TermStarted, "only the leader"),
        ] {
            let request = Request::Propose(command.into());
            let response = send_from(&cluster, (LEADER, FOLLOWER), &request).await;
            assert!(
                response.as_ref().is_err_and(|text| text.contains(reason)),
                "{request:?}: {response:?}"
            );
        }
        let (founder, other) = (cluster.node(LEADER), cluster.node(FOLLOWER));
        let loaded = founder.load_config("digest", "{}", "test", &[spec("declared")]).await;
        assert_eq!(loaded.unwrap().version, 1);
        let found = other.get(&"declared".parse().unwrap(), Consistency::Linearizable).await;
        assert!(found.unwrap().value.is_some(), "the configuration is visible on another node");
        assert_still_works(&cluster).await;
        cluster.close().await;
    });
}

#[test]
fn snapshot_chunks_are_accepted_only_from_the_leader() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let last = StoredLogId { term: 1, index: 1 << 20 };
        let now = term(&cluster, FOLLOWER);
        for term in [now, now + 1] {
            let vote = StoredVote { term, node: FAULTY.0, committed: true };
            assert_rejected(
                &cluster,
                FOLLOWER,
                &piece(vote, 8 << 30, last),
                "not this replica's leader",
            )
            .await;
        }
        assert_still_works(&cluster).await;
        cluster.close().await;
    });
}
