use series::{Entry, Histogram, STALE};

use super::*;
use crate::protobuf::put_bytes;

fn nested(number: u32, bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    put_bytes(&mut out, number, bytes);
    out
}

/// A sample of 1 at 5 ms.
const SAMPLE: [u8; 11] = [9, 0, 0, 0, 0, 0, 0, 0xf0, 0x3f, 16, 5];

fn v2_message(references: &[u8]) -> Vec<u8> {
    let symbols =
        ["", NAME, "up", "job", "node"].map(|symbol| nested(4, symbol.as_bytes())).concat();
    [symbols, nested(5, &[nested(1, references), nested(2, &SAMPLE)].concat())].concat()
}

fn every_kind(labels: &Labels) -> (Vec<Entry<'_>>, Message) {
    let positive = vec![(-2, 1.0), (-1, 2.0), (7, 1.5)];
    let given = [
        (3, Datum::Float(-0.5)),
        (
            4,
            Datum::Histogram(Box::new(Histogram {
                schema: 3,
                count: 4.5,
                positive,
                ..Histogram::default()
            })),
        ),
        (5, Datum::Exemplar(Exemplar { labels: Labels::of([("trace_id", "ab")]), value: 2.0 })),
        (
            0,
            Datum::Metadata(Box::new(Metadata {
                kind: "gauge".into(),
                help: "Up".into(),
                unit: String::new(),
            })),
        ),
    ];
    let mut message = Message::default();
    given.iter().for_each(|(time, datum)| message.push(labels.view(), *time, datum));
    (given.map(|(time, datum)| Entry { labels: labels.view(), time, datum }).into(), message)
}

#[test]
fn encoded_message_round_trips() {
    let labels = Labels::of([(NAME, "up")]);
    let (given, mut message) = every_kind(&labels);
    assert_eq!(
        decode(Version::V1, &message.body()).unwrap().batch.entries().collect::<Vec<_>>(),
        given
    );
    message.push(labels.view(), 9, &Datum::Float(STALE));
    let decoded = decode(Version::V1, &message.body()).unwrap();
    assert!(
        matches!(decoded.batch.entries().last().unwrap().datum, Datum::Float(value) if series::is_stale(value))
    );
}

#[test]
fn version_2_refers_to_labels_by_symbol() {
    let decoded = read(Version::V2, &v2_message(&[3, 4, 1, 2])).unwrap();
    let entry = decoded.batch.entries().next().unwrap();
    assert_eq!((entry.labels.to_string(), entry.time), (r#"up{job="node"}"#.to_owned(), 5));
    let twice = read(Version::V2, &v2_message(&[1, 2, 3, 4, 3, 2])).unwrap();
    assert!(
        twice.batch.is_empty()
            && twice.admission.rejection_message().unwrap().contains("job occurs twice")
    );
    for (references, reason) in [(&[1, 9][..], "symbol"), (&[1], "no value")] {
        assert!(
            read(Version::V2, &v2_message(references))
                .unwrap()
                .admission
                .rejection_message()
                .unwrap()
                .contains(reason),
            "{reason}"
        );
    }
    assert!(read(Version::V1, &v2_message(&[])).unwrap_err().to_string().contains("2.0"));
}

#[test]
fn a_body_that_claims_gigabytes_is_not_unpacked() {
    assert_eq!(
        decode(Version::V1, &[0xff, 0xff, 0xff, 0xff, 0x07, 0]).unwrap_err(),
        DecodeError::TooLarge(MAX_BODY_BYTES)
    );
}

#[test]
fn mutated_or_truncated_input_never_panics() {
    let first = snap::raw::Decoder::new()
        .decompress_vec(&every_kind(&Labels::of([(NAME, "up")])).1.body())
        .unwrap();
    let mut rejected = 0;
    for (version, message) in [(Version::V1, first), (Version::V2, v2_message(&[1, 2]))] {
        for (index, byte) in
            (0..message.len()).flat_map(|index| (0..=255).map(move |byte| (index, byte)))
        {
            let mut changed = message.clone();
            changed[index] = byte;
            rejected += [&changed[..], &changed[..=index]]
                .iter()
                .filter(|bytes| read(version, bytes).is_err())
                .count();
        }
    }
    assert!(rejected > 1_000, "{rejected}");
}

#[test]
fn short_and_long_labels_mix() {
    let mut message = Message::default();
    let all = Vec::from_iter(
        (55..70).map(|n| Labels::of([(NAME, "m"), ("b", &*"ä".repeat(n)), ("c", "\n")])),
    );
    all.iter().for_each(|labels| message.push(labels.view(), 1, &Datum::Float(1.0)));
    let decoded = decode(Version::V1, &message.body()).unwrap();
    assert!(decoded.batch.entries().map(|entry| entry.labels.to_labels()).eq(all));
}
