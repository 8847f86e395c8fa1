//! Selects a backup: the given one, or the newest in the given location.

use std::collections::BTreeMap;

use cli::{error::CliError, output::note, text::printable};
use model::hexadecimal;
use raft::GroupBackup;
use sha2::{Digest as _, Sha256};

use super::{
    encryption::Identities,
    manifest::{Manifest, Part, is_backup_name},
    store::{Store, path},
};

/// A directory that contains a finished or unfinished backup.
pub(super) struct BackupEntry {
    /// The directory name; empty if the store itself is a backup.
    pub(super) directory: String,
    pub(super) state: State,
}

/// The state of a backup.
pub(super) enum State {
    /// The manifest is valid. The files have not been verified.
    Complete(Box<Manifest>),
    /// The backup was started but has no manifest.
    Unfinished,
    /// The manifest is invalid or inaccessible. Holds the error, which names the file.
    Unusable(String),
}

/// Lists all backups in a store, oldest first.
pub(super) async fn all(store: &dyn Store) -> Result<Vec<BackupEntry>, CliError> {
    if let Some(read) = Manifest::read(store, "").await? {
        return Ok(vec![BackupEntry { directory: String::new(), state: State::of(read) }]);
    }
    let mut found = Vec::new();
    for directory in store.directories().await? {
        let state = match Manifest::read(store, &directory).await {
            Ok(Some(read)) => State::of(read),
            Ok(None) if is_backup_name(&directory) => State::Unfinished,
            Ok(None) => continue,
            Err(failure) if !failure.is_denied => return Err(failure.into()),
            // An archived backup, or that of another user, must not hide the others.
            Err(failure) if is_backup_name(&directory) => {
                let reason = failure.error.to_string();
                State::Unusable(reason.lines().next().unwrap_or_default().to_owned())
            }
            Err(_) if directory == "lost+found" => continue,
            Err(_) => {
                note(&format!(
                    "skipping {}: access is denied",
                    printable(&store.display_path(&directory))
                ));
                continue;
            }
        };
        found.push(BackupEntry { directory, state });
    }
    found.sort_by_cached_key(BackupEntry::time);
    Ok(found)
}

impl BackupEntry {
    /// Returns the timestamp for sorting. It comes from the manifest if possible, because the directory may have been
    /// renamed.
    fn time(&self) -> String {
        let given = match &self.state {
            State::Complete(manifest) => manifest.directory_name(),
            State::Unfinished | State::Unusable(_) => self.directory.clone(),
        };
        given.rsplit('-').next().unwrap_or_default().to_owned()
    }
}

impl State {
    fn of(read: Result<Manifest, String>) -> Self {
        read.map_or_else(Self::Unusable, |manifest| Self::Complete(Box::new(manifest)))
    }
}

/// Returns the newest finished backup and its directory.
///
/// # Errors
///
/// There is none, its manifest is invalid, or the store has backups of several clusters.
pub(super) async fn newest(store: &dyn Store) -> Result<(String, Manifest), CliError> {
    let mut all = all(store).await?;
    let location = printable(&store.display_path(""));
    let unfinished = all.iter().filter(|one| matches!(one.state, State::Unfinished)).count();
    all.retain(|one| !matches!(one.state, State::Unfinished));
    let count = all.len();
    let clusters = all.iter().filter_map(|one| match &one.state {
        State::Complete(manifest) => Some((manifest.cluster.id, manifest.cluster.name.clone())),
        _ => None,
    });
    let clusters: BTreeMap<_, _> = clusters.collect();
    if clusters.len() > 1 {
        let names: Vec<&str> = clusters.values().map(String::as_str).collect();
        return Err(CliError::Failed(format!(
            "{location} contains backups of several clusters ({}); specify one backup from `bellwether backup list \
             {location}`",
            names.join(", ")
        )));
    }
    let Some(BackupEntry { directory, state }) = all.pop() else {
        let rest = if unfinished == 0 { "" } else { ", only unfinished ones" };
        return Err(CliError::Failed(format!(
            "{location} contains no backup{rest}; create one with `bellwether backup create {location}`"
        )));
    };
    if count > 1 {
        note(&format!("using the newest of {count} backups: {}", store.display_path(&directory)));
    }
    match state {
        State::Complete(manifest) => Ok((directory, *manifest)),
        State::Unusable(reason) => Err(CliError::Failed(reason)),
        State::Unfinished => unreachable!("unfinished backups were filtered out"),
    }
}

/// Reads a file of a backup, verifies its size and digest, and decrypts it.
pub(super) async fn part(
    store: &dyn Store,
    directory: &str,
    part: &Part,
    identities: &Identities,
) -> Result<GroupBackup, CliError> {
    let path = path(directory, &part.name);
    let displayed = store.display_path(&path);
    let invalid =
        |reason: &str| CliError::Failed(format!("{displayed} {reason}; use another backup"));
    let bytes = store.read(&path, part.size).await?.ok_or_else(|| invalid("is missing"))?;
    if bytes.len() as u64 != part.size {
        return Err(invalid("is truncated, or larger than the manifest states"));
    }
    if hexadecimal(&Sha256::digest(&bytes)) != part.sha256 {
        return Err(invalid("is damaged: its SHA-256 does not match the manifest"));
    }
    let bytes = identities.decrypt_all(displayed, bytes)?;
    Ok(GroupBackup { contents: part.contents.clone(), bytes })
}
