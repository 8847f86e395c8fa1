//! Row 15: one bit of a stored file flips while the node is down, either in a copy of a single node's files or on one
//! of three nodes.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::Config;
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};

use super::{
    replica::CorruptReplica,
    victim::{CopyFault, DiskCopy},
};
use crate::{
    mechanism::damage::{self, Corruption},
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const FLIP: Scenario = Scenario {
    row: 15,
    name: "bit-flip",
    fault: "a bit of a table, log, manifest or side file flips while the node is down",
    invariants: "AELCDM",
    begin: |site| Ok(Box::new(BitFlip { config: site.config.clone() })),
    ..Scenario::DEFAULTS
};

pub(super) const FLIP_OF_THREE: Scenario = Scenario {
    name: "bit-flip-of-three",
    fault: "a bit flips on one of three nodes, which is then replaced",
    nodes: 3,
    // Exclude the event file, which is the evidence of what was published.
    begin: |_| {
        Ok(Box::new(CorruptReplica {
            choose_corruption: |root, random| choose(root, &KINDS[..10], random),
        }))
    },
    ..FLIP
};

const CORRUPTIONS_PER_ROUND: u32 = 6;
/// One in this many copies is left intact as a control.
const CONTROL_RATIO: u32 = 12;
/// File name prefixes and suffixes. Tables and logs hold the most data, so they are listed several times to be hit more
/// often.
const KINDS: [&str; 11] = [
    ".sst",
    ".sst",
    ".sst",
    ".log",
    ".log",
    "MANIFEST-",
    "CURRENT",
    "OPTIONS-",
    "CLUSTER",
    "SYNCED",
    "events.jsonl",
];

struct BitFlip {
    config: Config,
}

impl Fault for BitFlip {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            // A restart writes tables, so that there are some in the first round.
            testbed.kill()?;
            testbed.start().await?;
            let disk_copy = DiskCopy::capture(testbed, &self.config).await?;
            for _ in 0..CORRUPTIONS_PER_ROUND {
                let corruption = choose(disk_copy.root(), &KINDS, testbed.random())?;
                let in_log = corruption.file().is_some_and(|file| is_kind(file, ".log"));
                disk_copy.start_corrupted(testbed, &CopyFault::Files(corruption), in_log).await?;
            }
            Ok(())
        }
        .boxed()
    }
}

fn choose(root: &Path, kinds: &[&str], random: &mut StdRng) -> Result<Corruption> {
    if random.random_ratio(1, CONTROL_RATIO) {
        return Ok(Corruption::Nothing);
    }
    let mut files = damage::files(root)?;
    // A log is briefly empty after its memtable is flushed.
    files.retain(|file| root.join(file).metadata().is_ok_and(|of_file| of_file.len() > 0));
    let kinds = kinds.iter().filter(|kind| files.iter().any(|file| is_kind(file, kind)));
    let kind = *kinds.collect::<Vec<_>>().choose(random).context("there are no files")?;
    let of_kind: Vec<&PathBuf> = files.iter().filter(|file| is_kind(file, kind)).collect();
    let file = of_kind.choose(random).with_context(|| format!("there is no file {kind}"))?;
    Corruption::random_bit_flip(root, (*file).clone(), random)
}

fn is_kind(file: &Path, kind: &str) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    match kind.chars().next() {
        Some('.') => name.ends_with(kind),
        _ if kind.ends_with('-') => name.starts_with(kind),
        _ => name == kind,
    }
}
