//! Raises the harness's priority and records when it is delayed anyway, so that its own delays are not blamed on the
//! node.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use harness::Node;
use parking_lot::Mutex;
use rustix::process::{getpriority_process, setpriority_process};
use tokio::task::JoinHandle;

use crate::history::{Lag, Moment};

const TICK: Duration = Duration::from_millis(20);
/// Minimum delay of a tick that is recorded.
const MIN_LAG: Duration = Duration::from_millis(100);
/// Niceness difference between the nodes and the harness.
const NICE_OFFSET: i32 = 10;

/// Gives the harness a higher priority than the nodes, if permitted. Otherwise its targets could respond late and
/// correctly be reported as slow.
pub(crate) fn prioritize_harness(nodes: &mut [Node]) {
    let now = getpriority_process(None).unwrap_or(0);
    // Raise the priority only once, and keep the nodes from inheriting it.
    if now <= -NICE_OFFSET || setpriority_process(None, now - NICE_OFFSET).is_ok() {
        for node in nodes {
            node.launcher().wrap(["nice", "-n", &NICE_OFFSET.to_string()]);
        }
    }
}

/// Records scheduling delays of the harness until dropped.
#[derive(Debug)]
pub(crate) struct LagMonitor {
    recorded: Arc<Mutex<Vec<Lag>>>,
    task: JoinHandle<()>,
}

impl LagMonitor {
    pub(crate) fn start(started_at: Instant) -> Self {
        let recorded = Arc::<Mutex<Vec<Lag>>>::default();
        let shared = Arc::clone(&recorded);
        let task = tokio::spawn(async move {
            loop {
                let from = Instant::now();
                tokio::time::sleep(TICK).await;
                let late = from.elapsed().saturating_sub(TICK);
                if late >= MIN_LAG {
                    let until = millis(started_at.elapsed());
                    shared.lock().push(Lag { from: until.saturating_sub(millis(late)), until });
                }
            }
        });
        Self { recorded, task }
    }

    pub(crate) fn recorded(&self) -> Vec<Lag> {
        self.recorded.lock().clone()
    }
}

impl Drop for LagMonitor {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn millis(span: Duration) -> Moment {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
