//! The node that a backup is read from: another one through its API, or this one directly.

use api_types::problem::ErrorCode;
use cli::{
    client::{Client, Query},
    error::CliError,
    output::note,
};
use futures_util::stream::{self, BoxStream, StreamExt as _};
use history::{BlockListing, History};
use hyper::body::Bytes;
use model::{ShardId, event::ClusterIdentity, hexadecimal};
use raft::{BackupSummary, Consistency, GroupBackup, Shards};
use reqwest::{Response, StatusCode};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use tokio::runtime::Handle;

const BACKUP: [&str; 3] = ["api", "v1", "backup"];
const BLOCKS: [&str; 5] = ["api", "v1", "admin", "tsdb", "blocks"];
const METADATA_HEADER: &str = "bellwether-backup";
/// A part is passed on in pieces of this size, so that encrypting it needs no second copy.
const PIECE_BYTES: usize = 1 << 20;

/// The contents of a file, piece by piece.
pub(super) type Body = BoxStream<'static, Result<Bytes, CliError>>;

/// The metadata of a part. The API sends it in a response header.
#[derive(Deserialize)]
pub(super) struct PartMetadata {
    pub(super) cluster: ClusterIdentity,
    pub(super) shards: u32,
    pub(super) version: String,
    pub(super) sha256: String,
    #[serde(flatten)]
    pub(super) contents: BackupSummary,
}

/// A node's data.
pub(super) trait Source {
    /// True if the data is read without a quorum.
    fn is_stale(&self) -> bool;

    /// Exports a shard, or `meta` for `None`.
    async fn part(&self, shard: Option<u32>) -> Result<(PartMetadata, Body), CliError>;

    /// Lists the blocks of samples. Returns `None` if the node's version cannot export them.
    async fn blocks(&self) -> Result<Option<BlockListing>, CliError>;

    /// Reads a block of the listing.
    async fn block(&self, id: &str) -> Result<Body, CliError>;
}

/// A node that is reached through its API.
pub(super) struct RemoteNode<'a> {
    pub(super) client: &'a Client,
    pub(super) stale: bool,
}

impl RemoteNode<'_> {
    fn query(&self) -> Query {
        Vec::from_iter(self.stale.then(|| ("consistency", "stale".to_owned())))
    }

    fn body(&self, response: Response) -> Body {
        let state = (self.client.clone(), response);
        stream::try_unfold(state, |(client, mut response)| async move {
            let piece = response.chunk().await.map_err(|error| client.unreachable(&error))?;
            Ok::<_, CliError>(piece.map(|piece| (piece, (client, response))))
        })
        .boxed()
    }
}

impl Source for RemoteNode<'_> {
    fn is_stale(&self) -> bool {
        self.stale
    }

    async fn part(&self, shard: Option<u32>) -> Result<(PartMetadata, Body), CliError> {
        let mut query = self.query();
        query.extend(shard.map(|shard| ("shard", shard.to_string())));
        let response = self.client.open(&BACKUP, &query).await.map_err(with_stale_hint)?;
        let metadata = response.headers().get(METADATA_HEADER).map(|value| value.as_bytes());
        let metadata = metadata.and_then(|json| serde_json::from_slice::<PartMetadata>(json).ok());
        let metadata = metadata.ok_or_else(|| {
            CliError::Failed(
                "the node's response has no backup metadata; check that the node has the same version as this binary".to_owned(),
            )
        })?;
        Ok((metadata, self.body(response)))
    }

    async fn blocks(&self) -> Result<Option<BlockListing>, CliError> {
        let query = self.query();
        let response = match self.client.get(&BLOCKS, &[], &query).await.map_err(with_stale_hint) {
            Err(CliError::Api(error)) if error.status == StatusCode::NOT_FOUND => {
                note(
                    "this backup contains no samples, because the node cannot export them; upgrade it",
                );
                return Ok(None);
            }
            Err(CliError::Api(mut error)) if error.status.is_server_error() => {
                error.detail.push_str("\n`--no-samples` backs up everything except the samples");
                return Err(CliError::Api(error));
            }
            response => response?,
        };
        serde_json::from_value::<BlockListing>(response.body).map(Some).map_err(|error| {
            CliError::Failed(format!("the node's list of blocks is invalid: {error}"))
        })
    }

    async fn block(&self, id: &str) -> Result<Body, CliError> {
        let route = [&BLOCKS[..], &[id]].concat();
        let response = self.client.open(&route, &Vec::new()).await?;
        Ok(self.body(response))
    }
}

/// Adds a hint about `--stale` to an error that may mean a lost quorum.
fn with_stale_hint(error: CliError) -> CliError {
    match error {
        CliError::Api(mut rejection) if rejection.code == Some(ErrorCode::NoQuorum) => {
            rejection.detail.push_str(
                "\nif the quorum is lost, `--stale` backs up this node's own replicas; use the node that was connected last",
            );
            CliError::Api(rejection)
        }
        other => other,
    }
}

/// The node of this process. It needs neither a listener nor a token.
#[derive(Clone)]
pub(crate) struct LocalNode {
    pub(crate) shards: Shards,
    pub(crate) history: History,
    /// The node's runtime. Reads run there, because the thread of a backup blocks on its destination.
    pub(crate) runtime: Handle,
}

impl Source for LocalNode {
    fn is_stale(&self) -> bool {
        false
    }

    async fn part(&self, shard: Option<u32>) -> Result<(PartMetadata, Body), CliError> {
        let shards = self.shards.clone();
        let export = self.runtime.spawn(async move {
            shards.export_group(shard.map(ShardId), Consistency::Linearizable).await
        });
        let GroupBackup { contents, bytes } =
            export.await.map_err(unreadable)?.map_err(unreadable)?;
        let metadata = PartMetadata {
            cluster: self.shards.cluster().clone(),
            shards: self.shards.shard_count(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            sha256: hexadecimal(&Sha256::digest(&bytes)),
            contents,
        };
        let bytes = Bytes::from(bytes);
        let pieces = (0..bytes.len()).step_by(PIECE_BYTES).map(move |start| {
            Ok::<_, CliError>(bytes.slice(start..bytes.len().min(start + PIECE_BYTES)))
        });
        Ok((metadata, stream::iter(pieces).boxed()))
    }

    async fn blocks(&self) -> Result<Option<BlockListing>, CliError> {
        let node = self.clone();
        let listing = self.runtime.spawn(async move {
            node.shards.meta_barrier().await.map_err(unreadable)?;
            node.shards.caught_up().await.map_err(unreadable)?;
            node.history.list_blocks().await.map_err(unreadable)
        });
        listing.await.map_err(unreadable)?.map(Some)
    }

    async fn block(&self, id: &str) -> Result<Body, CliError> {
        let block = self.history.listed_block(id);
        let block = block.ok_or_else(|| unreadable("the list of blocks has expired"))?;
        let node = self.clone();
        let pieces = stream::try_unfold(0, move |offset: u64| {
            let (history, block) = (node.history.clone(), block.clone());
            let read = node.runtime.spawn(async move { history.read_block(block, offset).await });
            async move {
                let piece = read.await.map_err(unreadable)?.map_err(unreadable)?;
                let next = offset + piece.len() as u64;
                Ok::<_, CliError>((next > offset).then_some((Bytes::from(piece), next)))
            }
        });
        Ok(pieces.boxed())
    }
}

fn unreadable(error: impl std::fmt::Display) -> CliError {
    CliError::Failed(format!("cannot read the node's data: {error}"))
}
