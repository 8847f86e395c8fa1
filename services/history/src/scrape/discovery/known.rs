//! Shares the results of discoveries between nodes. A node that starts while a discovery fails has no previous targets,
//! but must scrape those of the shards that it leads.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use parking_lot::Mutex;
use raft::PeerCall;
use series::Labels;

use super::{LabelPairs, Owner, Reference};
use crate::{Shared, endpoint, failover::MAX_RESPONSE_BYTES};

static CALL: PeerCall<Reference, Vec<LabelPairs>> = PeerCall::postcard("history-known-targets");
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// The targets of each discovery of one owner, by position.
type Lists = Vec<Vec<Labels>>;

/// The targets that this node has discovered, by the owner and its name.
#[derive(Default)]
pub(crate) struct KnownTargets(Mutex<HashMap<(Owner, String), Lists>>);

impl KnownTargets {
    pub(super) fn insert(&self, owner: Owner, name: &str, lists: Lists) {
        self.0.lock().insert((owner, name.to_owned()), lists);
    }

    pub(crate) fn remove(&self, owner: Owner, name: &str) {
        self.0.lock().remove(&(owner, name.to_owned()));
    }

    fn get(&self, Reference { owner, name, index }: Reference) -> Vec<LabelPairs> {
        let all = self.0.lock();
        let targets = all.get(&(owner, name)).and_then(|lists| lists.get(index));
        targets.into_iter().flatten().cloned().map(LabelPairs).collect()
    }
}

/// Serves this node's targets to other nodes.
pub(crate) fn register(shared: &Arc<Shared>) {
    let handler = |shared: Arc<Shared>, reference: Reference, _| async move {
        let targets = shared.targets.discovered.get(reference);
        let size = postcard::serialized_size(&targets).map_err(|error| error.to_string())?;
        if size > MAX_RESPONSE_BYTES {
            return Err(endpoint::too_long(MAX_RESPONSE_BYTES));
        }
        Ok(targets)
    };
    CALL.register_on(shared.threads.handle.clone(), &shared.shards, Arc::clone(shared), handler);
}

/// Returns the longest list that another node has for a discovery. The discovery's own error is reported, so a failed
/// call needs no report.
pub(super) async fn from_peers(shared: &Shared, reference: Reference) -> Vec<Labels> {
    let mut calls = Vec::new();
    for node in shared.peers() {
        calls.push(CALL.call(&shared.shards, node, &reference, CALL_TIMEOUT));
    }
    let longest = join_all(calls).await.into_iter().flatten().max_by_key(Vec::len);
    longest.into_iter().flatten().map(|labels| labels.0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_shared_only_for_the_same_discovery_of_the_same_version_of_a_job() {
        let known = KnownTargets::default();
        let owner = Owner::Job { definition: 1 };
        known.insert(owner, "shop", vec![Vec::new(), vec![Labels::of([("a", "b")])]]);
        let count = |definition, index| {
            let owner = Owner::Job { definition };
            known.get(Reference { owner, name: "shop".to_owned(), index }).len()
        };
        assert_eq!([count(1, 1), count(1, 0), count(1, 2), count(2, 1)], [1, 0, 0, 0]);
        known.remove(owner, "shop");
        assert_eq!(count(1, 1), 0);
    }
}
