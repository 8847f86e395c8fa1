//! Sink cursors: how far each sink has acknowledged. `model::delivery` decides which session may move a cursor.

use model::{Offset, delivery};

use super::Context;
use crate::{
    command::{Rejection, Reply, SinkAdvance, SinkChange},
    state::SinkCursor,
    store::keys::Kind,
};

/// Maximum number of sinks.
const MAX_SINKS: usize = 100;
/// Maximum length of a sink's name and of its position, in bytes.
const MAX_FIELD_BYTES: usize = 1_024;

/// `ChangeSink`. If the reply is lost, the proposer learns the outcome by proposing the next change.
pub(super) fn change(context: &mut Context<'_>, request: &SinkChange) -> Reply {
    let head = context.state.head.outbox_head;
    let present = context.state.sinks.get(&request.sink).cloned();
    if let Some(rejection) = check_limits(context, request, present.is_some()) {
        return Reply::Rejected(rejection);
    }
    let begun = || SinkCursor { offset: request.from.min(head), ..SinkCursor::default() };
    let mut cursor = present.unwrap_or_else(begun);
    match cursor.change(clamp_offset(request.change.clone(), context)) {
        Ok(()) => {
            store_cursor(context, &request.sink, cursor.clone());
            Reply::Sink(cursor)
        }
        Err(outdated) => Reply::Rejected(Rejection::SinkOutdated(outdated)),
    }
}

/// `SinkCursor`: moves the cursor forward only and leaves the session unchanged.
pub(super) fn advance(context: &mut Context<'_>, advance: &SinkAdvance) -> Reply {
    let offset = Offset(advance.offset).min(context.state.head.outbox_head);
    let present = context.state.sinks.get(&advance.sink);
    if present.is_none() && context.state.sinks.len() >= MAX_SINKS {
        return Reply::Rejected(too_many());
    }
    let moves = present.is_none_or(|present| {
        advance.epoch > present.epoch || (advance.epoch == present.epoch && offset > present.offset)
    });
    if moves {
        let session = present.map_or(0, |present| present.session);
        let position = Some(advance.position.clone()).filter(|position| !position.is_empty());
        let cursor = SinkCursor { epoch: advance.epoch, session, offset, position };
        store_cursor(context, &advance.sink, cursor);
    }
    Reply::Done
}

fn store_cursor(context: &mut Context<'_>, sink: &str, cursor: SinkCursor) {
    context.put(context.keys.text(Kind::Sink, sink), &cursor);
    context.state.sinks.insert(sink.to_owned(), cursor);
}

fn check_limits(
    context: &Context<'_>,
    request: &SinkChange,
    is_present: bool,
) -> Option<Rejection> {
    let position = match &request.change {
        delivery::Change::Tell { position: Some(position), .. } => position.len(),
        _ => 0,
    };
    if request.sink.len() > MAX_FIELD_BYTES || position > MAX_FIELD_BYTES {
        let text = format!("a sink's name and position have at most {MAX_FIELD_BYTES} bytes each");
        return Some(Rejection::LimitReached(text));
    }
    (!is_present && context.state.sinks.len() >= MAX_SINKS).then(too_many)
}

fn too_many() -> Rejection {
    Rejection::LimitReached(format!("the limit of {MAX_SINKS} sinks is reached"))
}

/// Clamps the offset: it cannot pass the last event, and a reset cannot go back before the oldest retained event.
fn clamp_offset(
    change: delivery::Change<String>,
    context: &Context<'_>,
) -> delivery::Change<String> {
    let head = context.state.head.outbox_head;
    match change {
        delivery::Change::Tell { session, offset, position } => {
            delivery::Change::Tell { session, offset: offset.min(head), position }
        }
        delivery::Change::Reset { offset } => {
            let before_oldest = Offset(context.state.head.outbox_floor.0.saturating_sub(1));
            delivery::Change::Reset { offset: offset.max(before_oldest).min(head) }
        }
        take @ delivery::Change::Take { .. } => take,
    }
}
