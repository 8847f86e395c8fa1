//! The handlers for requests from other nodes.

use std::sync::Arc;

use futures_util::future::FutureExt;
use model::NodeId;
use net::{Host, Joined, Joining, Outcome, Standing};
use raft::{NodeStanding, Refusal, Shards, Shown};

use super::lost::Lost;

/// Builds the peer request handlers of a cluster member.
pub(super) fn host(shards: &Shards, name: &str, replaces: bool) -> Host {
    let (answering, admitting, barring) = (shards.clone(), shards.clone(), shards.clone());
    let (joining, standing, reaching) = (shards.clone(), shards.clone(), shards.clone());
    let lost = Arc::new(Lost::new(replaces));
    Host {
        name: name.to_owned(),
        answer: Arc::new(move |from, group, body| {
            let shards = answering.clone();
            async move { shards.answer_peer(from, group, &body).await }.boxed()
        }),
        admit: Arc::new(move |node, name, shown| {
            admitting.acquaintance(node, name, shown).map_err(|stranger| stranger.to_string())
        }),
        bar: Arc::new(move |shown| barring.barred(shown).map(|refusal| refusal.to_string())),
        reached: Arc::new(move |node| reaching.reached(node)),
        join: Arc::new(move |request, shown| {
            let (shards, lost) = (joining.clone(), Arc::clone(&lost));
            async move { join(&shards, &lost, request, shown).await }.boxed()
        }),
        standing: Arc::new(move || Standing::Member(membership(&standing, standing.node_id()))),
    }
}

async fn join(shards: &Shards, lost: &Lost, request: Joining, shown: Shown) -> Outcome {
    let cluster = &shards.cluster().name;
    if request.cluster_name != *cluster {
        return Outcome::Refused(format!(
            "this is cluster {cluster:?}, but {} is configured for {:?}; correct cluster.name or peers",
            request.facts.name, request.cluster_name
        ));
    }
    let Joining { key, member, facts, .. } = request;
    let name = facts.name.clone();
    let mut admitted = shards.admit_node(key.clone(), facts.clone(), shown.clone()).await;
    if let Ok(Err(Refusal::NodeName(_, former))) = &admitted
        && lost.replaced
    {
        if let Err(why) = lost.replace(shards, *former, &shown).await {
            return Outcome::Later(format!("node {former} is already named {name}: {why}"));
        }
        admitted = shards.admit_node(key, facts, shown).await;
    }
    match admitted {
        Ok(Ok(node)) if !member && votes(shards, node) => Outcome::Refused(format!(
            "{name} is a voter in this cluster as node {node}, but has lost its log and its voting record; stop \
             it, replace it (bellwether cluster replace {name}), and start it with an empty data_dir, so that it \
             joins as a new node"
        )),
        Ok(Ok(node)) => Outcome::Joined(membership(shards, node)),
        Ok(Err(refusal @ Refusal::NodeName(..))) => Outcome::Refused(format!(
            "{refusal}; if that node is lost, replace it with this one: bellwether cluster replace {name}"
        )),
        Ok(Err(refusal)) => Outcome::Refused(refusal.to_string()),
        Err(error) => Outcome::Later(error.to_string()),
    }
}

/// Returns true if a node is a voter in any group known here. A newly joined node is not: it is promoted once it has
/// caught up.
fn votes(shards: &Shards, node: NodeId) -> bool {
    shards.node_report().groups.values().any(|group| group.voters.contains(&node))
}

fn membership(shards: &Shards, node: NodeId) -> Joined {
    let cluster = shards.cluster().clone();
    Joined { cluster, shards: shards.shard_count(), node, members: members(shards) }
}

/// Returns the current members and their addresses.
pub(super) fn members(shards: &Shards) -> Vec<net::Member> {
    let nodes = shards.nodes().into_iter();
    let here = nodes.filter(|(_, record)| {
        record.standing != NodeStanding::Removed && !record.facts.address.is_empty()
    });
    here.map(|(node, record)| net::Member {
        node,
        name: record.facts.name,
        address: record.facts.address,
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use raft::{NodeFacts, Options};

    use super::*;

    #[tokio::test]
    async fn a_voter_that_has_lost_its_log_does_not_get_its_id_back() {
        let shards = Shards::open(Options::in_memory("home", 1)).await.unwrap();
        let facts = NodeFacts { name: "n1".to_owned(), ..NodeFacts::default() };
        shards.describe_self(facts.clone()).await.unwrap().unwrap();
        // The only voter here is the bootstrap node, which has no join key.
        let (key, cluster_name) = (String::new(), "home".to_owned());
        let known = Joining { key, cluster_name, member: true, facts };
        assert_eq!(let_in(&shards, known.clone()).await, Some(NodeId(1)));
        let again = Joining { member: false, ..known.clone() };
        let answer = join(&shards, &Lost::default(), again, Shown::default()).await;
        let Outcome::Refused(why) = answer else { panic!("{answer:?}") };
        assert!(why.contains("bellwether cluster replace n1"), "{why}");
        // A node that missed the response retries, and is not a voter yet.
        let facts = NodeFacts { name: "n2".to_owned(), ..NodeFacts::default() };
        let fresh = Joining { key: "k2".to_owned(), member: false, facts, ..known };
        assert_eq!(let_in(&shards, fresh.clone()).await, Some(NodeId(2)));
        assert_eq!(let_in(&shards, fresh).await, Some(NodeId(2)));
        shards.close().await;
    }

    async fn let_in(shards: &Shards, request: Joining) -> Option<NodeId> {
        let names = vec![request.facts.name.clone()];
        let shown = Shown { names, ..Shown::default() };
        match join(shards, &Lost::default(), request, shown).await {
            Outcome::Joined(joined) => Some(joined.node),
            _ => None,
        }
    }
}
