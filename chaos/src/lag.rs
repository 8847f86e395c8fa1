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
const NOTED: Duration = Duration::from_millis(100);
/// Niceness difference between the nodes and the harness.
const ABOVE: i32 = 10;

/// Gives the harness a higher priority than the nodes, if permitted. Otherwise its targets could respond late and
/// correctly be reported as slow.
pub(crate) fn put_above(nodes: &mut [Node]) {
    let now = getpriority_process(None).unwrap_or(0);
    // Raise the priority only once, and keep the nodes from inheriting it.
    if now <= -ABOVE || setpriority_process(None, now - ABOVE).is_ok() {
        for node in nodes {
            node.launcher().wrap(["nice", "-n", &ABOVE.to_string()]);
        }
    }
}

/// Records scheduling delays of the harness until dropped.
#[derive(Debug)]
pub(crate) struct Lags {
    noted: Arc<Mutex<Vec<Lag>>>,
    task: JoinHandle<()>,
}

impl Lags {
    pub(crate) fn start(began: Instant) -> Self {
        let noted = Arc::<Mutex<Vec<Lag>>>::default();
        let notes = Arc::clone(&noted);
        let task = tokio::spawn(async move {
            loop {
                let from = Instant::now();
                tokio::time::sleep(TICK).await;
                let late = from.elapsed().saturating_sub(TICK);
                if late >= NOTED {
                    let until = millis(began.elapsed());
                    notes.lock().push(Lag { from: until.saturating_sub(millis(late)), until });
                }
            }
        });
        Self { noted, task }
    }

    pub(crate) fn noted(&self) -> Vec<Lag> {
        self.noted.lock().clone()
    }
}

impl Drop for Lags {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn millis(span: Duration) -> Moment {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
