//! Starts the support for Kubernetes custom resources, if this build has it.

use std::sync::Arc;

use client::Client;
use history::History;
use pager::Pager;
use probing::ExtendProbe;
use raft::Shards;
use tokio::task::JoinSet;

use super::wiring::Stores;
use crate::config::Config;

/// The tasks run until the returned set is dropped.
#[cfg(feature = "kubernetes")]
pub(super) fn start(
    config: &Config,
    client: &Arc<Client>,
    shards: &Shards,
    history: &History,
    pager: &Pager,
    stores: &Stores,
) -> (ExtendProbe, JoinSet<()>) {
    let shared = super::wiring::shared(config, Arc::clone(client), Some(stores));
    let operator = Arc::new(operator::Operator::new(
        shards.clone(),
        history.clone(),
        shared,
        crate::kinds::CHECKS,
    ));
    operator.report_to(pager);
    let tasks = JoinSet::from_iter([Arc::clone(&operator).run()]);
    (Box::new(move |spec, probe| operator.extend(spec, probe)), tasks)
}

#[cfg(not(feature = "kubernetes"))]
pub(super) fn start(
    _: &Config,
    _: &Arc<Client>,
    _: &Shards,
    _: &History,
    _: &Pager,
    _: &Stores,
) -> (ExtendProbe, JoinSet<()>) {
    (Box::new(|_, probe| probe), JoinSet::new())
}
