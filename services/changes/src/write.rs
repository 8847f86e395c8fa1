//! Stores the changes of API clients and sources, and recognises their retries.

use model::{Millis, WallTime, selector::Selector};
use raft::{ProposeError, ReadError, Shards};
use store::{EditError, LimitError};

use crate::{
    CHANGES, Change, RETENTION, Target, derive_id,
    index::ChangeIndex,
    newest_first,
    retention::BOUNDS,
    teams::{Teams, Writer},
};

/// Number of changes in one write. With the usual labels, they are far below the 1 MiB of a log entry.
pub const BATCH_SIZE: usize = 64;
/// The longest key and value that Kubernetes allows. Longer labels, such as an image's description, are not copied.
const MAX_LABEL_BYTES: usize = 317 + 63;
/// Time in which a repeated request without a key is a retry. It is the longest pause of `curl --retry`.
const RETRY_WINDOW: Millis = Millis::from_secs(600);
/// This limit matters only while a leader of an older version deletes no changes.
const MAX_TOTAL_BYTES: usize = 2 * BOUNDS.total_bytes;

/// The result of [`create`].
#[derive(Debug)]
pub struct Created {
    /// The stored change.
    pub change: Change,
    /// False if an earlier request had stored it.
    pub is_new: bool,
}

/// The reason why a change was not confirmed.
#[derive(Debug, thiserror::Error)]
pub enum CreateError {
    /// The caller uses another key.
    #[error("this idempotency key was used for another change; use a new key for each change")]
    KeyReused,
    /// The cluster has no quorum. A retry is safe.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// See [`EditError`].
    #[error(transparent)]
    Edit(#[from] EditError),
}

/// Stores the change of a caller with this scope, unless the request is a retry. `key` is its idempotency key, and
/// `is_dated` is true if the caller chose the time.
///
/// # Errors
/// See [`CreateError`].
pub async fn create(
    shards: &Shards,
    scope: &Selector,
    mut change: Change,
    key: Option<&str>,
    is_dated: bool,
) -> Result<Created, CreateError> {
    let team = scope.to_string();
    let account = shards.teams().account_of(scope);
    let teams = Teams::read(shards);
    change.quota = teams.quota(Writer::Api(&account), &change.target);
    change.id = match key {
        Some(key) => derive_id(&["key", &team, key]),
        None if is_dated => derive_id(&["dated", &team, &content(&change), &change.at.to_string()]),
        None => {
            shards.meta_barrier().await?;
            id_from_predecessor(shards, &teams, &change)
        }
    };
    let edit = CHANGES.edit(shards, &change.id).await?;
    if edit.before().is_none() {
        if CHANGES.with_index(shards, ChangeIndex::bytes) >= MAX_TOTAL_BYTES {
            return Err(EditError::Limit(LimitError::TotalBytes(MAX_TOTAL_BYTES)).into());
        }
        match edit.swap(Some(&CHANGES.encode(&change.id, &change)), None).await {
            Ok(()) => return Ok(Created { change, is_new: true }),
            // Another node got the same request.
            Err(EditError::Modified) => shards.meta_barrier().await?,
            Err(error) => return Err(error.into()),
        }
    }
    let stored = CHANGES.get(shards, &change.id).ok_or(EditError::Modified)?;
    if content(&stored) != content(&change) {
        return Err(CreateError::KeyReused);
    }
    Ok(Created { change: stored, is_new: false })
}

/// Only the caller's latest change for a target can be retried without a key, so that a deployment counts again after
/// its rollback. Concurrent requests see the same predecessor, and so get the same id.
fn id_from_predecessor(shards: &Shards, teams: &Teams, change: &Change) -> String {
    let target = target_text(change);
    let own = content(change);
    let mut recent = newest_first(shards, change.at.minus(RETRY_WINDOW)..=WallTime::MAX);
    // A detected rollout may have the caller's name, such as the empty one without authentication.
    let is_automatic = |one: &Change| one.quota == teams.quota(Writer::Automatic, &one.target);
    let is_own = |one: &Change| one.by == change.by && target_text(one) == target;
    let predecessor = match recent.find(|one| is_own(one) && !is_automatic(one)) {
        Some(last) if content(&last) == own => return last.id,
        Some(last) => last.id,
        None => (change.at.0.unsigned_abs() / RETRY_WINDOW.0).to_string(),
    };
    derive_id(&["after", &predecessor, &change.by, &own])
}

/// Returns a digest of the fields that a retry repeats.
fn content(change: &Change) -> String {
    let description = change.description.as_deref().unwrap_or_default();
    let url = change.url.as_deref().unwrap_or_default();
    derive_id(&[&change.kind, &change.title, &target_text(change), description, url])
}

fn target_text(change: &Change) -> String {
    match &change.target {
        Target::Selector(selector) => format!("selector {selector}"),
        Target::Resource { id, .. } => format!("resource {id}"),
    }
}

/// Stores up to [`BATCH_SIZE`] changes of a source, except those that are already stored or past the retention.
///
/// # Errors
/// See [`ProposeError`]. A retry is safe.
pub async fn record(shards: &Shards, mut changes: Vec<Change>) -> Result<(), ProposeError> {
    let oldest = shards.now().minus(RETENTION);
    changes.retain(|change| change.at >= oldest && !CHANGES.contains(shards, &change.id));
    if !changes.is_empty() {
        store::write(shards, automatic_writes(shards, changes)).await?;
    }
    Ok(())
}

pub(crate) fn automatic_writes(shards: &Shards, changes: Vec<Change>) -> Vec<store::Change> {
    let teams = Teams::read(shards);
    let put = |mut change: Change| {
        change.quota = teams.quota(Writer::Automatic, &change.target);
        if let Target::Resource { labels, .. } = &mut change.target {
            labels.retain(|key, value| {
                key.len() + value.len() <= MAX_LABEL_BYTES || teams.select_by(key)
            });
        }
        CHANGES.put(&change.id, &change)
    };
    changes.into_iter().map(put).collect()
}
