//! The samples in a backup: copies of the history's blocks.
//!
//! Invariant: every backup is self-contained. A block that an earlier backup has is linked or copied within the store
//! instead of being downloaded again, so any backup can be deleted or moved by itself.

use std::{
    collections::HashMap,
    fs::File,
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
    time::Instant,
};

use cli::{error::CliError, quantity::size};
use history::{BlockListing, ListedBlock, RestoredHistory};
use model::WallTime;

use super::{
    create::PROGRESS_INTERVAL,
    encryption::{Identities, Take},
    manifest::{BlockFile, Manifest, Samples},
    pick::{self, State},
    source::Source,
    store::{Store, path},
    target::{self, Target},
};

/// Saves the listed blocks into the directory of a backup.
pub(super) async fn save(
    source: &impl Source,
    target: &Target<'_>,
    directory: &str,
    listing: BlockListing,
) -> Result<Samples, CliError> {
    if !listing.complete {
        target.note(
            "some samples are missing or damaged on this node, and so in this backup; use another node if possible",
        );
    }
    if listing.external {
        target.note(
            "this backup excludes the samples in `history.external`; back up that store separately",
        );
    }
    let (earlier, count) = (earlier_blocks(target).await, listing.blocks.len());
    let (mut files, mut downloaded, mut last_progress) = (Vec::new(), 0, Instant::now());
    for block in listing.blocks {
        target.advance()?;
        if !block.id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(CliError::Failed("the node listed a block with an invalid id".to_owned()));
        }
        let name = target.file_name(&format!("samples-{}.part", block.id));
        let to = path(directory, &name);
        let file = match earlier.get(&name) {
            Some((from, file)) if reuse(target, (from, file), &to).await => file.clone(),
            _ => {
                downloaded += block.size;
                download(source, target, (directory, name), &block).await?
            }
        };
        files.push(file);
        if last_progress.elapsed() > PROGRESS_INTERVAL {
            target.note(&format!("saved {} of {count} blocks of samples", files.len()));
            last_progress = Instant::now();
        }
    }
    Ok(Samples { index: listing.index, complete: listing.complete, downloaded, files })
}

/// Returns the blocks of earlier backups with the same recipients by file name, each with the newest directory that has
/// it. Errors are ignored, because bucket credentials may be write-only.
async fn earlier_blocks(target: &Target<'_>) -> HashMap<String, (String, BlockFile)> {
    let mut found = HashMap::new();
    for backup in pick::all(target.store).await.unwrap_or_default() {
        let State::Complete(manifest) = backup.state else { continue };
        if manifest.age_recipients != target.recipients {
            continue;
        }
        for file in manifest.blocks() {
            found.insert(file.name.clone(), (backup.directory.clone(), file.clone()));
        }
    }
    found
}

/// Takes a block from an earlier backup. Returns false if it must be downloaded.
async fn reuse(target: &Target<'_>, (from, file): (&str, &BlockFile), to: &str) -> bool {
    // Damage must not spread to every later backup. Reading a bucket would cost as much as the download.
    let is_intact = !target.store.is_local() || target.verify(from, file).await.is_ok();
    is_intact && target.store.duplicate(&path(from, &file.name), to).await
}

/// Streams a block into the store.
async fn download(
    source: &impl Source,
    target: &Target<'_>,
    (directory, name): (&str, String),
    block: &ListedBlock,
) -> Result<BlockFile, CliError> {
    let body = source.block(&block.id).await?;
    let verify = |length: u64, _: &str| {
        let reason =
            || format!("the node sent {} of a block of {}; retry", size(length), size(block.size));
        (length == block.size).then_some(()).ok_or_else(reason)
    };
    target.write(directory, name, body, verify).await
}

/// Passes the plaintext of a block to `take` piece by piece, and then verifies its digest.
pub(super) async fn read(
    store: &dyn Store,
    directory: &str,
    file: &BlockFile,
    identities: &Identities,
    take: &mut Take<'_>,
) -> Result<(), CliError> {
    let remedy = "use another backup, or restore with --no-samples";
    let mut decryption = identities.decrypt(store.display_path(&path(directory, &file.name)));
    target::read(store, directory, file, remedy, &mut |bytes| decryption.update(bytes, take))
        .await?;
    decryption.finish(take)
}

/// Restores the samples of a backup, if it has any, into a data directory. Returns the time of the oldest.
pub(super) async fn restore(
    store: &dyn Store,
    (directory, manifest): (&str, &Manifest),
    identities: &Identities,
    data_dir: &Path,
) -> Result<Option<WallTime>, CliError> {
    let Some(samples) = &manifest.samples else { return Ok(None) };
    let into = data_dir.join(raft::HISTORY);
    let failed = |error: io::Error| {
        let into = into.display();
        CliError::Failed(format!(
            "cannot restore the samples into {into}: {error}; nothing was restored"
        ))
    };
    let history = RestoredHistory::create(&into, samples.index).map_err(failed)?;
    for file in &samples.files {
        let temp_path = history.temp_path();
        let copy = File::options().write(true).create_new(true).mode(0o600).open(&temp_path);
        let mut copy = copy.map_err(failed)?;
        read(store, directory, file, identities, &mut |bytes| {
            copy.write_all(bytes).map_err(failed)
        })
        .await?;
        history.add(&temp_path).map_err(failed)?;
    }
    Ok(history.oldest().map(WallTime))
}
