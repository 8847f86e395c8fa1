//! `bellwether backup create`, whose work a scheduled backup shares.

use std::time::{Duration, Instant};

use cli::{
    error::{CliError, Verdict},
    output::{Output, note},
    quantity::size,
};
use serde_json::json;

use super::{
    list::summary,
    manifest::{self, BlockFile, Manifest, Part},
    samples,
    source::{Body, PartMetadata, Source},
    store::path,
    target::Target,
};

/// The interval between progress messages.
pub(super) const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// Creates a backup, and prints its place and summary.
pub(super) async fn run(
    source: &impl Source,
    target: &Target<'_>,
    output: &Output,
) -> Result<Verdict, CliError> {
    let manifest = Box::pin(create(source, target)).await?;
    let backup = target.store.display_path(&manifest.directory_name());
    let mut value = json!(manifest);
    value["backup"] = json!(backup);
    output.show(
        &value,
        |_| vec![backup.clone()],
        |_| format!("{backup}\n{}\n", summary(&manifest)),
    )?;
    let identity = if target.recipients.is_empty() { "" } else { " --identity FILE" };
    note(&format!("to restore it: bellwether backup restore {backup} --config FILE{identity}"));
    Ok(Verdict::Good)
}

/// Saves each shard, the samples and then `meta`, so that nothing in the backup is ahead of `meta`.
pub(super) async fn create(
    source: &impl Source,
    target: &Target<'_>,
) -> Result<Manifest, CliError> {
    let store = target.store;
    let (first, body) = source.part(Some(0)).await?;
    let mut manifest = Manifest::new(first.version.clone(), first.cluster.clone(), first.shards);
    manifest.stale = source.is_stale();
    manifest.scheduled = target.control.is_some();
    manifest.encrypt_to(target.recipients);
    let directory = manifest.directory_name();
    // Backup names have a resolution of one second. A listing error is ignored, because bucket credentials may be
    // write-only.
    if store.directories().await.is_ok_and(|folders| folders.contains(&directory)) {
        let reason =
            format!("{} already exists; retry in a second", store.display_path(&directory));
        return Err(CliError::Failed(reason));
    }
    if let Err(error) = Box::pin(save(source, target, &mut manifest, (first, body))).await {
        // Remove the partial backup, which would waste space. If a command wrote no part, the directory may belong to
        // another one.
        let is_own = manifest.scheduled || !manifest.files.is_empty();
        if is_own && store.remove(&directory).await.is_err() {
            let directory = store.display_path(&directory);
            target.note(&format!("the backup is incomplete; delete {directory}"));
        }
        return Err(error);
    }
    Ok(manifest)
}

async fn save(
    source: &impl Source,
    target: &Target<'_>,
    manifest: &mut Manifest,
    first: (PartMetadata, Body),
) -> Result<(), CliError> {
    let (directory, shards) = (manifest.directory_name(), manifest.shards);
    target.note(&format!(
        "saving cluster {} to {}",
        manifest.cluster.name,
        target.store.display_path(&directory)
    ));
    let (mut next, mut last_progress) = (Some(first), Instant::now());
    for shard in (0..shards).map(Some).chain([None]) {
        if shard.is_none()
            && target.with_samples
            && let Some(listing) = source.blocks().await?
        {
            manifest.samples = Some(samples::save(source, target, &directory, listing).await?);
        }
        let (metadata, body) = match next.take() {
            Some(first) => first,
            None => source.part(shard).await?,
        };
        if metadata.cluster != manifest.cluster {
            let reason = "the node switched to another cluster during the backup; retry";
            return Err(CliError::Failed(reason.to_owned()));
        }
        let name = shard.map_or("meta.zst".to_owned(), |shard| format!("shard-{shard:03}.zst"));
        let part = save_part(target, &directory, &name, (metadata, body)).await?;
        manifest.rules = manifest.rules.max(part.contents.rules);
        manifest.files.push(part);
        if last_progress.elapsed() > PROGRESS_INTERVAL {
            let (done, bytes) = (manifest.files.len(), size(manifest.size()));
            target.note(&format!("saved {done} of {} parts, {bytes}", shards + 1));
            last_progress = Instant::now();
        }
    }
    target.advance()?;
    let mut file = target.store.create(&path(&directory, manifest::NAME)).await?;
    file.write(manifest.encode().into()).await?;
    file.finish().await
}

/// Streams one part into the store and verifies its digest.
async fn save_part(
    target: &Target<'_>,
    directory: &str,
    name: &str,
    (metadata, body): (PartMetadata, Body),
) -> Result<Part, CliError> {
    let PartMetadata { sha256: expected, contents, .. } = metadata;
    let verify = |_: u64, digest: &str| {
        let reason = || format!("{name} was corrupted in transit (SHA-256 mismatch); retry");
        (digest == expected).then_some(()).ok_or_else(reason)
    };
    let stored = target.write(directory, target.file_name(name), body, verify).await?;
    let BlockFile { name, size, sha256 } = stored;
    Ok(Part { name, size, sha256, contents })
}
