//! `bellwether backup create`.

use std::time::{Duration, Instant};

use model::{event::ClusterIdentity, hexadecimal};
use raft::Contents;
use reqwest::{Response, StatusCode};
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::{
    list::summary,
    manifest::{self, Manifest, Part},
    store::{self, Store, path},
};
use crate::cli::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    quantity::size,
};

const BACKUP: [&str; 3] = ["api", "v1", "backup"];
const DESCRIBED: &str = "bellwether-backup";
/// The interval between progress messages.
const TOLD: Duration = Duration::from_secs(2);

/// The metadata of a part, from the response header.
#[derive(Deserialize)]
struct Described {
    cluster: ClusterIdentity,
    shards: u32,
    version: String,
    size: u64,
    sha256: String,
    #[serde(flatten)]
    contents: Contents,
}

/// The node to back up from, and the read consistency.
struct Source<'a> {
    client: &'a Client,
    stale: bool,
}

/// Saves each shard and then `meta`, so that no shard in the backup is ahead of `meta`.
pub(super) async fn run(
    place: &str,
    stale: bool,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (store, source) = (store::open(place)?, Source { client, stale });
    let (first, answer) = source.ask(Some(0)).await?;
    let mut manifest = Manifest::new(first.version.clone(), first.cluster.clone(), first.shards);
    let folder = manifest.folder();
    // Backup names have a resolution of one second. A listing error is ignored, because bucket credentials may be
    // write-only.
    if store.folders().await.is_ok_and(|folders| folders.contains(&folder)) {
        let why = format!("{} already exists; retry in a second", store.shown(&folder));
        return Err(CliError::Failed(why));
    }
    if let Err(error) = save(store.as_ref(), &source, &mut manifest, (first, answer)).await {
        // Remove the partial backup, which would waste space. If this run wrote no part, the directory may belong to
        // another run.
        if !manifest.files.is_empty() && store.remove(&folder).await.is_err() {
            let folder = store.shown(&folder);
            note(&format!("the backup is incomplete; delete {folder}"));
        }
        return Err(error);
    }
    let whole = store.shown(&folder);
    let mut value = json!(manifest);
    value["backup"] = json!(whole);
    output.show(
        &value,
        |_| vec![whole.clone()],
        |_| format!("{whole}\n{}\n", summary(&manifest)),
    )?;
    note(&format!("to restore it: bellwether backup restore {whole} --config FILE"));
    Ok(Verdict::Good)
}

async fn save(
    store: &dyn Store,
    source: &Source<'_>,
    manifest: &mut Manifest,
    first: (Described, Response),
) -> Result<(), CliError> {
    let (folder, shards) = (manifest.folder(), manifest.shards);
    note(&format!("saving cluster {} to {}", manifest.cluster.name, store.shown(&folder)));
    let (mut next, mut told) = (Some(first), Instant::now());
    for shard in (0..shards).map(Some).chain([None]) {
        let (described, answer) = match next.take() {
            Some(first) => first,
            None => source.ask(shard).await?,
        };
        if described.cluster != manifest.cluster {
            let why = "the node switched to another cluster during the backup; retry";
            return Err(CliError::Failed(why.to_owned()));
        }
        let name = shard.map_or("meta.zst".to_owned(), |shard| format!("shard-{shard:03}.zst"));
        let part = source.fetch(store, &path(&folder, &name), name, (described, answer)).await?;
        manifest.rules = manifest.rules.max(part.contents.rules);
        manifest.files.push(part);
        if told.elapsed() > TOLD {
            let (done, bytes) = (manifest.files.len(), size(manifest.size()));
            note(&format!("saved {done} of {} parts, {bytes}", shards + 1));
            told = Instant::now();
        }
    }
    manifest.stale = source.stale;
    let mut file = store.create(&path(&folder, manifest::NAME)).await?;
    file.write(manifest.sealed().into()).await?;
    file.finish().await
}

impl Source<'_> {
    async fn ask(&self, shard: Option<u32>) -> Result<(Described, Response), CliError> {
        let mut query: Query = Vec::new();
        query.extend(shard.map(|shard| ("shard", shard.to_string())));
        query.extend(self.stale.then(|| ("consistency", "stale".to_owned())));
        let answer = self.client.open(&BACKUP, &query).await.map_err(without_majority)?;
        let described = answer.headers().get(DESCRIBED).map(|value| value.as_bytes());
        let described = described.and_then(|json| serde_json::from_slice(json).ok());
        let described = described.ok_or_else(|| {
            CliError::Failed(
                "the node's response has no backup metadata; check that the node has the same version as this binary".to_owned(),
            )
        })?;
        Ok((described, answer))
    }

    /// Streams one part into the store and verifies its digest.
    async fn fetch(
        &self,
        store: &dyn Store,
        path: &str,
        name: String,
        (described, mut answer): (Described, Response),
    ) -> Result<Part, CliError> {
        let Described { size, sha256, contents, .. } = described;
        let (mut file, mut digest) = (store.create(path).await?, Sha256::new());
        while let Some(bytes) = answer.chunk().await.map_err(|e| self.client.unreachable(&e))? {
            digest.update(&bytes);
            file.write(bytes).await?;
        }
        if hexadecimal(&digest.finalize()) != sha256 {
            let why = format!("{name} was corrupted in transit (SHA-256 mismatch); retry");
            return Err(CliError::Failed(why));
        }
        file.finish().await?;
        Ok(Part { name, size, sha256, contents })
    }
}

/// Adds a hint about `--stale` to an error that may mean a lost quorum. Older nodes word that error differently.
fn without_majority(error: CliError) -> CliError {
    match error {
        CliError::Refused(mut refusal)
            if refusal.status == StatusCode::SERVICE_UNAVAILABLE
                && ["not respond", "not answer"].iter().any(|text| refusal.detail.contains(text)) =>
        {
            refusal.detail.push_str(
                "\nif the quorum is lost, `--stale` backs up this node's own replicas; use the node that was connected last",
            );
            CliError::Refused(refusal)
        }
        other => other,
    }
}
