//! Writes the files of a new backup, and reads stored files back.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use cli::{error::CliError, output::note};
use futures_util::TryStreamExt as _;
use model::hexadecimal;
use sha2::{Digest as _, Sha256};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use super::{
    encryption::{Encryption, Take},
    manifest::BlockFile,
    source::Body,
    store::{Store, path},
};

/// Files are read from the store in pieces of this size.
const READ_BYTES: u64 = 8 << 20;

/// The scheduler's link to a running backup.
#[derive(Default)]
pub(crate) struct Control {
    /// Makes the backup fail at its next step, and remove what it has written.
    pub(crate) cancel: CancellationToken,
    /// Set at each step, and cleared by the scheduler.
    pub(crate) has_advanced: AtomicBool,
}

/// The place and the form of a new backup.
pub(super) struct Target<'a> {
    pub(super) store: &'a dyn Store,
    /// The public keys to encrypt to; may be empty.
    pub(super) recipients: &'a [String],
    pub(super) with_samples: bool,
    /// Present for a scheduled backup.
    pub(super) control: Option<&'a Control>,
}

impl Target<'_> {
    /// Reports progress to the user, or to the node's log.
    pub(super) fn note(&self, text: &str) {
        if self.control.is_some() {
            debug!("{text}");
        } else {
            note(text);
        }
    }

    /// Marks a step of the work.
    ///
    /// # Errors
    ///
    /// The backup is cancelled.
    pub(super) fn advance(&self) -> Result<(), CliError> {
        let Some(control) = self.control else { return Ok(()) };
        control.has_advanced.store(true, Relaxed);
        if control.cancel.is_cancelled() {
            return Err(CliError::Failed("the backup was cancelled".to_owned()));
        }
        Ok(())
    }

    /// Returns the name under which a file is stored.
    pub(super) fn file_name(&self, name: &str) -> String {
        if self.recipients.is_empty() { name.to_owned() } else { format!("{name}.age") }
    }

    /// Streams `body` into a new file, which is finished only if `verify` accepts the body's length and digest.
    pub(super) async fn write(
        &self,
        directory: &str,
        name: String,
        mut body: Body,
        verify: impl FnOnce(u64, &str) -> Result<(), String>,
    ) -> Result<BlockFile, CliError> {
        let encryption = Encryption::start(self.recipients)?;
        let path = path(directory, &name);
        let mut file = self.store.create(&path).await?;
        let write = async {
            let mut encryption = encryption;
            let (mut received, mut encrypted) = (Checksum::default(), Checksum::default());
            while let Some(mut bytes) = body.try_next().await? {
                self.advance()?;
                received.update(&bytes);
                if let Some(encryption) = &mut encryption {
                    bytes = encryption.update(&bytes);
                    encrypted.update(&bytes);
                }
                file.write(bytes).await?;
            }
            let (length, digest) = received.finish();
            verify(length, &digest).map_err(CliError::Failed)?;
            let Some(encryption) = encryption else { return Ok((length, digest)) };
            let rest = encryption.finish();
            encrypted.update(&rest);
            file.write(rest).await?;
            Ok::<_, CliError>(encrypted.finish())
        };
        let written = write.await;
        // The body may hold a whole shard.
        drop(body);
        let (size, sha256) = match written {
            Ok(checksum) => checksum,
            Err(error) => {
                file.abort().await;
                return Err(error);
            }
        };
        file.finish().await?;
        let stored = BlockFile { name, size, sha256 };
        // Older backups are deleted on the strength of a scheduled one.
        if self.control.is_some() {
            self.verify(directory, &stored).await?;
        }
        Ok(stored)
    }

    /// Checks the digest of a stored file, which needs no private key.
    pub(super) async fn verify(&self, directory: &str, file: &BlockFile) -> Result<(), CliError> {
        let remedy = "check the destination's storage";
        read(self.store, directory, file, remedy, &mut |_| self.advance()).await
    }
}

/// Passes a stored file to `take` piece by piece, and then verifies its digest.
pub(super) async fn read(
    store: &dyn Store,
    directory: &str,
    file: &BlockFile,
    remedy: &str,
    take: &mut Take<'_>,
) -> Result<(), CliError> {
    let path = path(directory, &file.name);
    let invalid = |reason: &str| {
        CliError::Failed(format!("{} {reason}; {remedy}", store.display_path(&path)))
    };
    let mut checksum = Checksum::default();
    while checksum.length < file.size {
        let (offset, end) = (checksum.length, file.size.min(checksum.length + READ_BYTES));
        let bytes =
            store.read_range(&path, offset..end).await?.ok_or_else(|| invalid("is missing"))?;
        if bytes.len() as u64 != end - offset {
            return Err(invalid("is truncated"));
        }
        checksum.update(&bytes);
        take(&bytes)?;
    }
    let (_, digest) = checksum.finish();
    if digest == file.sha256 {
        return Ok(());
    }
    Err(invalid("is damaged: its SHA-256 does not match the manifest"))
}

#[derive(Default)]
struct Checksum {
    length: u64,
    digest: Sha256,
}

impl Checksum {
    fn update(&mut self, bytes: &[u8]) {
        self.length += bytes.len() as u64;
        self.digest.update(bytes);
    }

    /// Returns the length, and the digest in hexadecimal.
    fn finish(self) -> (u64, String) {
        (self.length, hexadecimal(&self.digest.finalize()))
    }
}
