//! A retry gets the first attempt's reply, which is read from the store (SEMANTICS 17).

use model::{NodeId, WallTime};

use super::*;
use crate::{
    command::{Precondition, Removal, Stamp},
    store::{disk::Space, keys::Kind},
};

const REQUEST: &str = "remove a key\n11";

/// Returns an entry with this many attempts to remove `a`, of which only one could succeed.
fn removals(attempts: usize) -> Proposal {
    let id = "a".parse().unwrap();
    let removal = Removal { id, owner: Owner::Api, precondition: Precondition::None };
    let envelope =
        Envelope { request: Some(REQUEST.to_owned()), command: Command::Remove(removal) };
    let stamp = Stamp {
        node: NodeId(1),
        first_of_term: false,
        elapsed: 0,
        boot: 1,
        boot_millis: 0,
        wall: WallTime(10),
    };
    Proposal { stamp, envelopes: vec![envelope; attempts].into() }
}

#[test]
fn semantics_17_a_retry_gets_the_same_reply_in_the_same_entry_later_and_after_a_restart() {
    let mut log = Harness::bootstrapped();
    log.declare("a");
    let mut replies = log.entry(&removals(2));
    replies.extend(log.entry(&removals(1)));
    log.reload();
    replies.extend(log.entry(&removals(1)));
    assert!(matches!(replies[0], Reply::Removed { .. }), "{replies:?}");
    assert_eq!(replies, vec![replies[0].clone(); 4]);
}

#[test]
fn a_damaged_reply_is_an_error() {
    let mut log = Harness::bootstrapped();
    log.declare("a");
    log.entry(&removals(1));
    assert!(log.disk.flip_bit(Space::State, &log.keys.text(Kind::Request, REQUEST), 9));
    let at = (log.state.head.term, Revision(log.state.applied + 1));
    let mut batch = Batch::default();
    let retried =
        crate::apply::apply(&mut log.state, &log.disk, log.keys, &mut batch, at, &removals(1));
    assert_eq!(retried.unwrap_err().kind(), std::io::ErrorKind::InvalidData);
}
