//! Selects a backup: the given one, or the newest in the given location.

use std::collections::BTreeMap;

use model::hexadecimal;
use raft::Packed;
use sha2::{Digest as _, Sha256};

use super::{
    manifest::{Manifest, Part, is_called_so},
    store::{Store, path},
};
use crate::cli::{error::CliError, output::note, text::printable};

/// A directory that contains a finished or unfinished backup.
pub(super) struct Found {
    /// The directory name; empty if the store itself is a backup.
    pub(super) folder: String,
    pub(super) state: State,
}

/// The state of a backup.
pub(super) enum State {
    /// The manifest is valid. The files have not been verified.
    Whole(Box<Manifest>),
    /// The backup was started but has no manifest.
    Unfinished,
    /// The manifest is invalid. Holds the error, which names the file.
    Unusable(String),
}

/// Lists all backups in a store, oldest first.
pub(super) async fn all(store: &dyn Store) -> Result<Vec<Found>, CliError> {
    if let Some(read) = Manifest::read(store, "").await? {
        return Ok(vec![Found { folder: String::new(), state: State::of(read) }]);
    }
    let mut found = Vec::new();
    for folder in store.folders().await? {
        match Manifest::read(store, &folder).await? {
            Some(read) => found.push(Found { folder, state: State::of(read) }),
            None if is_called_so(&folder) => {
                found.push(Found { folder, state: State::Unfinished });
            }
            None => {}
        }
    }
    found.sort_by_cached_key(Found::time);
    Ok(found)
}

impl Found {
    /// Returns the timestamp for sorting. It comes from the manifest if possible, because the directory may have been
    /// renamed.
    fn time(&self) -> String {
        let given = match &self.state {
            State::Whole(manifest) => manifest.folder(),
            State::Unfinished | State::Unusable(_) => self.folder.clone(),
        };
        given.rsplit('-').next().unwrap_or_default().to_owned()
    }
}

impl State {
    fn of(read: Result<Manifest, String>) -> Self {
        read.map_or_else(Self::Unusable, |manifest| Self::Whole(Box::new(manifest)))
    }
}

/// Returns the newest finished backup and its directory.
///
/// # Errors
///
/// There is none, its manifest is invalid, or the store has backups of several clusters.
pub(super) async fn newest(store: &dyn Store) -> Result<(String, Manifest), CliError> {
    let mut all = all(store).await?;
    let place = printable(&store.shown(""));
    let unfinished = all.iter().filter(|one| matches!(one.state, State::Unfinished)).count();
    all.retain(|one| !matches!(one.state, State::Unfinished));
    let count = all.len();
    let clusters = all.iter().filter_map(|one| match &one.state {
        State::Whole(manifest) => Some((manifest.cluster.id, manifest.cluster.name.clone())),
        _ => None,
    });
    let clusters: BTreeMap<_, _> = clusters.collect();
    if clusters.len() > 1 {
        let names: Vec<&str> = clusters.values().map(String::as_str).collect();
        return Err(CliError::Failed(format!(
            "{place} contains backups of several clusters ({}); specify one backup from `bellwether backup list \
             {place}`",
            names.join(", ")
        )));
    }
    let Some(Found { folder, state }) = all.pop() else {
        let rest = if unfinished == 0 { "" } else { ", only unfinished ones" };
        return Err(CliError::Failed(format!(
            "{place} contains no backup{rest}; create one with `bellwether backup create {place}`"
        )));
    };
    if count > 1 {
        note(&format!("using the newest of {count} backups: {}", store.shown(&folder)));
    }
    match state {
        State::Whole(manifest) => Ok((folder, *manifest)),
        State::Unusable(why) => Err(CliError::Failed(why)),
        State::Unfinished => unreachable!("unfinished backups were filtered out"),
    }
}

/// Reads a file of a backup, and verifies its size and digest.
pub(super) async fn part(store: &dyn Store, folder: &str, part: &Part) -> Result<Packed, CliError> {
    let path = path(folder, &part.name);
    let shown = store.shown(&path);
    let unfit = |why: &str| CliError::Failed(format!("{shown} {why}; use another backup"));
    let bytes = store.read(&path, part.size).await?.ok_or_else(|| unfit("is missing"))?;
    if bytes.len() as u64 != part.size {
        return Err(unfit("is truncated, or larger than the manifest states"));
    }
    if hexadecimal(&Sha256::digest(&bytes)) != part.sha256 {
        return Err(unfit("is damaged: its SHA-256 does not match the manifest"));
    }
    Ok(Packed { contents: part.contents.clone(), bytes })
}
