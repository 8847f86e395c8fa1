//! Startup steps before any group runs: checking the identity and the disk space, and opening the logs.

use std::{io, path::Path, sync::Arc};

use futures_util::{StreamExt, stream};
use model::NodeId;
use tracing::info;
use uuid::Uuid;

use super::Options;
use crate::{
    base::error::OpenError,
    failpoint,
    group::{Group, PurgePolicy, Shared, load, machine::Replica, workers::Workers},
    store::{
        disk::{Disk, RocksDisk},
        disk_space::{DiskGauge, DiskSpace, gauge_of},
        identity::{DirectoryLock, Identity},
        keys::Keys,
        log::LogStore,
        permissions::{STORE, make_private},
        types::read_applied,
        watermark::Watermarks,
        watermark_writer::{self, WatermarkState},
    },
};

pub(super) fn identify(options: &Options) -> Result<Identity, OpenError> {
    let fresh = || match &options.joins {
        None => Identity::bootstrap(&options.cluster_name, options.shards, new_id(options)),
        Some(joins) => Identity::joined(&joins.cluster, options.shards, joins.node),
    };
    let Some(directory) = options.data_dir.as_deref() else { return Ok(fresh()) };
    if let Some(identity) = Identity::read(directory)? {
        identity.check(directory, &options.cluster_name, options.shards)?;
        if identity.founded && !options.standalone && !directory.join(STORE).exists() {
            return Err(OpenError::StoreLost(directory.join(STORE)));
        }
        if let Some(joins) = &options.joins {
            identity.check_node(directory, &joins.cluster, joins.node)?;
        }
        let Some(upgraded) = identity.upgraded() else { return Ok(identity) };
        info!("upgrading the format of the data directory; older versions will no longer open it");
        // Write this first: an older version would mistake the new records for corruption.
        upgraded.write(directory)?;
        return Ok(upgraded);
    }
    // The identity is written before the store, or after it by a restore. A store without one is incomplete.
    if directory.join(STORE).exists() {
        return Err(OpenError::IdentityMissing(directory.join(STORE)));
    }
    let identity = fresh();
    identity.write(directory)?;
    Ok(identity)
}

/// Starts a new cluster incarnation for `--accept-data-loss`. Only a sole voter may do so, since other nodes would
/// reject this one afterwards.
pub(super) fn accept_loss<'a>(
    identity: Identity,
    options: &Options,
    groups: impl Iterator<Item = (&'a LogStore, &'a Arc<Replica>)>,
) -> Result<Identity, OpenError> {
    let accepts = options.accept_data_loss && identity.founded;
    let Some(directory) = options.data_dir.as_deref().filter(|_| accepts) else {
        return Ok(identity);
    };
    for (log, replica) in groups {
        let newer = log.members_from(replica.last().map_or(0, |last| last.index + 1));
        let newer = newer.map_err(|damaged| OpenError::Corrupt(damaged.to_string()))?;
        let voters = newer.unwrap_or_else(|| replica.members()).voters();
        if voters.is_empty() && !identity.is_bootstrap_node() {
            return Err(OpenError::StoreLost(directory.join(STORE)));
        }
        let mut voters = voters.into_iter().map(NodeId);
        if let Some(other) = voters.find(|voter| *voter != identity.node_id) {
            return Err(OpenError::NotSoleVoter { node: identity.node_id, other });
        }
    }
    let renewed = identity.next_incarnation(options.clock.wall());
    renewed.write(directory)?;
    Ok(renewed)
}

fn new_id(_options: &Options) -> Uuid {
    #[cfg(test)]
    if _options.simulated.is_some() {
        return Uuid::from_u128(7);
    }
    Uuid::new_v4()
}

pub(super) fn start_workers(options: &Options, disk: &Arc<dyn Disk>) -> Result<Workers, OpenError> {
    let fatal = Arc::clone(&options.fatal);
    #[cfg(test)]
    if let Some(simulated) = &options.simulated {
        return Ok(Workers::simulated(disk, fatal, simulated));
    }
    Workers::start(disk, fatal)
}

