//! Wire format of native histograms, with buckets in spans and integer counts as deltas.

use prost::Message;
use series::{Buckets, Datum, Histogram, Reset, STALE, is_stale};

use crate::Fault;

const LONGEST: usize = 1 << 20;
const HINTS: [Reset; 4] = [Reset::Unknown, Reset::Yes, Reset::No, Reset::Gauge];

#[derive(Message)]
struct Span {
    #[prost(sint32, tag = "1")]
    offset: i32,
    #[prost(uint32, tag = "2")]
    length: u32,
}

#[derive(Message)]
struct Sent {
    #[prost(uint64, optional, tag = "1")]
    count_int: Option<u64>,
    #[prost(double, optional, tag = "2")]
    count_float: Option<f64>,
    #[prost(double, tag = "3")]
    sum: f64,
    #[prost(sint32, tag = "4")]
    schema: i32,
    #[prost(double, tag = "5")]
    zero_threshold: f64,
    #[prost(uint64, optional, tag = "6")]
    zero_count_int: Option<u64>,
    #[prost(double, optional, tag = "7")]
    zero_count_float: Option<f64>,
    #[prost(message, repeated, tag = "8")]
    negative_spans: Vec<Span>,
    #[prost(sint64, repeated, tag = "9")]
    negative_deltas: Vec<i64>,
    #[prost(double, repeated, tag = "10")]
    negative_counts: Vec<f64>,
    #[prost(message, repeated, tag = "11")]
    positive_spans: Vec<Span>,
    #[prost(sint64, repeated, tag = "12")]
    positive_deltas: Vec<i64>,
    #[prost(double, repeated, tag = "13")]
    positive_counts: Vec<f64>,
    #[prost(uint32, tag = "14")]
    reset_hint: u32,
    #[prost(int64, tag = "15")]
    timestamp: i64,
    #[prost(double, repeated, tag = "16")]
    custom_values: Vec<f64>,
}

pub(super) fn read(message: &[u8]) -> Result<(i64, Datum), Fault> {
    if message.len() > LONGEST {
        return Err(Fault::malformed("a histogram is longer than 1 MiB"));
    }
    let sent = Sent::decode(message).map_err(Fault::malformed)?;
    if is_stale(sent.sum) {
        return Ok((sent.timestamp, Datum::Float(STALE)));
    }
    let either = |whole: Option<u64>, float: Option<f64>| {
        float.or(whole.map(|count| count as f64)).unwrap_or(0.0)
    };
    let mut histogram = Histogram {
        schema: sent.schema,
        zero_threshold: sent.zero_threshold,
        zero_count: either(sent.zero_count_int, sent.zero_count_float),
        count: either(sent.count_int, sent.count_float),
        sum: sent.sum,
        positive: buckets(&sent.positive_spans, &sent.positive_deltas, &sent.positive_counts)?,
        negative: buckets(&sent.negative_spans, &sent.negative_deltas, &sent.negative_counts)?,
        bounds: sent.custom_values,
        reset: HINTS.get(sent.reset_hint as usize).copied().unwrap_or_default(),
    };
    if (9..=52).contains(&histogram.schema) {
        histogram.coarsen(8);
    }
    Ok((sent.timestamp, Datum::Histogram(Box::new(histogram))))
}

fn buckets(spans: &[Span], deltas: &[i64], counts: &[f64]) -> Result<Buckets, Fault> {
    if spans.iter().map(|span| u64::from(span.length)).sum::<u64>()
        != (deltas.len() + counts.len()) as u64
    {
        return Err(Fault::malformed("the spans of a histogram do not match its buckets"));
    }
    let (mut next, mut count) = (0_i32, 0_i64);
    let indexes = spans.iter().flat_map(|span| {
        let first = next.saturating_add(span.offset);
        next = first.saturating_add_unsigned(span.length);
        first..next
    });
    let summed = deltas.iter().map(|delta| {
        count = count.wrapping_add(*delta);
        count as f64
    });
    Ok(indexes
        .zip(summed.chain(counts.iter().copied()))
        .filter(|(_, count)| *count != 0.0)
        .collect())
}

fn spans(buckets: &Buckets) -> Vec<Span> {
    let mut next = 0;
    let runs = buckets.chunk_by(|one, following| one.0 + 1 == following.0);
    let span = |run: &[(i32, f64)]| Span {
        offset: run[0].0 - std::mem::replace(&mut next, run[run.len() - 1].0 + 1),
        length: run.len() as u32,
    };
    runs.map(span).collect()
}

pub(super) fn write(time: i64, histogram: &Histogram) -> Vec<u8> {
    let counts = |buckets: &Buckets| buckets.iter().map(|(_, count)| *count).collect();
    let sent = Sent {
        count_float: Some(histogram.count),
        sum: histogram.sum,
        schema: histogram.schema,
        zero_threshold: histogram.zero_threshold,
        zero_count_float: Some(histogram.zero_count),
        negative_spans: spans(&histogram.negative),
        negative_counts: counts(&histogram.negative),
        positive_spans: spans(&histogram.positive),
        positive_counts: counts(&histogram.positive),
        reset_hint: histogram.reset as u32,
        timestamp: time,
        custom_values: histogram.bounds.clone(),
        ..Sent::default()
    };
    sent.encode_to_vec()
}
