//! Row 13: disks lose power at a random time, including during startup. This affects a single node, one of three, or
//! all three at once.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    mechanism::{POWER_CUT, SmallFs, cut},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
};

pub(super) const POWER: Scenario = Scenario {
    row: 13,
    name: "power-cut",
    fault: "the disk loses power and all unsynced data, also during startup",
    needs: &[POWER_CUT],
    begin: |site| begin(site, false),
    ..Scenario::DEFAULTS
};

pub(super) const POWER_OF_ONE: Scenario = Scenario {
    name: "power-cut-of-one",
    fault: "the disk of one of three nodes loses power, also during startup",
    nodes: 3,
    ..POWER
};

pub(super) const POWER_OF_ALL: Scenario = Scenario {
    name: "power-cut-of-all",
    fault: "the disks of all three nodes lose power almost at once, also during startup",
    begin: |site| begin(site, true),
    ..POWER_OF_ONE
};

/// Ample size. The sparse image takes only the space that is used.
const DISK: u64 = 1 << 30;
/// One round in this many cuts the power again during startup.
const REPEAT_RATIO: u32 = 4;

struct Power {
    disks: Vec<SmallFs>,
    /// True if all nodes lose power.
    all: bool,
}

fn begin(setup: &mut Setup<'_>, all: bool) -> Result<Box<dyn Fault>> {
    let disks = setup.nodes.iter().map(|node| SmallFs::create(&node.disk(), DISK));
    Ok(Box::new(Power { disks: disks.collect::<Result<_>>()?, all }))
}

impl Power {
    fn cut(&mut self, testbed: &mut Testbed, victims: &[usize]) -> Result<()> {
        for &n in victims {
            cut(self.disks[n].at(), testbed.nodes()[n].pid())?;
            // The process is stopped from here on and reports no in-flight results. Its exit is recorded later.
            testbed.record_leader_change();
        }
        for &n in victims {
            testbed.kill_at(n)?;
            self.disks[n].unmount()?;
            self.disks[n].mount()?;
        }
        Ok(())
    }
}

impl Fault for Power {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let victims = if self.all { testbed.running() } else { vec![testbed.victim().await?] };
            let who = victims.iter().map(|n| name(*n)).collect::<Vec<_>>().join(", ");
            testbed.record_fault(format!("power cut of {who}"));
            self.cut(testbed, &victims)?;
            while testbed.random().random_ratio(1, REPEAT_RATIO) {
                let moment = testbed.random().random_range(0..600);
                testbed.record_fault(format!("power cut of {who} {moment} ms after the start"));
                victims.iter().try_for_each(|n| testbed.begin_start_at(*n))?;
                tokio::time::sleep(Duration::from_millis(moment)).await;
                self.cut(testbed, &victims)?;
            }
            let (last, others) = victims.split_last().context("no node was selected")?;
            others.iter().try_for_each(|n| testbed.begin_start_at(*n))?;
            testbed.start_at(*last).await?;
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}
