//! Row 9: the wall clock jumps, and runs too fast or too slow.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    mechanism::faketime::{Clock, FAKETIME},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
};

pub(super) const CLOCK: Scenario = Scenario {
    row: 9,
    name: "clock",
    fault: "the wall clock jumps by up to an hour either way and drifts, also across a restart",
    invariants: "AEPLGCMU",
    gap: 3_000,
    clock_moves: true,
    needs: &[FAKETIME],
    begin,
    ..Scenario::DEFAULTS
};

pub(super) const CLOCK_OF_THREE: Scenario = Scenario {
    name: "clock-of-three",
    fault: "the wall clock of one of three nodes jumps by up to an hour either way and drifts",
    nodes: 3,
    ..CLOCK
};

const HOUR: i64 = 3_600_000;
/// Interval between the small adjustments that simulate drift, similar to NTP slewing.
const STEP: Duration = Duration::from_millis(50);

struct ClockFault {
    /// Each node's clock and its current offset in milliseconds.
    clocks: Vec<(Clock, i64)>,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    let clocks = setup.nodes.iter_mut().map(|node| Ok((Clock::of(node)?, 0)));
    Ok(Box::new(ClockFault { clocks: clocks.collect::<Result<_>>()? }))
}

impl Fault for ClockFault {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            testbed.run(Duration::from_millis(300)).await?;
            let n = testbed.victim().await?;
            match testbed.random().random_range(0..4) {
                0 => self.drift(testbed, n).await,
                1 => self.jump_over_a_restart(testbed, n).await,
                _ => self.jump(testbed, n).await,
            }
        }
        .boxed()
    }
}

impl ClockFault {
    async fn jump(&mut self, testbed: &mut Testbed, n: usize) -> Result<()> {
        let offset = self.set_random_offset(testbed, n)?;
        testbed.record_fault(format!("the clock of {} is {offset} s off", name(n)));
        testbed.run(Duration::from_millis(1_500)).await
    }

    async fn jump_over_a_restart(&mut self, testbed: &mut Testbed, n: usize) -> Result<()> {
        testbed.kill_at(n)?;
        let offset = self.set_random_offset(testbed, n)?;
        testbed
            .record_fault(format!("{} is restarted with a clock that is {offset} s off", name(n)));
        testbed.start_at(n).await?;
        testbed.wait_until_formed().await
    }

    /// Makes a clock drift by up to one second per second, in either direction.
    async fn drift(&mut self, testbed: &mut Testbed, n: usize) -> Result<()> {
        let max_step = i64::try_from(STEP.as_millis())?;
        let step = testbed.random().random_range(-max_step..=max_step);
        testbed.record_fault(format!(
            "the clock of {} drifts by {} ms each second",
            name(n),
            step * 20
        ));
        for _ in 0..40 {
            self.set(n, self.clocks[n].1 + step)?;
            testbed.run(STEP).await?;
        }
        Ok(())
    }

    /// Sets a clock to a random offset, and returns the offset in seconds.
    fn set_random_offset(&mut self, testbed: &mut Testbed, n: usize) -> Result<i64> {
        let offset = testbed.random().random_range(-HOUR..=HOUR);
        self.set(n, offset)?;
        Ok(offset / 1_000)
    }

    fn set(&mut self, n: usize, offset: i64) -> Result<()> {
        let (clock, now) = &mut self.clocks[n];
        *now = offset;
        clock.set(offset)
    }
}
