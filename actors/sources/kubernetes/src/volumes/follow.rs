//! Polls the kubelets for volume usage, a few at a time.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::{StreamExt, future::BoxFuture, stream};
use kit::source::Sight;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout, timeout_at},
};

use super::{
    FEED, Room,
    kubelets::{Place, Way},
    summary,
};
use crate::{
    Kind, Name, World,
    claims::Claim,
    nodes::Node,
    pods::Pod,
    reasons::Trouble,
    session::{self, Session},
    watch::Round,
};

const EVERY: Duration = Duration::from_secs(60);
/// Number of concurrent kubelet requests, and the timeout of each.
const AT_ONCE: usize = 8;
const ANSWER: Duration = Duration::from_secs(10);
/// Time limit of a round; the next round starts with the kubelets that were skipped. PVCs are not synced until the
/// first round ends.
const LONGEST: Duration = Duration::from_secs(30);
/// Poll interval while waiting for nodes, pods and PVCs to sync.
const MOMENT: Duration = Duration::from_secs(1);

/// Polls until dropped.
pub(crate) async fn follow(round: Round<'_>) {
    let haste = round.cluster.haste;
    let mut sessions = round.cluster.sessions.subscribe();
    let mut turn = 0;
    loop {
        let session = session::answering(&mut sessions).await;
        let one = async {
            look(round, &session, &mut turn).await;
            sleep(EVERY / haste).await;
        };
        // After an API server outage, PVCs wait for the next round, so start it as soon as possible.
        tokio::select! {
            biased;
            () = session::silent(&mut sessions) => {}
            () = one => {}
        }
    }
}

/// Runs one round, starting with the node at index `turn`.
async fn look(round: Round<'_>, session: &Session, turn: &mut usize) {
    let Round { cluster, listener, .. } = round;
    while cluster.world.read().is_opening() {
        sleep(MOMENT / cluster.haste).await;
    }
    let mut places = cluster.world.read().mounting();
    let first = turn.checked_rem(places.len()).unwrap_or_default();
    places.rotate_left(first);
    let (found, trouble) = ask(session, &places, (turn, cluster.haste)).await;
    let (changed, is_news) = {
        let mut world = cluster.world.write();
        (world.fill(found, trouble), world.sights.set(FEED, None, Sight::Sees))
    };
    cluster.tell(listener, &changed);
    if is_news {
        listener.turned();
        cluster.tell_all::<Claim>(listener);
    }
}

/// Queries each kubelet and advances `turn`. Returns an error only if no kubelet responded.
async fn ask(
    session: &Session,
    places: &[Place],
    (turn, haste): (&mut usize, u32),
) -> (BTreeMap<Name, Room>, Option<Trouble>) {
    let mut found = BTreeMap::new();
    if places.is_empty() {
        return (found, None);
    }
    let way = match Way::open(session).await {
        Ok(way) => way,
        Err(trouble) => return (found, Some(trouble)),
    };
    let (mut trouble, mut has_heard) = (None, false);
    let until = Instant::now() + LONGEST / haste;
    let ask = |place| -> BoxFuture<'_, _> { Box::pin(ask_one(&way, place, ANSWER / haste)) };
    let answers: Vec<_> = places.iter().map(ask).collect();
    let mut answers = stream::iter(answers).buffer_unordered(AT_ONCE);
    while let Ok(Some(answer)) = timeout_at(until, answers.next()).await {
        *turn += 1;
        match answer {
            Ok(rooms) => {
                has_heard = true;
                found.extend(rooms);
            }
            Err(why) => trouble = Some(why),
        }
    }
    (found, trouble.filter(|_| !has_heard))
}

async fn ask_one(
    way: &Way<'_>,
    place: &Place,
    limit: Duration,
) -> Result<BTreeMap<Name, Room>, Trouble> {
    let node = place.0.short();
    let silent = |_| Trouble::Theirs(format!("the kubelet on node {node} is not responding"));
    let answer = timeout(limit, way.ask(place)).await.map_err(silent)??;
    // The response may be large, and parsing it must not block the watches.
    let read = spawn_blocking(move || summary::read(&answer)).await;
    let unreadable = |error: &dyn std::fmt::Display| {
        Trouble::Theirs(format!("the response of the kubelet on node {node} cannot be read: {error}"))
    };
    read.map_err(|crash| unreadable(&crash))?.map_err(|error| unreadable(&error))
}

impl World {
    /// Returns true until nodes, pods and PVCs have been listed.
    fn is_opening(&self) -> bool {
        let kinds = [Node::SERVED, Pod::SERVED, Claim::SERVED];
        kinds.iter().any(|served| self.sights.alone(served.plural) == Sight::Opening)
    }

    /// Returns the nodes that mount PVCs.
    fn mounting(&self) -> Vec<Place> {
        let pods = self.all::<Claim>().flat_map(|claim| self.referring::<Pod>(&claim.name));
        let names: BTreeSet<Name> = pods.filter_map(|pod| pod.mounts_on()).collect();
        let nodes = names.iter().filter_map(|name| self.get::<Node>(name));
        nodes.map(|node| (node.name.clone(), node.status.kubelet())).collect()
    }
}
