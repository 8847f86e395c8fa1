//! The files of one of three nodes are corrupted while it is down. It must either fail with an error that locates the
//! corruption, or serve the same data as the others, which keep running. It is then replaced, because corruption that
//! is harmless now may matter when it is read later.

use std::{path::Path, time::Duration};

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::{RngExt, rngs::StdRng};

use super::{disk_lost::replace, victim::CopyFault};
use crate::{
    history::Damage,
    mechanism::damage::Corruption,
    scenario::Fault,
    testbed::{Started, Testbed},
};

/// Time for which the node serves before the workload is stopped.
const SERVE_DURATION: Duration = Duration::from_secs(2);

/// A fault that corrupts one replica.
pub(super) struct CorruptReplica {
    /// Chooses a corruption of the files under a directory.
    pub(super) choose_corruption: fn(&Path, &mut StdRng) -> Result<Corruption>,
}

impl Fault for CorruptReplica {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let n = testbed.victim().await?;
            // A restart writes tables, so that there are some in the first round.
            testbed.kill_at(n)?;
            testbed.start_at(n).await?;
            testbed.kill_at(n)?;
            let disk = testbed.nodes()[n].disk();
            let corruption = (self.choose_corruption)(&disk, testbed.random())?;
            corruption.apply(&disk)?;
            testbed.record_fault(format!("kill -9 of {}, {corruption}, and a start", name(n)));
            let (rejected, differences) = match testbed.try_start_at(n).await? {
                Started::Exited(log_tail) => (Some(log_tail), Vec::new()),
                Started::Ready => serve(testbed, n).await?,
            };
            if let Some(log_tail) = &rejected {
                testbed.record_fault(format!("the node failed with: {log_tail}"));
            }
            let (round, copy_fault) = (testbed.round(), CopyFault::Files(corruption));
            let (what, file, found_by) = (copy_fault.to_string(), copy_fault.file(), None);
            testbed.record_damage(Damage {
                round,
                what,
                file,
                found_by,
                refused: rejected,
                differences,
            });
            if testbed.nodes()[n].pid().is_some() {
                testbed.kill_at(n)?;
            }
            replace(testbed, n).await
        }
        .boxed()
    }
}

/// Lets the node serve. Returns its error, if any, and the differences from the other nodes.
async fn serve(testbed: &mut Testbed, n: usize) -> Result<(Option<String>, Vec<String>)> {
    if testbed.wait_for_exit_at(n, SERVE_DURATION).await.is_ok() {
        return Ok((Some(testbed.log_tail_of(n)), Vec::new()));
    }
    testbed.compare(n).await
}
