//! Keeps the directory current: each node long-polls every other for the changes of its connections.
//!
//! The cost depends on the number of changes, not of agents or checks, and nothing is written to the Raft log.

use std::{
    collections::VecDeque,
    hash::{BuildHasher, RandomState},
    time::Duration,
};

use model::NodeId;
use raft::PeerCall;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use crate::{Hub, directory::Presence};

static CALL: PeerCall<Option<Cursor>, Page> = PeerCall::json("agent-connections");
/// The longest wait for a change.
const POLL_WAIT: Duration = Duration::from_secs(2);
/// A node that does not respond within this time has lost its agents.
const POLL_TIMEOUT: Duration = Duration::from_secs(6);
/// The pause between polls, which batches changes.
const POLL_PAUSE: Duration = Duration::from_millis(50);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// A node that is further behind gets the complete list.
const MAX_CHANGES: usize = 4_096;

/// A position in a node's journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Cursor {
    /// A random number per process.
    instance: u64,
    changes: u64,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Page {
    cursor: Cursor,
    /// True if `agents` lists all connections instead of changes.
    is_complete: bool,
    agents: Vec<(String, Presence)>,
}

/// The latest changes of this node's connections.
pub(crate) struct Journal(watch::Sender<(Cursor, VecDeque<(String, Presence)>)>);

impl Journal {
    pub(crate) fn new() -> Self {
        let cursor = Cursor { instance: RandomState::new().hash_one(0), changes: 0 };
        Self(watch::Sender::new((cursor, VecDeque::new())))
    }

    pub(crate) fn push(&self, agent: &str, presence: Presence) {
        self.0.send_modify(|(cursor, changes)| {
            if changes.len() == MAX_CHANGES {
                changes.pop_front();
            }
            changes.push_back((agent.to_owned(), presence));
            cursor.changes += 1;
        });
    }

    fn cursor(&self) -> Cursor {
        self.0.borrow().0
    }

    /// Returns the changes after a cursor, unless it is too old or from another process.
    fn after(&self, after: Cursor) -> Option<Page> {
        let (cursor, changes) = &*self.0.borrow();
        let count = usize::try_from(cursor.changes.checked_sub(after.changes)?).ok()?;
        let start =
            changes.len().checked_sub(count).filter(|_| after.instance == cursor.instance)?;
        let agents = changes.range(start..).cloned().collect();
        Some(Page { cursor: *cursor, is_complete: false, agents })
    }
}

pub(crate) fn register_call(hub: &Hub) {
    CALL.register(&hub.shards, hub.clone(), |hub, after, _| async move {
        let mut journal = hub.journal.0.subscribe();
        let _ = timeout(POLL_WAIT, journal.wait_for(|(cursor, _)| Some(*cursor) != after)).await;
        Ok(after.and_then(|after| hub.journal.after(after)).unwrap_or_else(|| complete_page(&hub)))
    });
}

fn complete_page(hub: &Hub) -> Page {
    // The journal changes only under this lock.
    let sessions = hub.sessions.lock();
    let agents = sessions.iter().map(|(name, session)| (name.clone(), session.presence()));
    Page { cursor: hub.journal.cursor(), is_complete: true, agents: agents.collect() }
}

/// Returns the other members of the cluster.
pub(crate) fn members(hub: &Hub) -> Vec<NodeId> {
    hub.shards.peers().into_iter().map(|(id, _)| id).collect()
}

/// Copies a node's connections to the directory, until the node is removed.
pub(crate) async fn follow(hub: Hub, node: NodeId) {
    let mut cursor = None;
    // The directory may still have the connections from before a restart of this task.
    let mut is_lost = false;
    loop {
        if let Ok(page) = CALL.call(&hub.shards, node, &cursor, POLL_TIMEOUT).await {
            cursor = Some(page.cursor);
            is_lost = false;
            apply(&hub, node, page);
            sleep(POLL_PAUSE).await;
            continue;
        }
        cursor = None;
        if !std::mem::replace(&mut is_lost, true) {
            hub.directory.lock().lose_node(node, Instant::now());
        }
        if !members(&hub).contains(&node) {
            return;
        }
        sleep(RETRY_DELAY).await;
    }
}

fn apply(hub: &Hub, node: NodeId, page: Page) {
    let (mut directory, now) = (hub.directory.lock(), Instant::now());
    if page.is_complete {
        directory.lose_node(node, now);
    }
    for (agent, presence) in page.agents {
        directory.update(node, &agent, presence, now);
    }
}

#[cfg(test)]
mod tests {
    use model::WallTime;

    use super::*;

    #[test]
    fn a_cursor_is_valid_only_while_its_changes_are_retained_by_the_same_process() {
        let (journal, left) =
            (Journal::new(), Presence::Left { last_heard: WallTime(0), is_node_fault: false });
        let start = journal.cursor();
        journal.push("first", left.clone());
        let second = journal.cursor();
        assert_eq!(journal.after(start).unwrap().agents, [("first".to_owned(), left.clone())]);
        assert_eq!(journal.after(second).unwrap().agents, []);
        assert_eq!(journal.after(Journal::new().cursor()), None);
        for _ in 0..MAX_CHANGES {
            journal.push("other", left.clone());
        }
        assert_eq!(journal.after(start), None);
        assert_eq!(journal.after(second).unwrap().agents.len(), MAX_CHANGES);
    }
}
