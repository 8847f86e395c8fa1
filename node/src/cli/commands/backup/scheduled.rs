//! One scheduled backup, and the deletion of older ones. [`crate::backup`] decides when it runs.
//!
//! Invariant: a backup is deleted only if the schedule of this cluster, in this incarnation, made it, and a later one
//! has been read back. So a restored copy of a cluster never deletes the backups of the original.

use cli::error::CliError;
use tracing::info;

use super::{
    create::create,
    manifest::{Manifest, scheduled_prefix},
    pick::{self, BackupEntry, State},
    store,
    target::Target,
};
pub(crate) use super::{
    encryption::normalize_recipients, source::LocalNode, store::check_location, target::Control,
};
use crate::backup::Settings;

/// A complete scheduled backup.
pub(crate) struct Saved {
    /// Its directory or URL.
    pub(crate) backup: String,
    /// The reason why older backups were not deleted.
    pub(crate) retention_error: Option<String>,
}

/// Creates a backup and applies `keep`. Blocks the thread.
///
/// # Errors
///
/// The reason why there is no new backup.
pub(crate) fn run(
    node: &LocalNode,
    settings: &Settings,
    control: &Control,
) -> Result<Saved, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("cannot start a runtime: {error}"))?;
    let saved = runtime.block_on(Box::pin(back_up(node, settings, control)));
    runtime.shutdown_background();
    saved.map_err(|error| error.to_string())
}

async fn back_up(
    node: &LocalNode,
    settings: &Settings,
    control: &Control,
) -> Result<Saved, CliError> {
    let store = store::open(&settings.destination)?;
    let target = Target {
        store: store.as_ref(),
        recipients: &settings.recipients,
        with_samples: true,
        control: Some(control),
    };
    let manifest = match unrecorded(node, settings, &target).await {
        Some(manifest) => manifest,
        None => Box::pin(create(node, &target)).await?,
    };
    let directory = manifest.directory_name();
    let backup = store.display_path(&directory);
    Manifest::read(target.store, &directory)
        .await?
        .unwrap_or_else(|| {
            Err(format!("{backup} has disappeared; check the destination's storage"))
        })
        .map_err(CliError::Failed)?;
    let pruned = prune(&target, &manifest, settings.keep).await;
    Ok(Saved { backup, retention_error: pruned.err().map(|error| error.to_string()) })
}

/// Finds a backup for the latest scheduled time, which a leader has finished but could not record.
async fn unrecorded(
    node: &LocalNode,
    settings: &Settings,
    target: &Target<'_>,
) -> Option<Manifest> {
    // The destination may not exist yet. Writing to it reports any other error.
    let all = pick::all(target.store).await.ok()?;
    let now = node.shards.now();
    all.into_iter().rev().find_map(|backup| {
        let State::Complete(manifest) = backup.state else { return None };
        let is_current = manifest.scheduled
            && manifest.cluster == *node.shards.cluster()
            && manifest.directory_name() == backup.directory
            && manifest.age_recipients == settings.recipients
            && manifest.made_at <= now
            && settings.calendar.after(manifest.made_at).is_some_and(|next| next > now);
        is_current.then_some(*manifest)
    })
}

async fn prune(target: &Target<'_>, newest: &Manifest, keep: usize) -> Result<(), CliError> {
    let all = pick::all(target.store).await?;
    for directory in expired(&all, newest, keep) {
        target.advance()?;
        target.store.remove(directory).await?;
        info!(backup = %target.store.display_path(directory), "deleted an old backup");
    }
    Ok(())
}

/// Selects the directories to delete from `all`, which is sorted oldest first. No backup needs the files of another.
fn expired<'a>(all: &'a [BackupEntry], newest: &Manifest, keep: usize) -> Vec<&'a str> {
    let prefix = scheduled_prefix(&newest.cluster);
    let newest_name = newest.directory_name();
    let is_older = |name: &str| {
        name.starts_with(&prefix) && name.len() == newest_name.len() && *name < *newest_name
    };
    let has_all_samples =
        |manifest: &Manifest| manifest.samples.as_ref().is_some_and(|samples| samples.complete);
    let mut kept = vec![newest];
    let mut expired = Vec::new();
    for backup in all.iter().rev().filter(|backup| is_older(&backup.directory)) {
        match &backup.state {
            State::Complete(manifest) if manifest.cluster == newest.cluster => {
                // A leader with a gap in its history must not replace the last backup that has none.
                let fills_gap =
                    has_all_samples(manifest) && !kept.iter().copied().any(has_all_samples);
                if kept.len() < keep || fills_gap {
                    kept.push(manifest);
                } else {
                    expired.push(backup.directory.as_str());
                }
            }
            State::Unfinished => expired.push(backup.directory.as_str()),
            State::Complete(_) | State::Unusable(_) => {}
        }
    }
    expired
}

#[cfg(test)]
mod tests {
    use model::{WallTime, event::ClusterIdentity};

    use super::*;
    use crate::cli::commands::backup::manifest::Samples;

    fn scheduled(day: i64) -> Manifest {
        let cluster =
            ClusterIdentity { id: uuid::Uuid::from_u128(7), incarnation: 1, name: "c".into() };
        let mut manifest = Manifest::new("1.2.3".into(), cluster, 1);
        manifest.made_at = WallTime(day * 86_400_000);
        manifest.scheduled = true;
        manifest.samples = Some(Samples { index: 0, complete: true, downloaded: 0, files: vec![] });
        manifest
    }

    fn entry(day: i64, change: impl FnOnce(&mut Manifest)) -> BackupEntry {
        let mut manifest = scheduled(day);
        change(&mut manifest);
        BackupEntry {
            directory: manifest.directory_name(),
            state: State::Complete(Box::new(manifest)),
        }
    }

    fn name(day: i64) -> String {
        scheduled(day).directory_name()
    }

    #[test]
    fn only_older_scheduled_backups_of_this_cluster_expire_and_only_complete_ones_count() {
        let all = [
            entry(1, |manual| manual.scheduled = false),
            entry(2, |other| other.cluster.id = uuid::Uuid::from_u128(8)),
            entry(3, |restored| restored.cluster.incarnation = 2),
            BackupEntry { directory: name(4) + "-pinned", ..entry(4, |_| ()) },
            entry(5, |_| ()),
            entry(6, |_| ()),
            BackupEntry { directory: name(7), state: State::Unfinished },
            BackupEntry { directory: name(8), state: State::Unusable(String::new()) },
            entry(9, |_| ()),
            // From a node whose clock was ahead.
            entry(99, |_| ()),
        ];
        assert_eq!(expired(&all, &scheduled(9), 2), [name(7), name(5)]);
    }

    #[test]
    fn the_last_backup_with_all_samples_outlives_keep() {
        let mut newest = scheduled(3);
        newest.samples.as_mut().unwrap().complete = false;
        assert_eq!(expired(&[entry(1, |_| ()), entry(2, |_| ())], &newest, 1), [name(1)]);
    }
}
