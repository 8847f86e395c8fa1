//! Row 14: the tail of the write-ahead log is lost or followed by garbage while the node is down, either in a copy of a
//! single node's files or on one of three nodes.

use std::{fs, path::Path};

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::Config;
use rand::{Rng, RngExt, rngs::StdRng};

use super::{
    io_error::newest_log,
    replica::CorruptReplica,
    victim::{CopyFault, DiskCopy},
};
use crate::{
    mechanism::damage::Corruption,
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const TORN: Scenario = Scenario {
    row: 14,
    name: "torn-tail",
    fault: "the tail of the write-ahead log is truncated, zeroed, or followed by garbage",
    invariants: "AELCDM",
    begin: |site| Ok(Box::new(Torn { config: site.config.clone() })),
    ..Scenario::DEFAULTS
};

pub(super) const TORN_OF_THREE: Scenario = Scenario {
    name: "torn-tail-of-three",
    fault: "the log tail of one of three nodes is torn while it is down; the node is then replaced",
    nodes: 3,
    begin: |_| {
        Ok(Box::new(CorruptReplica {
            choose_corruption: |root, random| random_corruption(root, random),
        }))
    },
    ..TORN
};

const CORRUPTIONS_PER_ROUND: u32 = 4;
/// Maximum bytes lost by a torn write: less than a few entries.
const MAX_TORN_BYTES: u64 = 200;
const MAX_TRUNCATED_BYTES: u64 = 256 << 10;
const MAX_GARBAGE_BYTES: usize = 8 << 10;
/// A file system's block.
const BLOCK: u64 = 4 << 10;

struct Torn {
    config: Config,
}

impl Fault for Torn {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let disk_copy = DiskCopy::capture(testbed, &self.config).await?;
            for _ in 0..CORRUPTIONS_PER_ROUND {
                let corruption = random_corruption(disk_copy.root(), testbed.random())?;
                disk_copy.start_corrupted(testbed, &CopyFault::Files(corruption), true).await?;
            }
            Ok(())
        }
        .boxed()
    }
}

fn random_corruption(root: &Path, random: &mut StdRng) -> Result<Corruption> {
    let file = newest_log(&root.join("data"))?.strip_prefix(root)?.to_owned();
    Ok(match random.random_range(0..4) {
        0 => Corruption::Zeros { from: last_block(&root.join(&file), random)?, file },
        1 => Corruption::Truncate { file, bytes: random.random_range(1..MAX_TORN_BYTES) },
        2 => Corruption::Truncate { file, bytes: random.random_range(1..MAX_TRUNCATED_BYTES) },
        _ => Corruption::Garbage { file, bytes: garbage(random) },
    })
}

/// Returns the offset of one of the file's last blocks.
fn last_block(file: &Path, random: &mut impl Rng) -> Result<u64> {
    let blocks = fs::metadata(file)?.len() / BLOCK;
    Ok(blocks.saturating_sub(random.random_range(0..3)) * BLOCK)
}

/// Returns zeros, as in an unwritten block, or random bytes.
fn garbage(random: &mut impl Rng) -> Vec<u8> {
    let mut bytes = vec![0; random.random_range(1..MAX_GARBAGE_BYTES)];
    if random.random() {
        random.fill(&mut bytes[..]);
    }
    bytes
}
