//! `bellwether backup restore`: builds a data directory from which a node bootstraps the restored cluster.

use std::{
    fs, io,
    os::unix::fs::{MetadataExt as _, lchown},
    path::Path,
};

use cli::{
    error::{CliError, Verdict},
    output::{Output, note},
    text::now,
};
use model::{Millis, WallTime, event::ClusterIdentity, health::RULES};
use raft::{BackupRestorer, GroupName, RestoreError};
use rustix::process::geteuid;
use serde_json::json;

use super::{
    encryption::Identities,
    list::summary,
    manifest::Manifest,
    pick, samples,
    store::{self, Store, path},
};
use crate::config::{Config, ConfigInputs};

/// Samples expire by whole days, so any history has some that are slightly older than its retention.
const RETENTION_SLACK: Millis = Millis(2 * 86_400_000);

/// Restores a backup into the data directory of a configuration.
pub(super) async fn run(
    location: &str,
    config_inputs: &ConfigInputs,
    identity: Option<&Path>,
    with_samples: bool,
    output: &Output,
) -> Result<Verdict, CliError> {
    let failed = CliError::Failed;
    let (config, _) =
        Config::load_offline(config_inputs).map_err(|invalid| failed(invalid.to_string()))?;
    let store = store::open(location)?;
    let (dir, mut manifest) = pick::newest(store.as_ref()).await?;
    manifest.samples.take_if(|_| !with_samples);
    let backup = store.display_path(&dir);
    check_compatible(&manifest, &config).map_err(|reason| failed(format!("{backup} {reason}")))?;
    let identities = Identities::load(identity, &backup, &manifest.age_recipients)?;
    let directory = &config.node.data_dir;
    let restored = restore(store.as_ref(), (&dir, &manifest), &identities, &config).await?;
    chown_to_owner(directory).map_err(|error| {
        failed(format!("{} is restored, but is still owned by root: {error}", directory.display()))
    })?;
    let message = format!("restored {}: {}", directory.display(), summary(&manifest));
    let value = json!({"backup": backup, "data_dir": directory, "cluster": restored});
    output.show(&value, |_| vec![directory.display().to_string()], |_| format!("{message}\n"))?;
    let others = if config.peers.addresses.is_empty() {
        ""
    } else {
        "; once it runs, start each other node with an empty data_dir, and they will join automatically"
    };
    note(&format!("start this node first{others}"));
    Ok(Verdict::Good)
}

async fn restore(
    store: &dyn Store,
    (dir, manifest): (&str, &Manifest),
    identities: &Identities,
    config: &Config,
) -> Result<ClusterIdentity, CliError> {
    let failed = |error: RestoreError| CliError::Failed(error.to_string());
    let (cluster, directory) = ((&manifest.cluster, manifest.shards), &config.node.data_dir);
    let mut backup_restorer =
        BackupRestorer::begin(directory, cluster, &config.node.name, now()).map_err(failed)?;
    note(&format!("restoring {} into {}", store.display_path(dir), directory.display()));
    for part in &manifest.files {
        let packed = pick::part(store, dir, part, identities).await?;
        let named = |error: RestoreError| {
            let file = store.display_path(&path(dir, &part.name));
            CliError::Failed(format!("{file}: {error}; nothing was restored"))
        };
        backup_restorer.add_group(&packed).map_err(named)?;
        if packed.contents.group == 0 {
            let missing_keys = config.keyring.missing_for(&packed);
            let missing_keys =
                missing_keys.map_err(|source| named(RestoreError::Group { group: 0, source }))?;
            missing_keys.iter().for_each(|id| note_missing_key(id));
        }
    }
    let oldest = samples::restore(store, (dir, manifest), identities, directory).await?;
    let restored = backup_restorer.finish().map_err(failed)?;
    if let Some(oldest) = oldest {
        note_expiry(oldest, config.shared.settings.history.retention);
    }
    Ok(restored)
}

/// Only warns, because everything else must remain restorable after a key is lost.
fn note_missing_key(id: &str) {
    note(&format!(
        "warning: the backup needs the key {id}, which is not in `encryption.key_file`; add it before you start the \
         node, or stored secrets, receivers, scrape jobs and applied settings will not work"
    ));
}

/// Warns if the node is going to delete samples that were just restored.
fn note_expiry(oldest: WallTime, retention: Millis) {
    if now().since(oldest.plus(RETENTION_SLACK)) > retention {
        note(&format!(
            "the samples go back to {oldest}, and the node deletes those older than {retention}; to keep them, raise \
             history.retention before you start it"
        ));
    }
}

/// Returns the first Raft group that has no file in the backup.
pub(super) fn missing(manifest: &Manifest) -> Option<GroupName> {
    let has = |group: &u64| manifest.files.iter().any(|file| file.contents.group == *group);
    (0..=u64::from(manifest.shards)).find(|group| !has(group)).map(GroupName)
}

/// Checks that the backup is compatible with this binary and configuration.
fn check_compatible(manifest: &Manifest, config: &Config) -> Result<(), String> {
    let (known, (name, shards)) = (RULES, (&manifest.cluster.name, manifest.shards));
    if manifest.rules > known {
        return Err(format!(
            "uses version {} of the health rules, but this binary supports up to {known}; restore it with \
             version {} or later",
            manifest.rules, manifest.version
        ));
    }
    if *name != config.cluster.name {
        return Err(format!(
            "is a backup of cluster {name}, but the configuration has {}; choose another backup, or set \
             cluster.name to {name}",
            config.cluster.name
        ));
    }
    if shards != config.cluster.shards {
        return Err(format!(
            "has {shards} shards, but the configuration has {}; set cluster.shards to {shards}",
            config.cluster.shards
        ));
    }
    match missing(manifest) {
        Some(missing) => Err(format!("has no {missing}; use another backup")),
        None => Ok(()),
    }
}

/// When root restores into another user's directory, gives the files to that user so that their node can read them.
fn chown_to_owner(directory: &Path) -> io::Result<()> {
    let owner = fs::metadata(directory)?;
    if !geteuid().is_root() || owner.uid() == 0 {
        return Ok(());
    }
    let mut waiting = vec![directory.to_owned()];
    while let Some(dir) = waiting.pop() {
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            lchown(&path, Some(owner.uid()), Some(owner.gid()))?;
            waiting.extend(Some(path).filter(|path| path.is_dir() && !path.is_symlink()));
        }
    }
    Ok(())
}
