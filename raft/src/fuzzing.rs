//! Properties that must hold for arbitrary bytes in the store.
//!
//! `make fuzz` runs this with coverage guidance; the test below runs it on the corpus and mutations of it.

use model::{
    ResourceId, ResourceSpec,
    maintenance::ShardMaintenance,
    resource::ResourceState,
    slots::{ClosedEpoch, Run},
};

use crate::{
    state::{
        ChangeRecord, Head, MetaMaintenance, OutboxRecord, SinkCursor, StoredConfig, StoredRequest,
        StoredSpec,
    },
    store::{
        keys::Keys,
        record::{Record, decode, encode, format_key, seal},
        snapshot::Content,
        types::{AppliedState, LogEntry, StoredLogId, StoredVote},
        watermark::Watermarks,
    },
};

/// Decodes a value under its key as one record type.
type Read = fn(&[u8], &[u8]);

/// Every kind of record, in the order of the input's first byte.
const KINDS: [Read; 21] = [
    check_record::<LogEntry>,
    check_record::<StoredVote>,
    check_record::<StoredLogId>,
    check_record::<AppliedState>,
    check_record::<Head>,
    check_record::<StoredSpec>,
    check_record::<ResourceState>,
    check_record::<Run>,
    check_record::<ClosedEpoch>,
    check_record::<OutboxRecord>,
    check_record::<u64>,
    check_record::<SinkCursor>,
    check_record::<ChangeRecord>,
    check_record::<ResourceId>,
    check_record::<StoredRequest>,
    check_record::<ShardMaintenance>,
    check_record::<MetaMaintenance>,
    check_record::<StoredConfig>,
    check_record::<Vec<ResourceSpec>>,
    check_record::<Watermarks>,
    check_record::<Content>,
];

/// Checks that stored bytes either decode or fail with an error that names their key, and that a decoded record
/// round-trips. The first byte selects the record type.
///
/// # Panics
/// If a property is violated.
pub fn record(bytes: &[u8]) {
    let Some((kind, body)) = bytes.split_first() else { return };
    let key = [&Keys::new(7).everything().0[..], &[*kind], b"host:n1"].concat();
    KINDS[usize::from(*kind) % KINDS.len()](&key, body);
}

fn check_record<R: Record>(key: &[u8], bytes: &[u8]) {
    if let Ok(record) = decode::<R>(key, bytes) {
        assert_round_trip(key, &record);
    }
    // Corruption under a valid checksum, as caused by a bug or by faulty memory.
    let sealed = seal(key, [&[R::VERSION], bytes].concat());
    match decode::<R>(key, &sealed) {
        Ok(record) => assert_round_trip(key, &record),
        Err(damaged) => assert!(damaged.to_string().contains(&format_key(key)), "{damaged}"),
    }
    let foreign = [key, b"x"].concat();
    assert!(
        decode::<R>(&foreign, &sealed).is_err(),
        "decoded under the wrong key {}",
        format_key(&foreign)
    );
}

fn assert_round_trip<R: Record>(key: &[u8], record: &R) {
    let written = encode(key, record);
    let again = decode::<R>(key, &written).unwrap_or_else(|damaged| panic!("{damaged}"));
    assert_eq!(encode(key, &again), written, "the record does not round-trip");
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_stored_bytes_decode_or_fail_with_their_key() {
        mutate::short("record", 20_000, super::record);
    }
}
