//! Pages when the cluster cannot store alerts because the disk is full or there is no quorum.
//!
//! Every node runs its own in-memory dispatcher for this. Its alerts carry the node's name, so no two nodes send the
//! same alert.

use std::{sync::Arc, time::Duration};

use alerts::{DesiredAlert, Dispatcher, LeaderRequest, Now, PostedAlert, records};
use futures_util::future::join_all;
use model::{Millis, ShardTime};
use tokio::time::{Instant, sleep, timeout};

use crate::{Settings, Shared, send::send};

const IDLE_INTERVAL: Duration = Duration::from_secs(5);
const ACTIVE_INTERVAL: Duration = Duration::from_secs(1);
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);
/// Short, because a full disk does not recover on its own and stops all checks on a single-node cluster.
const DISK_PENDING_FOR: Millis = Millis::from_secs(10);
/// Longer than a restart or an election takes.
const PENDING_FOR: Millis = Millis::from_secs(60);
/// Keeps a flapping condition firing as one alert.
const KEEP_FIRING_FOR: Millis = Millis::from_secs(15);
const DISK_FULL: &str = "BellwetherDiskFull";

pub(crate) async fn run(shared: Arc<Shared>) {
    let (began, mut dispatcher) = (Instant::now(), Dispatcher::default());
    let now =
        || Now { time: ShardTime(0).plus(Millis::of(began.elapsed())), wall: shared.shards.now() };
    dispatcher.take_over(0, uuid::Uuid::new_v4().simple().to_string(), now());
    let mut settings = shared.settings();
    loop {
        let is_active = dispatcher.alerts().any(|(_, alert)| alert.active.is_some())
            || dispatcher.groups().next().is_some();
        sleep(if is_active { ACTIVE_INTERVAL } else { IDLE_INTERVAL }).await;
        if !Arc::ptr_eq(&std::mem::replace(&mut settings, shared.settings()), &settings) {
            dispatcher.reconfigure(&settings.dispatch, now());
            dispatcher.retry(true);
        }
        let was_full = dispatcher
            .alerts()
            .any(|(_, alert)| alert.is_firing() && alert.label(alerts::NAME) == DISK_FULL);
        let desired_alert = problem(&shared, &settings, was_full).await;
        if desired_alert.is_some() {
            dispatcher.read_silences(&shared.shards.active_records(records::SILENCE));
        }
        dispatcher.raise(
            Dispatcher::SELF_ALERTS,
            Vec::from_iter(desired_alert),
            KEEP_FIRING_FOR,
            now(),
        );
        dispatcher.advance(&settings.dispatch, now());
        let sends = dispatcher.due_notifications(&settings.dispatch, now()).into_iter().map(
            |mut notification| {
                // Neither an acknowledgement nor an incident can be stored.
                notification.secret.clear();
                notification.alerts.iter_mut().for_each(|(_, alert)| alert.incident = 0);
                send(Arc::clone(&shared), Arc::clone(&settings), notification, None)
            },
        );
        for receipt in join_all(sends).await {
            dispatcher.record_outcome(&receipt, now());
        }
        dispatcher.take_changes();
        let active = dispatcher.alerts().filter(|(_, alert)| alert.active.is_some());
        let records: Vec<_> = active.map(|(id, alert)| records::unstored(id, alert)).collect();
        if *shared.unstored.lock() != records {
            *shared.unstored.lock() = records;
            *shared.view.lock().await = None;
        }
    }
}

/// Returns an alert that says why alerts cannot be stored, unless another node is the leader and can report it.
async fn problem(shared: &Shared, settings: &Settings, was_full: bool) -> Option<DesiredAlert> {
    let (shards, name) = (&shared.shards, shared.node_name());
    let has_leader = matches!(timeout(QUORUM_TIMEOUT, shards.meta_barrier()).await, Ok(Ok(())));
    let leads = shards.meta_role().borrow().is_leader();
    let alert = |alert: &str, pending_for: Millis, summary: String| {
        Some(DesiredAlert {
            pending_for,
            ..settings.self_alert(alert, "critical", &[("node", &name)], summary)
        })
    };
    if let Some(disk) =
        shards.disk_usage().filter(|disk| disk.full && (was_full || leads || !has_leader))
    {
        let summary = format!(
            "the disk of the node {name} is full, so it stores no check results and no alerts; free space in {}",
            disk.path.display()
        );
        return alert(DISK_FULL, DISK_PENDING_FOR, summary);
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
        "the node {name} cannot store alerts, so outages may go unnoticed: {reason}; see `bellwether cluster status`"
    );
    alert("BellwetherAlertingDown", PENDING_FOR, summary)
}

/// Posts an alert while this node is low on memory, which other nodes cannot detect.
pub(crate) async fn report_memory(shared: Arc<Shared>, shortage: impl Fn() -> Option<String>) {
    const INTERVAL: Duration = Duration::from_secs(20);
    let mut since = None;
    loop {
        sleep(INTERVAL).await;
        let (found, now) = (shortage(), shared.shards.now());
        since = found.as_ref().and(since.or(Some(now)));
        let Some((found, since)) =
            found.zip(since).filter(|(_, since)| now.since(*since) >= PENDING_FOR)
        else {
            continue;
        };
        let name = shared.node_name();
        let summary = format!(
            "the node {name} is short of memory and rejects queries: {found}; raise node.memory_limit"
        );
        let DesiredAlert { labels, annotations, generator_url, .. } = shared.settings().self_alert(
            "BellwetherMemoryShort",
            "warning",
            &[("node", &name)],
            summary,
        );
        let posted_alert = PostedAlert {
            labels,
            annotations,
            link: generator_url,
            starts_at: since,
            lasts: Millis::of(INTERVAL * 4),
        };
        // The next iteration retries. A failure to store has its own alert.
        let _ = shared.store_request(&LeaderRequest::Post(vec![posted_alert])).await;
    }
}
