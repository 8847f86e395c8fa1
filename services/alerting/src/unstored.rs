//! Pages when the cluster cannot store alerts because the disk is full or there is no quorum.
//!
//! Every node runs two dispatchers of its own for this: one for that problem, and one for the outages that it sees
//! meanwhile. Their alerts carry the node's name, so no two nodes send the same alert.

mod checkpoint;
mod notifier;
mod pipeline;
mod quorum;
mod survivor;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use alerts::{DesiredAlert, Dispatcher, OwnProblem, records};
use model::Millis;
use notifier::Notifier;
use survivor::Survivor;
pub(crate) use survivor::register;
use tokio::{
    task::block_in_place,
    time::{Instant, sleep_until},
};

use crate::{Settings, Shared, display::PROFILE_SOURCE};

const IDLE_INTERVAL: Duration = Duration::from_secs(5);
const ACTIVE_INTERVAL: Duration = Duration::from_secs(1);
/// Short, because a full disk does not recover on its own and stops all checks on a single-node cluster.
const DISK_PENDING_FOR: Millis = Millis::from_secs(10);
/// Longer than a restart or an election takes.
const PENDING_FOR: Millis = Millis::from_secs(60);
const MAX_NAMED_SOURCES: usize = 5;
/// Keeps a flapping condition firing as one alert.
const KEEP_FIRING_FOR: Millis = Millis::from_secs(15);

pub(crate) async fn run(shared: Arc<Shared>) {
    // Alerts from before a restart may have been sent to receivers that only the replica knows.
    block_in_place(|| shared.refresh());
    let mut notifier = Notifier::open(&shared, "node-alerts.json", Clone::clone);
    let mut survivor = Survivor::new(&shared);
    let mut last_pass = Instant::now();
    loop {
        let is_active = notifier.is_active() || survivor.is_active();
        sleep_until(last_pass + if is_active { ACTIVE_INTERVAL } else { IDLE_INTERVAL }).await;
        last_pass = Instant::now();
        tokio::join!(report_problem(&shared, &mut notifier), survivor.step());
    }
}

async fn report_problem(shared: &Shared, notifier: &mut Notifier) {
    let was_full = notifier.dispatcher.lock().alerts().any(|(_, alert)| {
        alert.is_firing() && alert.label(alerts::NAME) == OwnProblem::DiskFull.name()
    });
    let desired = Vec::from_iter(problem(shared, &shared.settings(), was_full).await);
    notifier.dispatcher.lock().raise(
        Dispatcher::SELF_ALERTS,
        desired,
        KEEP_FIRING_FOR,
        notifier.now(),
    );
    if notifier.is_active() {
        notifier.read_silences();
    }
    notifier.notify().await;
    let records = active_records(&notifier.dispatcher.lock());
    if *shared.unstored.lock() != records {
        *shared.unstored.lock() = records;
        *shared.view.lock().await = None;
    }
}

/// Returns the records through which queries see the alerts. Actions do too, so unconfirmed outages are never listed.
fn active_records(dispatcher: &Dispatcher) -> Vec<(String, Arc<[u8]>)> {
    let active = dispatcher.alerts().filter(|(_, alert)| alert.active.is_some());
    active.map(|(id, alert)| records::unstored(id, alert)).collect()
}

/// Returns an alert that says why alerts cannot be stored, unless another node is the leader and can report it.
async fn problem(shared: &Shared, settings: &Settings, was_full: bool) -> Option<DesiredAlert> {
    let (shards, name) = (&shared.shards, shared.node_name());
    let has_leader = quorum::is_reached(shards, None).await;
    let leads = shards.meta_role().borrow().is_leader();
    let alert = |problem: OwnProblem, pending_for: Millis, summary: String| {
        Some(DesiredAlert {
            pending_for,
            ..settings.self_alert(problem, &[("node", &name)], summary)
        })
    };
    if let Some(disk) =
        shards.disk_usage().filter(|disk| disk.full && (was_full || leads || !has_leader))
    {
        let summary = format!(
            "the disk of the node {name} is full, so it stores no check results and no alerts; {}; free space in {}",
            unwatched(shared, settings),
            disk.path.display()
        );
        return alert(OwnProblem::DiskFull, DISK_PENDING_FOR, summary);
    }
    let reason = if shards.is_disk_stalled() && (leads || !has_leader) {
        "its disk does not respond"
    } else if !has_leader {
        "it cannot reach a quorum"
    } else if shared.is_stalled() {
        "its writes are not committed"
    } else {
        return None;
    };
    let summary = format!(
        "the node {name} cannot store alerts, so outages may go unnoticed: {reason}; {}; see `bellwether cluster status`",
        unwatched(shared, settings)
    );
    alert(OwnProblem::AlertingDown, PENDING_FOR, summary)
}

/// Describes what this node does not page for while it cannot commit.
fn unwatched(shared: &Shared, settings: &Settings) -> String {
    if !settings.without_quorum {
        return "nothing is watched meanwhile".to_owned();
    }
    let shards = &shared.shards;
    let sources = shards.shard_ids().flat_map(|shard| shards.local_sources(shard));
    let sources: BTreeSet<_> = sources.filter(|id| id.as_str() != PROFILE_SOURCE).collect();
    let mut all: Vec<_> = sources.iter().take(MAX_NAMED_SOURCES).map(ToString::to_string).collect();
    if sources.len() > MAX_NAMED_SOURCES {
        all.push(format!("{} more sources", sources.len() - MAX_NAMED_SOURCES));
    }
    all.push("missed heartbeats, pushed and absent samples".to_owned());
    format!(
        "not watched meanwhile: {}, and the checks of other nodes, regions and their agents",
        all.join(", ")
    )
}
