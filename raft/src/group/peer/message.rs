//! The wire format between replicas: a version, the length, and the postcard-encoded message.
//!
//! openraft's types are not stable across its versions, so the messages use our stored types. Trailing fields and new
//! messages can be added without a new version ([`model::schema_evolution`]). An unknown version is rejected with an error that
//! names both versions.

use model::schema_evolution;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    base::error::ProposeError,
    command::Envelope,
    group::batcher::Committed,
    store::types::{AppliedState, LogEntry, StoredLogId, StoredVote},
};

/// The protocol version. Version 1, used by Bellwether 0.1.0, was not extensible.
const VERSION: u8 = 2;
/// Size of the header: version and length.
const HEADER_BYTES: usize = 5;

/// A request from one replica to another.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Request {
    Append(Append),
    Vote(Ballot),
    PreVote(Ballot),
    SnapshotChunk(SnapshotChunk),
    Transfer(Transfer),
    /// Requests the index that must be applied before a linearizable read. Only the leader can serve it.
    ReadIndex,
    /// A command forwarded from another node.
    Propose(Envelope),
}

/// Raft's `AppendEntries`: the entries after `previous`, and the commit index.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Append {
    pub(crate) vote: StoredVote,
    pub(crate) previous: Option<StoredLogId>,
    pub(crate) entries: Vec<LogEntry>,
    pub(crate) committed: Option<StoredLogId>,
    /// Milliseconds since the leader's last quorum response.
    pub(crate) quorum_age_ms: u32,
    /// The factor by which the leader stretches its heartbeat interval, in percent; 0 from version 0.2.0.
    pub(crate) slowdown: u32,
}

impl Append {
    /// Returns true if the entries are contiguous after `previous` and their terms do not exceed the leader's.
    pub(crate) fn is_contiguous(&self) -> bool {
        let (mut index, mut term) = match self.previous {
            None => (0, 0),
            Some(last) => (last.index.saturating_add(1), last.term),
        };
        self.entries.iter().all(|entry| {
            let follows =
                entry.id.index == index && (term..=self.vote.term).contains(&entry.id.term);
            (index, term) = (index.saturating_add(1), entry.id.term);
            follows
        })
    }
}

/// Raft's `RequestVote`: the candidate and its last log id.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) vote: StoredVote,
    pub(crate) last: Option<StoredLogId>,
    /// True for a leadership transfer, which overrides the leader's lease.
    pub(crate) transfer: bool,
}

/// A chunk of a snapshot.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct SnapshotChunk {
    pub(crate) vote: StoredVote,
    /// The snapshot's metadata: last log id and membership.
    pub(crate) applied: AppliedState,
    /// The snapshot's total size in bytes.
    pub(crate) total: u64,
    /// The offset of this chunk.
    pub(crate) offset: u64,
    pub(crate) bytes: Vec<u8>,
}

/// The leader's request to another voter to take over.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(crate) vote: StoredVote,
    pub(crate) to: u64,
    pub(crate) last: Option<StoredLogId>,
}

/// The response to a request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Response {
    Appended(Appended),
    Voted {
        vote: StoredVote,
        granted: bool,
        last: Option<StoredLogId>,
    },
    /// The number of snapshot bytes received. The next chunk must start there.
    Received(u64),
    /// The snapshot was installed, unless the vote is higher than the sender's.
    Installed(StoredVote),
    Transferred(Result<(), NotTransferred>),
    ReadAt(u64),
    Proposed(Result<Committed, ProposeError>),
}

/// The result of an append.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Appended {
    All,
    UpTo(Option<StoredLogId>),
    Conflict,
    HigherVote(StoredVote),
}

/// The reason why a leadership transfer failed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum NotTransferred {
    VoteChanged { expected: StoredVote, actual: StoredVote },
    NotFlushed { expected: Option<StoredLogId>, actual: Option<StoredLogId> },
}

/// Failure to decode a message. Other code matches on the texts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum DecodeError {
    #[error(
        "the peer speaks version {0} of the protocol between nodes, this node speaks {VERSION}: they cannot work \
         side by side. Stop all nodes of the cluster, then start them all with the newer version of Bellwether"
    )]
    Version(u8),
    #[error("the peer sent {0} bytes that are no message of the protocol between nodes")]
    Malformed(usize),
}

