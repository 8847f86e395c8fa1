//! Tests of which session may move a sink's cursor, and how far.

use model::{
    Offset,
    delivery::{Change, StaleSession},
};

use super::*;
use crate::{command::SinkAdvance, state::SinkCursor, store::record::Record};

/// A shard with three events.
fn with_three_events() -> Harness {
    let mut log = Harness::bootstrapped();
    for id in ["a", "b", "c"] {
        log.declare(id);
    }
    assert_eq!(log.state.head.outbox_head, Offset(3));
    log
}

fn ack(session: u64, offset: u64) -> Change<String> {
    Change::Tell { session, offset: Offset(offset), position: Some(format!("m{offset}")) }
}

fn taken(reply: Reply) -> SinkCursor {
    match reply {
        Reply::Sink(cursor) => cursor,
        other => panic!("{other:?}"),
    }
}

fn outdated(session: u64) -> Reply {
    Reply::Rejected(Rejection::SinkOutdated(StaleSession(session)))
}

#[test]
fn semantics_10_only_the_latest_session_moves_the_cursor() {
    let mut log = with_three_events();
    let first = taken(log.sink("file", 0, Change::Take { after: 0 }));
    assert_eq!((first.session, first.offset), (1, Offset(0)));
    assert_eq!(taken(log.sink("file", 0, ack(1, 2))).offset, Offset(2));
    let second = taken(log.sink("file", 0, Change::Take { after: 1 }));
    assert_eq!((second.session, second.offset.0), (2, 2));
    assert_eq!(log.sink("file", 0, ack(1, 3)), outdated(1));
    assert_eq!(log.sink("file", 0, Change::Take { after: 1 }), outdated(1));
    let back = taken(log.sink("file", 0, ack(2, 1)));
    assert_eq!(
        (back.offset.0, back.position.as_deref()),
        (1, Some("m1")),
        "the sink has lost an event"
    );
    let retained = log.state.sinks["file"].clone();
    log.reload();
    assert_eq!(log.state.sinks["file"], retained);
}

#[test]
fn semantics_9_a_new_sink_starts_at_the_offset_of_its_first_publisher() {
    let mut log = with_three_events();
    assert_eq!(taken(log.sink("late", 2, Change::Take { after: 0 })).offset, Offset(2));
    assert_eq!(taken(log.sink("late", 0, Change::Take { after: 1 })).offset, Offset(2));
    assert_eq!(taken(log.sink("far", 99, Change::Take { after: 0 })).offset, Offset(3));
    assert_eq!(log.sink("none", 0, ack(7, 1)), outdated(7));
    assert!(!log.state.sinks.contains_key("none"), "a rejected change creates no cursor");
}

#[test]
fn the_cursor_never_passes_the_last_event() {
    let mut log = with_three_events();
    log.sink("file", 0, Change::Take { after: 0 });
    assert_eq!(taken(log.sink("file", 0, ack(1, 99))).offset, Offset(3));
    let reset = taken(log.sink("file", 0, Change::Reset { offset: Offset(99) }));
    assert_eq!((reset.epoch, reset.session, reset.offset), (1, 2, Offset(3)));
    assert_eq!(reset.position.as_deref(), Some("m99"), "the position is retained");
}

#[test]
fn names_positions_and_sinks_are_bounded() {
    let mut log = with_three_events();
    let full =
        |reply| assert!(matches!(reply, Reply::Rejected(Rejection::LimitReached(_))), "{reply:?}");
    full(log.sink(&"n".repeat(1_025), 0, Change::Take { after: 0 }));
    log.sink("file", 0, Change::Take { after: 0 });
    let position = Some("p".repeat(1_025));
    full(log.sink("file", 0, Change::Tell { session: 1, offset: Offset(1), position }));
    for n in 1..100 {
        taken(log.sink(&n.to_string(), 0, Change::Take { after: 0 }));
    }
    full(log.sink("one-more", 0, Change::Take { after: 0 }));
    taken(log.sink("file", 0, Change::Take { after: 1 }));
}

#[test]
fn legacy_cursor_commands_move_forward_only() {
    let mut log = with_three_events();
    let mut moved = |epoch, offset| {
        let (sink, position) = ("file".to_owned(), String::new());
        log.apply(Command::SinkCursor(SinkAdvance { sink, epoch, offset, position }));
        log.state.sinks["file"].offset.0
    };
    assert_eq!(moved(0, 99), 3);
    assert_eq!(moved(0, 0), 3);
    assert_eq!(moved(1, 0), 0);
    assert_eq!(moved(0, 1), 0, "an older epoch is ignored");
}

#[test]
fn a_legacy_cursor_without_a_session_is_migrated() {
    let stored = |position: &str| {
        let bytes = postcard::to_vec(&(4_u64, Offset(7), position)).unwrap();
        SinkCursor::migrate(1, &bytes).unwrap()
    };
    let (epoch, session, offset) = (4, 0, Offset(7));
    let named = Some("17".to_owned());
    assert_eq!(stored("17"), SinkCursor { epoch, session, offset, position: named });
    assert_eq!(stored(""), SinkCursor { epoch, session, offset, position: None });
    assert_eq!(SinkCursor::migrate(3, &[]), None);
}

#[test]
fn a_reset_is_clamped_to_retention_and_ends_the_session() {
    let mut log = with_three_events();
    log.sink("file", 0, Change::Take { after: 0 });
    log.sink("file", 0, ack(1, 3));
    let all = taken(log.sink("file", 0, Change::Reset { offset: Offset(0) }));
    assert_eq!((all.epoch, all.offset), (1, Offset(0)));
    assert_eq!(
        log.sink("file", 0, ack(1, 3)),
        outdated(1),
        "the publisher must start a new session"
    );
    // Retention has deleted the first event.
    log.state.head.outbox_floor = Offset(2);
    let retained = taken(log.sink("file", 0, Change::Reset { offset: Offset(0) }));
    assert_eq!((retained.epoch, retained.offset), (2, Offset(1)));
}

#[test]
fn a_sink_can_be_reset_at_the_maximum_epoch() {
    let mut log = Harness::bootstrapped();
    let (sink, position) = ("s".to_owned(), String::new());
    log.apply(Command::SinkCursor(SinkAdvance { sink, epoch: u64::MAX, offset: 0, position }));
    let Reply::Sink(cursor) = log.sink("s", 0, Change::Reset { offset: Offset(0) }) else {
        panic!("the reset succeeds");
    };
    assert_ne!(cursor.epoch, u64::MAX, "the reset starts a new epoch");
}