/// Returns the log purge policy.
pub(super) fn purge_policy(_options: &Options) -> PurgePolicy {
    #[cfg(test)]
    if let Some(simulated) = &_options.simulated {
        return simulated.purge_policy;
    }
    let soon = |snapshot_after| PurgePolicy { snapshot_after, retained: snapshot_after / 10 };
    failpoint!("snapshot-after").map_or(PurgePolicy::DEFAULT, soon)
}

/// Opens the logs of all groups and checks them before any group starts: one that has lost
/// acknowledged entries must neither vote nor append (SEMANTICS 26).
pub(super) fn open_logs(
    total: u32,
    synced: &Watermarks,
    watermark_state: Option<&WatermarkState>,
    shared: &Shared,
) -> Result<Vec<LogStore>, OpenError> {
    let open = |group| {
        let (disk, clock) = (Arc::clone(&shared.disk), Arc::clone(&shared.clock));
        let Workers { sync, purger, .. } = shared.workers.clone();
        let log = LogStore::open(group, disk, sync, purger, clock, watermark_state.cloned())
            .map_err(|damaged| OpenError::Corrupt(damaged.to_string()))?;
        let applied = read_applied(shared.disk.as_ref(), Keys::new(group));
        let applied = applied.map_err(|damaged| OpenError::Corrupt(damaged.to_string()))?.last;
        watermark_writer::check(synced, group, &log, applied)?;
        Ok(log)
    };
    (0..u64::from(total)).map(open).collect()
}

/// Loads all groups, one per CPU at a time. After an error it waits for the other loads, so that none continues in the
/// background.
pub(super) async fn load_all(
    total: u32,
    shared: &Shared,
    progress: &(dyn Fn(u32, u32) + Send + Sync),
) -> Result<Vec<Arc<Replica>>, OpenError> {
    let at_once = std::thread::available_parallelism().map_or(1, usize::from);
    let groups = stream::iter(0..u64::from(total)).map(|group| load(group, shared));
    let loaded = groups.buffered(at_once).enumerate().map(|(number, replica)| {
        progress(u32::try_from(number + 1).unwrap_or(u32::MAX), total);
        replica
    });
    loaded.collect::<Vec<_>>().await.into_iter().collect()
}

/// Returns all groups, or closes them and returns the first error.
pub(super) async fn all_or_none(
    opened: Vec<Result<Group, OpenError>>,
) -> Result<Vec<Group>, OpenError> {
    if opened.iter().all(Result::is_ok) {
        return opened.into_iter().collect();
    }
    for group in opened.iter().flatten() {
        group.close().await;
    }
    opened.into_iter().collect()
}

/// Measures the disk space of the data directory, and returns it with its gauge.
pub(super) fn measure_disk_space(
    options: &Options,
) -> Result<Option<(Arc<DiskSpace>, DiskGauge)>, OpenError> {
    let Some(directory) = options.data_dir.as_deref() else {
        let Some(gauge) = options.disk_gauge.clone() else { return Ok(None) };
        let space = DiskSpace::measure(Path::new("memory"), options.disk_reserve, &gauge)?;
        return Ok(Some((Arc::new(space), gauge)));
    };
    let gauge = options.disk_gauge.clone().unwrap_or_else(|| gauge_of(directory));
    let space = DiskSpace::measure(directory, options.disk_reserve, &gauge)?;
    Ok(Some((Arc::new(space), gauge)))
}

pub(super) async fn open_disk(
    options: &Options,
    lock: Option<Arc<DirectoryLock>>,
) -> Result<Arc<dyn Disk>, OpenError> {
    if let Some(disk) = &options.disk {
        return Ok(Arc::clone(disk));
    }
    let path = options.data_dir.clone().unwrap_or_default().join(STORE);
    let opened = path.clone();
    let open = move || make_private(&opened).and_then(|()| RocksDisk::open(&opened));
    let disk = tokio::task::spawn_blocking(open)
        .await
        .unwrap_or_else(|panic| Err(io::Error::other(panic)))
        .map_err(|source| match source.kind() {
            io::ErrorKind::InvalidData => {
                OpenError::Corrupt(format!("{}: {source}", path.display()))
            }
            _ => OpenError::Io { path, source },
        })?;
    Ok(Arc::new(disk.holding(lock)))
}