pub(crate) fn encode<M: Serialize>(message: &M, size_hint: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(size_hint + 64);
    bytes.extend([VERSION, 0, 0, 0, 0]);
    postcard::to_extend(message, &mut bytes).expect("messages are plain data of known length");
    let length = u32::try_from(bytes.len() - HEADER_BYTES).expect("messages are far below 4 GiB");
    bytes[1..HEADER_BYTES].copy_from_slice(&length.to_le_bytes());
    bytes
}

pub(crate) fn decode<M: DeserializeOwned>(bytes: &[u8]) -> Result<M, DecodeError> {
    let shape = || DecodeError::Malformed(bytes.len());
    let (version, body) = bytes.split_first().ok_or_else(shape)?;
    if *version != VERSION {
        return Err(DecodeError::Version(*version));
    }
    let (length, body) = body.split_first_chunk().ok_or_else(shape)?;
    if u32::from_le_bytes(*length) as usize != body.len() {
        return Err(shape());
    }
    schema_evolution::read(body).map_err(|_| shape())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::store::types::Payload;

    fn piece(bytes: Vec<u8>) -> Request {
        let vote = StoredVote { term: 3, node: 1, committed: true };
        let total = bytes.len() as u64;
        Request::SnapshotChunk(SnapshotChunk {
            vote,
            applied: AppliedState::default(),
            total,
            offset: 0,
            bytes,
        })
    }

    #[test]
    fn entries_must_be_contiguous() {
        let entry =
            |(term, index)| LogEntry { id: StoredLogId { term, index }, payload: Payload::Blank };
        let of = |previous: Option<(u64, u64)>, entries: &[(u64, u64)]| Append {
            vote: StoredVote { term: 3, node: 1, committed: true },
            previous: previous.map(|(term, index)| StoredLogId { term, index }),
            entries: entries.iter().copied().map(entry).collect(),
            committed: None,
            quorum_age_ms: 0,
            slowdown: 0,
        };
        assert!(of(None, &[]).is_contiguous() && of(Some((1, 9)), &[]).is_contiguous());
        assert!(of(None, &[(1, 0), (1, 1)]).is_contiguous());
        assert!(of(Some((1, 9)), &[(1, 10), (3, 11)]).is_contiguous());
        for (previous, entries) in [
            (None, vec![(1, 1)]),
            (Some((1, 9)), vec![(1, 9)]),
            (Some((1, 9)), vec![(1, 10), (1, 12)]),
            (Some((2, 9)), vec![(1, 10)]),
            (Some((2, 9)), vec![(4, 10)]),
        ] {
            assert!(!of(previous, &entries).is_contiguous(), "{previous:?} {entries:?}");
        }
    }

    #[test]
    fn a_version_mismatch_names_both_versions() {
        let mut bytes = encode(&piece(vec![1]), 0);
        bytes[0] = 9;
        let error = decode::<Request>(&bytes).unwrap_err();
        assert_eq!(error, DecodeError::Version(9));
        assert!(error.to_string().contains("version 9") && error.to_string().contains("speaks 2"));
        assert_eq!(decode::<Request>(&[]), Err(DecodeError::Malformed(0)));
    }

    proptest! {
        #[test]
        fn a_message_round_trips_and_a_wrong_length_is_rejected(bytes: Vec<u8>, cut in 0usize..64) {
            let message = piece(bytes);
            let encoded = encode(&message, 0);
            prop_assert_eq!(decode::<Request>(&encoded).unwrap(), message);
            let short = encoded.len().saturating_sub(cut + 1);
            prop_assert!(decode::<Request>(&encoded[..short]).is_err());
            let longer = [encoded.as_slice(), &[0]].concat();
            prop_assert!(decode::<Request>(&longer).is_err());
        }

        #[test]
        fn arbitrary_bytes_are_rejected_without_a_panic(bytes: Vec<u8>) {
            let _ = decode::<Request>(&bytes);
            let _ = decode::<Response>(&bytes);
        }
    }
}
