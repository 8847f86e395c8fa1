//! Shares what only one node learns about the store: the leader alone evaluates rules, and each node has its own queue.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use model::NodeId;
use raft::PeerCall;
use serde::{Deserialize, Serialize};
use series::Labels;

use crate::{History, Shared};

static CALL: PeerCall<(), Report> = PeerCall::json_response("history-store-report");
/// Far shorter than the five minutes after which rules miss a series.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Report {
    pub(super) problems: Vec<String>,
    rejected: Vec<BTreeMap<String, String>>,
}

impl History {
    /// Returns the series of which the store has recently rejected samples from any node, with the store's labels.
    #[must_use]
    pub fn rejected_series(&self) -> Vec<Labels> {
        if self.0.external_since().is_none() {
            return Vec::new();
        }
        let state = &self.0.external;
        let mut all = state.losses.lock().rejected_series();
        for series in state.peer_reports.lock().iter().flat_map(|report| &report.rejected) {
            all.push(Labels::of(series.iter().map(|(name, value)| (&**name, &**value))));
        }
        all
    }
}

pub(super) fn register(shared: &Arc<Shared>) {
    CALL.register(&shared.shards, Arc::clone(shared), |shared, (), _| async move {
        let to_map = |labels: Labels| {
            labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
        };
        let rejected = shared.external.losses.lock().rejected_series();
        Ok(Report {
            problems: History(shared).own_store_problems(),
            rejected: rejected.into_iter().map(to_map).collect(),
        })
    });
}

pub(super) async fn run(shared: &Shared) {
    loop {
        let calls: Vec<_> = shared.peers().into_iter().map(|node| fetch(shared, node)).collect();
        let reports = join_all(calls).await;
        *shared.external.peer_reports.lock() = reports.into_iter().flatten().collect();
        raft::next_poll(POLL_INTERVAL).await;
    }
}

/// Returns `None` for a node that is down, which has its own alert.
async fn fetch(shared: &Shared, node: NodeId) -> Option<Report> {
    CALL.call(&shared.shards, node, &(), POLL_INTERVAL).await.ok()
}
