//! The metadata of a backup: `manifest.json`, which is written last.
//!
//! Invariant: a loaded manifest is unmodified and has a format that this version supports. Its digest covers the raw
//! text, so later versions may add fields.

use model::{WallTime, event::ClusterIdentity, hexadecimal};
use raft::BackupSummary;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::store::{ReadError, Store, path};

/// The file name.
pub(super) const NAME: &str = "manifest.json";
/// The newest format that this version reads. It writes it for encrypted backups, which 0.3.0 must reject.
const FORMAT: u32 = 2;
/// The format of a backup that is not encrypted.
const PLAIN_FORMAT: u32 = 1;
/// The maximum size of a manifest. One for 256 shards takes about 200 KiB.
const MAX_MANIFEST_BYTES: u64 = 16 << 20;
/// The placeholder for the manifest's own digest while that digest is computed.
const DIGEST_PLACEHOLDER: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// The contents of `manifest.json`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Manifest {
    format: u32,
    /// The digest of the file, computed with zeros in this field.
    sha256: String,
    /// The version of Bellwether that the node ran.
    pub(super) version: String,
    /// The identity and incarnation of the cluster.
    pub(super) cluster: ClusterIdentity,
    /// The number of shards.
    pub(super) shards: u32,
    /// The highest version of the health rules in the backup.
    pub(super) rules: u32,
    /// The start time of the backup.
    pub(super) made_at: WallTime,
    /// True if the backup was read from one node without a quorum.
    pub(super) stale: bool,
    /// True if the `backup` section caused the backup.
    #[serde(default)]
    pub(super) scheduled: bool,
    /// The public keys to which all other files are encrypted. Sizes and digests are those of the encrypted files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) age_recipients: Vec<String>,
    /// A file for each shard, and one for `meta`.
    pub(super) files: Vec<Part>,
    /// Absent if the samples were left out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) samples: Option<Samples>,
}

/// The samples of a backup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Samples {
    /// The index of `meta` up to which the blocks reflect all writes and deletions.
    pub(super) index: u64,
    /// False if the node knew of missing or damaged samples.
    pub(super) complete: bool,
    /// The bytes that no earlier backup had.
    pub(super) downloaded: u64,
    pub(super) files: Vec<BlockFile>,
}

/// A copy of a block of the history. The fields are those of [`Part`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct BlockFile {
    pub(super) name: String,
    pub(super) size: u64,
    pub(super) sha256: String,
}

/// A file of a backup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Part {
    /// The file name within the backup's directory.
    pub(super) name: String,
    /// The length in bytes.
    pub(super) size: u64,
    /// The SHA-256 digest, in hexadecimal.
    pub(super) sha256: String,
    /// A summary of the contents.
    #[serde(flatten)]
    pub(super) contents: BackupSummary,
}

/// Only the format number, which every version can read.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

impl Manifest {
    /// Creates the manifest for a new backup.
    pub(super) fn new(version: String, cluster: ClusterIdentity, shards: u32) -> Self {
        let (format, sha256) = (PLAIN_FORMAT, DIGEST_PLACEHOLDER.to_owned());
        let (rules, made_at, stale, files) = (0, cli::text::now(), false, Vec::new());
        Self {
            format,
            sha256,
            version,
            cluster,
            shards,
            rules,
            made_at,
            stale,
            scheduled: false,
            age_recipients: Vec::new(),
            files,
            samples: None,
        }
    }

    /// Marks the backup as encrypted, unless there are no recipients.
    pub(super) fn encrypt_to(&mut self, recipients: &[String]) {
        self.format = if recipients.is_empty() { PLAIN_FORMAT } else { FORMAT };
        self.age_recipients = recipients.to_vec();
    }

    /// Returns the name of the backup's directory: the cluster name and the time.
    pub(super) fn directory_name(&self) -> String {
        if self.scheduled {
            return format!("{}{}", scheduled_prefix(&self.cluster), stamp(self.made_at));
        }
        format!("{}-{}", self.cluster.name, stamp(self.made_at))
    }

    pub(super) fn resources(&self) -> u64 {
        self.files.iter().map(|file| file.contents.resources).sum()
    }

    pub(super) fn events(&self) -> u64 {
        self.files.iter().map(|file| file.contents.events).sum()
    }

    pub(super) fn size(&self) -> u64 {
        self.files.iter().map(|file| file.size).sum::<u64>() + self.sample_bytes()
    }

    pub(super) fn blocks(&self) -> impl Iterator<Item = &BlockFile> {
        self.samples.iter().flat_map(|samples| &samples.files)
    }

    pub(super) fn sample_bytes(&self) -> u64 {
        self.blocks().map(|file| file.size).sum()
    }

    /// Serialises the manifest, including its own digest.
    pub(super) fn encode(&self) -> String {
        let text = serde_json::to_string_pretty(self).expect("a manifest is plain data") + "\n";
        text.replacen(DIGEST_PLACEHOLDER, &digest(&text), 1)
    }

