//! The details of an object: its warning Events and, for a namespace, its quotas.

use kit::source::FeedState;
use model::{ResourceId, details::Details};

use crate::{ClusterState, Kind, clock, events::Event, quotas};

pub(crate) fn of(state: &ClusterState, id: &ResourceId) -> Option<Details> {
    let name = state.name_of(id)?;
    let mut tables = vec![quotas::table(&name, state), state.warnings_table(&name, state.now())];
    tables.retain(|table| !table.rows.is_empty());
    let notes = match state.watches.of(Event::API_RESOURCE.plural) {
        FeedState::Synced => Vec::new(),
        FeedState::Syncing => vec!["warning events are still being listed".to_owned()],
        FeedState::Failed(reason) => vec![format!("warning events are unavailable: {reason}")],
    };
    Some(Details { collected_at: clock::now(), facts: Vec::new(), tables, notes })
}
