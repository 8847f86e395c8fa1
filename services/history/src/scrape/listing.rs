//! Lists the targets. Every node knows all of them, but only the one that stores a scrape knows its error.

use std::{collections::HashMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use raft::PeerCall;
use serde::{Deserialize, Serialize};

use super::{Target, TargetState};
use crate::{History, Shared};

static CALL: PeerCall<(), Vec<LastScrape>> = PeerCall::postcard("history-last-scrapes");
/// A list without one node's errors is better than a slow one.
const TIMEOUT: Duration = Duration::from_secs(1);
/// With errors of a few hundred bytes, a response stays within a few megabytes.
const MAX_REPORTED: usize = 10_000;

#[derive(Serialize, Deserialize)]
struct LastScrape {
    target: u64,
    at: i64,
    seconds: f64,
    error: Option<String>,
}

pub(crate) fn register(shared: &Arc<Shared>) {
    CALL.register(&shared.shards, Arc::clone(shared), |shared, (), _| async move {
        Ok(last_scrapes(&shared))
    });
}

fn last_scrapes(shared: &Shared) -> Vec<LastScrape> {
    let mut all = Vec::new();
    for ((job, target), known) in shared.targets.all.lock().iter() {
        if let TargetState { at: Some(at), seconds, ref error, .. } = known.state {
            all.push(LastScrape { target: target.id(job), at, seconds, error: error.clone() });
        }
    }
    all.sort_by_key(|scrape| scrape.error.is_none());
    all.truncate(MAX_REPORTED);
    all
}

impl History {
    /// Sets the function that returns why an agent delivers no scrapes.
    pub fn explain_agents_with(
        &self,
        explain: impl Fn(&str) -> Option<String> + Send + Sync + 'static,
    ) {
        self.0.targets.agents.explain.get_or_init(|| Box::new(explain));
    }

    /// Returns all targets that this node has discovered.
    #[must_use]
    pub fn targets(&self) -> Vec<TargetState> {
        self.list(|_, _| ())
    }

    /// Like [`Self::targets`], with the last scrapes of all nodes that respond.
    pub async fn targets_of_cluster(&self) -> Vec<TargetState> {
        let call = |node| CALL.call(&self.0.shards, node, &(), TIMEOUT);
        let calls: Vec<_> = self.0.peers().into_iter().map(call).collect();
        let mut scrapes: Vec<_> = join_all(calls).await.into_iter().flatten().flatten().collect();
        // An agent's previous node has an older one.
        scrapes.sort_by_key(|scrape| scrape.at);
        let latest: HashMap<_, _> = scrapes.iter().map(|scrape| (scrape.target, scrape)).collect();
        self.list(|target, state| {
            let found = latest.get(&target.id(&state.job));
            if let Some(scrape) = found.filter(|scrape| Some(scrape.at) > state.at) {
                state.at = Some(scrape.at);
                state.seconds = scrape.seconds;
                state.error.clone_from(&scrape.error);
            }
        })
    }

    fn list(&self, complete: impl Fn(&Target, &mut TargetState)) -> Vec<TargetState> {
        let targets = &self.0.targets;
        let mut all = Vec::new();
        for ((_, target), known) in targets.all.lock().iter() {
            let mut state = known.state.clone();
            complete(target, &mut state);
            all.push(state);
        }
        let explain = |agent: &str| targets.agents.explain.get()?(agent);
        for state in &mut all {
            if let Some(reason) = state.agent.as_deref().and_then(explain) {
                state.is_unmonitored = true;
                state.error = Some(reason);
            }
        }
        all
    }
}
