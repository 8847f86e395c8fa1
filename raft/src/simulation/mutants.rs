//! Verifies that the simulation catches each seeded bug, with a history that passes without the bug.

use std::{
    any::Any,
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use model::{NodeId, ShardId};
use tokio::time::Instant;

use super::{
    Cluster,
    bugs::Bug,
    history::{NODES, SHARDS, declare, history},
    run,
};
use crate::{
    command::{CertIdentity, NodeDescription, NodeStanding},
    fixture::{registration, spec},
    shards::Shards,
};

/// Maximum number of histories within which a bug must be caught.
const MAX_HISTORIES: u64 = 200;

#[expect(clippy::print_stderr, reason = "prints which history caught the bug, and how")]
fn is_caught<F: Future<Output = ()>>(bug: &'static str, story: fn() -> F) {
    let first = mutate::seed();
    let with_it = |seed| {
        let _bug = Bug::seed(bug);
        catch_unwind(AssertUnwindSafe(|| run(seed, story()))).err()
    };
    for seed in (0..MAX_HISTORIES).map(|n| first.wrapping_add(n)) {
        if let Some(caught) = with_it(seed) {
            run(seed, story());
            eprintln!(
                "{bug}: caught by the history of seed {seed}: {}",
                panic_message(caught.as_ref())
            );
            return;
        }
    }
    panic!("{bug} is not caught by {MAX_HISTORIES} histories from BELLWETHER_SEED={first} on");
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("a panic")
}

async fn any_history() {
    history().await;
}

#[test]
fn a_result_from_an_ended_term_is_caught() {
    is_caught("bug-ignore-term", any_history);
}

#[test]
fn a_linearizable_read_from_a_deposed_leader_is_caught() {
    is_caught("bug-deposed-reads", any_history);
}

#[test]
fn actors_that_start_before_the_barrier_are_caught() {
    is_caught("bug-no-barrier", any_history);
}

#[test]
fn a_committed_index_that_is_forgotten_at_a_restart_is_caught() {
    is_caught("bug-forget-committed", any_history);
}

#[test]
fn purging_entries_before_the_state_is_durable_is_caught() {
    is_caught("bug-shorten-before-written", any_history);
}

#[test]
fn a_transfer_to_a_lagging_node_is_caught() {
    is_caught("bug-transfer-behind", transfer_to_lagging_node);
}

#[test]
fn reusing_a_node_id_is_caught() {
    is_caught("bug-reuse-node-id", rejoin_after_disk_loss);
}

/// Maximum tolerated duration of a write.
const MAX_WRITE_TIME: Duration = Duration::from_millis(250);

async fn transfer_to_lagging_node() {
    let cluster = Cluster::of(&NODES, SHARDS).await;
    assert!(declare(&cluster, "before").await);
    cluster.isolate(NODES[2]);
    let leader = cluster.node(NODES[0]);
    let write = async |id: &str| {
        let began = Instant::now();
        leader.declare(registration(spec(id)), None).await.unwrap();
        assert!(began.elapsed() < MAX_WRITE_TIME, "{id} took {:?}", began.elapsed());
    };
    write("within").await;
    let group = Shards::group_number(ShardId::of(&"after".parse().unwrap(), SHARDS));
    // The transfer's result does not matter here, only that writes continue.
    let (_, ()) = tokio::join!(leader.transfer(group, NODES[2]), write("after"));
    cluster.close().await;
}

async fn rejoin_after_disk_loss() {
    let cluster = Cluster::of(&NODES, SHARDS).await;
    let first = cluster.node(NODES[0]);
    for (node, name) in [(NODES[1], "n2"), (NODES[2], "n3")] {
        let admitted =
            first.admit_node(format!("key of {node}"), facts(name), cert_identity(name)).await;
        assert_eq!(admitted, Ok(Ok(node)));
    }
    cluster.kill(NODES[2]).await;
    let again =
        first.admit_node("another key".to_owned(), facts("n3"), cert_identity("n3")).await.unwrap();
    assert!(again.is_err(), "a member's name was given to another node: {again:?}");
    let removed =
        first.set_node_state(NODES[2], NodeStanding::Removed, first.removed_node_count()).await;
    assert_eq!(removed, Ok(Ok(())));
    assert_eq!(first.allow_node(NODES[2]).await, Ok(Ok(())));
    let again = first.admit_node("another key".to_owned(), facts("n3"), cert_identity("n3")).await;
    assert_eq!(again, Ok(Ok(NodeId(4))), "an id is used once");
    cluster.close().await;
}

fn cert_identity(name: &str) -> CertIdentity {
    CertIdentity { names: vec![name.to_owned()], ..CertIdentity::default() }
}

fn facts(name: &str) -> NodeDescription {
    NodeDescription {
        name: name.to_owned(),
        region: String::new(),
        zone: String::new(),
        address: String::new(),
        api: String::new(),
        version: String::new(),
    }
}