    /// Parses and verifies a manifest.
    ///
    /// # Errors
    ///
    /// The manifest is corrupt or has a newer format.
    fn decode(bytes: &[u8]) -> Result<Self, String> {
        let damaged = || "is damaged; use another backup".to_owned();
        let text = std::str::from_utf8(bytes).map_err(|_| damaged())?;
        let Format { format } = serde_json::from_str(text).map_err(|_| damaged())?;
        if format > FORMAT {
            return Err(format!(
                "has format {format}, but this version supports up to {FORMAT}; use the version that wrote it, \
                 or a later one"
            ));
        }
        let manifest: Self = serde_json::from_str(text).map_err(|_| damaged())?;
        let is_intact =
            digest(&text.replacen(&manifest.sha256, DIGEST_PLACEHOLDER, 1)) == manifest.sha256;
        if is_intact { Ok(manifest) } else { Err(damaged()) }
    }

    /// Reads the manifest in a directory, or returns `None` if there is none. Errors name the file.
    pub(super) async fn read(
        store: &dyn Store,
        directory: &str,
    ) -> Result<Option<Result<Self, String>>, ReadError> {
        let path = path(directory, NAME);
        let bytes = store.read(&path, MAX_MANIFEST_BYTES).await?;
        let named = |reason: String| format!("{} {reason}", store.display_path(&path));
        Ok(bytes.map(|bytes| Self::decode(&bytes).map_err(named)))
    }
}

/// Returns the start of the names of a cluster's scheduled backups. It identifies even an unfinished one, and differs
/// between clusters that share a name, a destination and a schedule.
pub(super) fn scheduled_prefix(cluster: &ClusterIdentity) -> String {
    let tag = digest(&format!("{}/{}", cluster.id, cluster.incarnation));
    format!("{}-scheduled-{tag:.8}-", cluster.name)
}

fn digest(text: &str) -> String {
    hexadecimal(&Sha256::digest(text.as_bytes()))
}

/// Formats a time for directory names: `20261231T235959Z`.
fn stamp(at: WallTime) -> String {
    let text = at.to_string();
    let seconds = text.split('.').next().unwrap_or_default();
    seconds.chars().filter(char::is_ascii_alphanumeric).chain(['Z']).collect()
}

/// Returns true if a directory is named like a backup. Without a manifest, it is an unfinished backup.
pub(super) fn is_backup_name(directory: &str) -> bool {
    let stamp = directory.rsplit_once('-').map_or("", |(_, stamp)| stamp);
    let shape = |at, byte: u8| match at {
        8 => byte == b'T',
        15 => byte == b'Z',
        _ => byte.is_ascii_digit(),
    };
    stamp.len() == 16 && stamp.bytes().enumerate().all(|(at, byte)| shape(at, byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> Manifest {
        let cluster =
            ClusterIdentity { id: uuid::Uuid::from_u128(7), incarnation: 1, name: "h-1".into() };
        let backup_summary = BackupSummary {
            group: 1,
            term: 2,
            index: 3,
            rules: 4,
            resources: 5,
            events: 6,
            decided_at: WallTime(7),
        };
        let (name, sha256) = ("shard-000.zst".to_owned(), "ab".repeat(32));
        let files = vec![Part { name, size: 8, sha256, contents: backup_summary }];
        Manifest { files, ..Manifest::new("1.2.3".into(), cluster, 1) }
    }

    #[test]
    fn manifest_round_trips_and_corruption_is_detected() {
        let manifest = manifest();
        let text = manifest.encode();
        let read = Manifest::decode(text.as_bytes()).unwrap();
        assert_eq!(Manifest { sha256: DIGEST_PLACEHOLDER.into(), ..read }, manifest);
        for bit in 0..text.len() * 8 {
            let mut bytes = text.clone().into_bytes();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(Manifest::decode(&bytes).is_err(), "{}", String::from_utf8_lossy(&bytes));
        }
        assert!(Manifest::decode(&text.as_bytes()[..text.len() - 1]).is_err());
    }

    #[test]
    fn newer_format_is_rejected_and_unknown_fields_are_ignored() {
        let reason = Manifest::decode(br#"{"format": 9, "other": true}"#).unwrap_err();
        assert!(reason.contains("format 9") && reason.contains("later"), "{reason}");
        let text = serde_json::to_string(&manifest()).unwrap();
        let text = text.replacen('{', "{\"new\": 1, ", 1);
        let text = text.replacen(DIGEST_PLACEHOLDER, &digest(&text), 1);
        assert!(Manifest::decode(text.as_bytes()).is_ok());
    }

    #[test]
    fn directory_is_named_after_the_cluster_and_the_time() {
        let at = WallTime::parse_rfc3339("2026-12-31T23:59:59.123Z").unwrap();
        let directory = Manifest { made_at: at, ..manifest() }.directory_name();
        assert_eq!(directory, "h-1-20261231T235959Z");
        assert!(is_backup_name(&directory));
        assert!(!is_backup_name("photos-20261231") && !is_backup_name("notes"));
    }
}
