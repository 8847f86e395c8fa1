//! Stores the past of each schedule, from which every node knows who finishes a shift after an edit.
//!
//! Invariant: no page waits for the leader. A history has the rotation before the edit, so all compute the same shifts
//! from the old record as from the new one.

use std::{collections::BTreeMap, sync::Arc};

use alerts::{Changes, ScheduleHistory};
use model::WallTime;
use raft::Shards;
use store::{Collection, Limits, Prefix};
use tokio::time::timeout;

use crate::{Pager, Settings, leader_state::LeaderState, query::BARRIER_TIMEOUT};

/// One record for each schedule.
pub(crate) static HISTORIES: Collection<ScheduleHistory> =
    Collection::json(Prefix::ScheduleHistory, Limits::NONE);

pub(crate) type Histories = BTreeMap<String, ScheduleHistory>;

/// Returns the histories in the local replica.
pub(crate) fn stored(shards: &Shards) -> Histories {
    let records = HISTORIES.records(shards, "");
    let decoded =
        records.iter().filter_map(|record| Some((record.name().to_owned(), record.decode().ok()?)));
    decoded.collect()
}

impl Settings {
    /// Continues the schedules from their histories.
    pub(crate) fn resume_schedules(&mut self, stored: &Histories, now: WallTime) {
        let mut dispatch = self.dispatch.clone();
        let histories = dispatch.resume_schedules(stored, now, &|person| self.can_reach(person));
        self.dispatch = dispatch;
        self.histories = Some(histories);
    }
}

impl Pager {
    /// Waits briefly until the leader has stored the history of a new schedule. An edit before that would find no
    /// earlier rotation, and end the current shift.
    pub async fn wait_for_schedule_history(&self, name: &str) {
        let shards = &self.0.shards;
        if self.settings().histories.as_ref().is_some_and(|all| all.contains_key(name)) {
            let mut applied = shards.meta_applied();
            let is_stored = async {
                while !HISTORIES.contains(shards, name) && applied.changed().await.is_ok() {}
            };
            let _ = timeout(BARRIER_TIMEOUT, is_stored).await;
        }
    }
}

/// Follows the settings itself, because the leader restarts its tasks only at its next pass.
pub(crate) async fn run(leader: Arc<LeaderState>) {
    let mut settings = leader.shared.settings.subscribe();
    settings.mark_changed();
    while settings.changed().await.is_ok() {
        let current = Arc::clone(&settings.borrow_and_update());
        save(&leader, &current).await;
    }
}

/// Stores the histories of new settings, and deletes those of removed schedules.
async fn save(leader: &LeaderState, settings: &Settings) {
    let Some(histories) = &settings.histories else { return };
    let mut previous = stored(&leader.shared.shards);
    let mut live = Vec::new();
    for (name, history) in histories {
        if previous.remove(name).as_ref() != Some(history) {
            live.push(HISTORIES.put(name, history));
        }
    }
    live.extend(previous.keys().map(|name| HISTORIES.delete(name)));
    leader.store(Changes { live, ..Changes::default() }).await;
}
