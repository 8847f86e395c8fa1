//! Row 15: stored records are read back with a flipped bit although the store's block checksums match, as with faulty
//! memory or a faulty controller. Only the record's own checksum can detect this.

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::Config;
use rand::RngExt;

use super::victim::{CopyFault, DiskCopy};
use crate::{
    mechanism::fail_points::joined,
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const MISREAD: Scenario = Scenario {
    row: 15,
    name: "misread",
    fault: "one stored record in a hundred has a bit flipped when it is read from the store",
    invariants: "AELCDM",
    fail_points: true,
    begin: |site| {
        Ok(Box::new(Misread { config: site.config.clone(), points: site.points.clone() }))
    },
    ..Scenario::DEFAULTS
};

const STARTS: u32 = 4;
const POINT: &str = "corrupt-record";

struct Misread {
    config: Config,
    points: String,
}

impl Fault for Misread {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let disk_copy = DiskCopy::capture(testbed, &self.config).await?;
            let mut hit = false;
            for _ in 0..STARTS {
                let seed: u32 = testbed.random().random();
                let points = joined(&self.points, &format!("seed={seed};{POINT}=1%return"));
                let log =
                    disk_copy.start_corrupted(testbed, &CopyFault::Points(points), false).await?;
                // The node logs the first time that a fail point triggers.
                hit |= log.contains(POINT);
            }
            ensure!(hit, "the fail point corrupted no record");
            Ok(())
        }
        .boxed()
    }
}
