//! A group rejects invalid messages from a faulty node and keeps working.

use model::{NodeId, ShardId};
use openraft::type_config::async_runtime::watch::WatchReceiver;

use super::message::{Append, Ballot, Piece, Request, Response, Transfer, decode, encode};
use crate::{
    command::Command,
    fixture::{registration, spec},
    node::query::Consistency,
    shards::Shards,
    simulation::{Cluster, run},
    store::types::{Applied, LEAP, StoredLogId, StoredVote},
};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
/// The first node leads all groups.
const LEADER: NodeId = NODES[0];
const FOLLOWER: NodeId = NODES[1];
const FAULTY: NodeId = NODES[2];
const SHARD: ShardId = ShardId(0);

/// Sends a request as the faulty node.
async fn say(cluster: &Cluster, to: NodeId, request: &Request) -> Result<Response, String> {
    tell(cluster, (FAULTY, to), request).await
}

async fn tell(
    cluster: &Cluster,
    (from, to): (NodeId, NodeId),
    request: &Request,
) -> Result<Response, String> {
    let (body, group) = (encode(request, 0), Shards::group_number(SHARD));
    let answer = cluster.node(to).answer_peer(from, group, &body).await?;
    Ok(decode(&answer).unwrap())
}

async fn refused(cluster: &Cluster, to: NodeId, request: &Request, why: &str) {
    let answer = say(cluster, to, request).await;
    assert!(answer.as_ref().is_err_and(|text| text.contains(why)), "{request:?}: {answer:?}");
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
async fn goes_on(cluster: &Cluster) {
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
    let applied = Applied { last: Some(last), ..Applied::default() };
    Request::Piece(Piece { vote, applied, total, offset: 0, bytes: vec![0; 9] })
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
            unheard: u32::MAX,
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
fn a_term_that_no_elections_lead_to_is_refused_and_the_group_goes_on() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        for far in [u64::MAX, u64::MAX - 1, 1 << 62, 1 << 40] {
            for request in all(far, StoredLogId { term: 1, index: 1 }) {
                for to in [LEADER, FOLLOWER] {
                    refused(&cluster, to, &request, "implausible term jump").await;
                }
            }
        }
        let next = term(&cluster, FOLLOWER) + 1;
        for request in all(next, StoredLogId { term: 1, index: u64::MAX }) {
            refused(&cluster, FOLLOWER, &request, "impossible log id").await;
        }
        goes_on(&cluster).await;
        cluster.close().await;
    });
}

#[test]
fn nobody_votes_or_leads_in_the_name_of_another() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let of = |node: NodeId| StoredVote { term: 9, node: node.0, committed: false };
        for node in [LEADER, FOLLOWER, NodeId(9)] {
            let ballot = Ballot { vote: of(node), last: None, transfer: true };
            refused(&cluster, FOLLOWER, &Request::Vote(ballot), "node 3 cannot have").await;
        }
        goes_on(&cluster).await;
        cluster.close().await;
    });
}

#[test]
fn a_term_at_the_edge_leaves_nobody_behind() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let edge = term(&cluster, FOLLOWER) + LEAP;
        let vote = StoredVote { term: edge, node: FAULTY.0, committed: false };
        let last = Some(StoredLogId { term: edge, index: 1 << 20 });
        let ballot = Ballot { vote, last, transfer: true };
        let voted = say(&cluster, FOLLOWER, &Request::Vote(ballot)).await.unwrap();
        assert!(matches!(voted, Response::Voted { granted: true, .. }), "{voted:?}");
        cluster.settle().await;
        goes_on(&cluster).await;
        assert!(term(&cluster, LEADER) > edge);
        cluster.close().await;
    });
}

#[test]
fn what_meta_never_gave_and_what_only_leaders_propose_is_refused() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let (name, window) = ("w".to_owned(), None);
        let (specs, parts) = (Vec::new(), 0);
        for (command, why) in [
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
            // Sent as the bootstrap node, the only one that may load a configuration file.
            let request = Request::Propose(command.into());
            let answer = tell(&cluster, (LEADER, FOLLOWER), &request).await;
            assert!(
                answer.as_ref().is_err_and(|text| text.contains(why)),
                "{request:?}: {answer:?}"
            );
        }
        let (founder, other) = (cluster.node(LEADER), cluster.node(FOLLOWER));
        let loaded = founder.load_config("digest", "{}", "test", &[spec("declared")]).await;
        assert_eq!(loaded.unwrap().version, 1);
        let found = other.get(&"declared".parse().unwrap(), Consistency::Linearizable).await;
        assert!(found.unwrap().value.is_some(), "the configuration is visible on another node");
        goes_on(&cluster).await;
        cluster.close().await;
    });
}

#[test]
fn pieces_of_a_snapshot_are_kept_of_the_leader_alone() {
    run(1, async {
        let cluster = Cluster::of(&NODES, 1).await;
        let last = StoredLogId { term: 1, index: 1 << 20 };
        let now = term(&cluster, FOLLOWER);
        for term in [now, now + 1] {
            let vote = StoredVote { term, node: FAULTY.0, committed: true };
            refused(&cluster, FOLLOWER, &piece(vote, 8 << 30, last), "not this replica's leader").await;
        }
        goes_on(&cluster).await;
        cluster.close().await;
    });
}
