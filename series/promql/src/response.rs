//! Decodes the responses of another server's query API (<https://prometheus.io/docs/prometheus/latest/querying/api/>).

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Deserializer, de};
use series::{CUSTOM_SCHEMA, Histogram, Labels, Samples};

use crate::{QueryValue, Series};

/// Tolerated error of a bucket index that is computed from a printed bound.
const INDEX_TOLERANCE: f64 = 1e-6;
/// The boundary rule of a bucket that includes both of its bounds.
const CLOSED: u8 = 3;

/// The fields that every response has beside its data.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Envelope {
    /// The reason why the request failed.
    pub error: Option<String>,
    /// Set by VictoriaMetrics if some of its storage nodes did not respond.
    pub is_partial: bool,
    /// Annotations of the query, and errors that did not end it.
    pub warnings: Vec<String>,
    /// Annotations of the query.
    pub infos: Vec<String>,
}

impl Envelope {
    /// Returns the reason why the response may be incomplete, although it is a success.
    #[must_use]
    pub fn partial_reason(&self) -> Option<&str> {
        // Annotations of the engine, the effect of `limit`, and Thanos's remark on a range without samples.
        const HARMLESS: [&str; 4] =
            ["PromQL warning", "PromQL info", "results truncated", "No StoreAPIs matched"];
        let mut warnings = self.warnings.iter().map(String::as_str);
        let warning = warnings.find(|text| !HARMLESS.iter().any(|known| text.contains(known)));
        warning.or(self.is_partial.then_some("some storage nodes did not respond"))
    }
}

/// A set of labels, as a JSON object.
#[derive(Debug, Default, Deserialize)]
#[serde(from = "BTreeMap<String, String>")]
pub struct LabelSet(pub Labels);

impl From<BTreeMap<String, String>> for LabelSet {
    fn from(all: BTreeMap<String, String>) -> Self {
        Self(Labels::of(all.iter().map(|(name, value)| (&**name, &**value))))
    }
}

/// A float, as a JSON string.
#[derive(Debug, Clone, Copy)]
pub struct Number(pub f64);

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        <&str>::deserialize(deserializer)?.parse().map(Self).map_err(de::Error::custom)
    }
}

/// Unix milliseconds, as JSON seconds.
#[derive(Debug, Deserialize)]
#[serde(from = "f64")]
pub struct Time(pub i64);

impl From<f64> for Time {
    fn from(seconds: f64) -> Self {
        Self(crate::select::millis(seconds))
    }
}

/// Decodes the field `data` of a response.
///
/// # Errors
///
/// Fails if it is missing or has another type.
pub fn data<'a, T: Deserialize<'a>>(body: &'a [u8]) -> serde_json::Result<T> {
    #[derive(Deserialize)]
    struct Response<T> {
        data: T,
    }
    serde_json::from_slice::<Response<T>>(body).map(|response| response.data)
}

/// Decodes the result of an instant or range query.
///
/// # Errors
///
/// Fails if the body is no such result.
pub fn value(body: &[u8]) -> serde_json::Result<QueryValue> {
    #[derive(Deserialize)]
    #[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
    enum Data {
        Scalar(de::IgnoredAny, Number),
        String(de::IgnoredAny, String),
        Vector(Option<Vec<Row>>),
        Matrix(Option<Vec<Row>>),
    }
    let series = |rows: Option<Vec<Row>>| {
        let all = rows.into_iter().flatten().map(Row::into_series);
        all.filter(|one| !one.samples.is_empty()).collect()
    };
    Ok(match data(body)? {
        Data::Scalar(_, number) => QueryValue::Scalar(number.0),
        Data::String(_, text) => QueryValue::Text(text),
        Data::Vector(rows) => QueryValue::Vector(series(rows)),
        Data::Matrix(rows) => QueryValue::Matrix(series(rows)),
    })
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Row {
    metric: LabelSet,
    value: Option<(Time, Number)>,
    values: Vec<(Time, Number)>,
    histogram: Option<(Time, PrintedHistogram)>,
    histograms: Vec<(Time, PrintedHistogram)>,
}

impl Row {
    fn into_series(self) -> Series {
        let mut samples = Samples::default();
        for (time, value) in self.values.into_iter().chain(self.value) {
            samples.push(time.0, value.0);
        }
        for (time, printed) in self.histograms.into_iter().chain(self.histogram) {
            samples.histograms.push((time.0, Arc::new(printed.restore())));
        }
        samples.sort_and_dedup();
        Series { labels: self.metric.0, samples }
    }
}

/// A native histogram. The API prints the bounds of its buckets, but not its schema.
#[derive(Deserialize)]
struct PrintedHistogram {
    count: Number,
    sum: Number,
    #[serde(default)]
    buckets: Vec<PrintedBucket>,
}

/// In JSON, an array of these fields.
#[derive(Deserialize)]
struct PrintedBucket {
    boundary_rule: u8,
    lower: Number,
    upper: Number,
    count: Number,
}

impl PrintedHistogram {
    fn restore(&self) -> Histogram {
        // The finest schema comes first, so that a histogram without buckets does not coarsen others.
        let exponential = (-4..=8).rev().find_map(|schema| self.with_schema(schema));
        let mut histogram = exponential.unwrap_or_else(|| self.with_custom_bounds());
        for side in [&mut histogram.positive, &mut histogram.negative] {
            side.sort_by_key(|(index, _)| *index);
            side.dedup_by_key(|(index, _)| *index);
        }
        Histogram { count: self.count.0, sum: self.sum.0, ..histogram }
    }

    /// Returns `None` unless all buckets are those of the schema.
    fn with_schema(&self, schema: i32) -> Option<Histogram> {
        let position = |bound: f64| bound.log2() * f64::from(schema).exp2();
        let is_near = |position: f64, index: f64| (position - index).abs() < INDEX_TOLERANCE;
        let is_zero =
            |bucket: &&PrintedBucket| bucket.boundary_rule == CLOSED && bucket.lower.0.is_finite();
        let mut histogram = Histogram { schema, ..Histogram::default() };
        if let Some(zero) = self.buckets.iter().find(is_zero) {
            histogram.zero_threshold = zero.upper.0.abs();
            histogram.zero_count = zero.count.0;
        }
        for bucket in self.buckets.iter().filter(|bucket| !is_zero(bucket)) {
            let (side, inner, outer) = if bucket.upper.0 > 0.0 {
                (&mut histogram.positive, bucket.lower.0, bucket.upper.0)
            } else {
                (&mut histogram.negative, -bucket.upper.0, -bucket.lower.0)
            };
            let index = position(outer).round();
            // The zero bucket may cover a part of its neighbour.
            let is_cut = inner == histogram.zero_threshold && position(inner) > index - 1.0;
            if !(is_near(position(outer), index)
                && (is_cut || is_near(position(inner), index - 1.0)))
            {
                return None;
            }
            side.push((index as i32, bucket.count.0));
        }
        Some(histogram)
    }

    fn with_custom_bounds(&self) -> Histogram {
        let bounds = self.buckets.iter().flat_map(|bucket| [bucket.lower.0, bucket.upper.0]);
        let mut bounds: Vec<_> = bounds.filter(|bound| bound.is_finite()).collect();
        bounds.sort_by(f64::total_cmp);
        bounds.dedup();
        let index = |upper: f64| bounds.partition_point(|bound| *bound < upper) as i32;
        let positive = self.buckets.iter().map(|one| (index(one.upper.0), one.count.0)).collect();
        Histogram { schema: CUSTOM_SCHEMA, positive, bounds, ..Histogram::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vector(fields: &str) -> serde_json::Result<Samples> {
        let body = format!(
            r#"{{"data":{{"result":[{{"metric":{{}},{fields}}}],"resultType":"vector"}}}}"#
        );
        Ok(value(body.as_bytes())?.into_series().remove(0).samples)
    }

    fn histogram(buckets: &str) -> Arc<Histogram> {
        let fields = format!(r#""histogram":[1,{{"count":"6","sum":"2","buckets":[{buckets}]}}]"#);
        vector(&fields).unwrap().histograms.remove(0).1
    }

    #[test]
    fn floats_are_decoded_and_anything_else_is_an_error() {
        let samples = vector(r#""value":[1.001,"+Inf"]"#).unwrap();
        assert_eq!(Vec::from_iter(samples.floats()), [(1_001, f64::INFINITY)]);
        assert!(vector(r#""value":[1,"many"]"#).is_err());
        assert!(value(br#"{"status":"success"}"#).is_err());
    }

    #[test]
    fn the_schema_of_a_histogram_follows_from_its_bounds() {
        let found = histogram(
            r#"[1,"-2","-1.414213562373095","1"],[3,"-1.1","1.1","2"],[0,"1.1","1.414213562373095","3"]"#,
        );
        assert_eq!((found.schema, found.zero_count), (1, 2.0));
        assert_eq!(found.negative, [(2, 1.0)]);
        assert_eq!(found.positive, [(1, 3.0)]);

        let custom = histogram(r#"[3,"-Inf","0.1","4"],[0,"5","+Inf","2"]"#);
        assert_eq!(custom.bounds, [0.1, 5.0]);
        assert_eq!(custom.positive, [(0, 4.0), (2, 2.0)]);
    }

    #[test]
    fn only_warnings_about_missing_data_make_a_response_partial() {
        let is_partial =
            |body| serde_json::from_str::<Envelope>(body).unwrap().partial_reason().is_some();
        assert!(is_partial(r#"{"isPartial":true}"#));
        assert!(is_partial(r#"{"warnings":["receiver 2: connection refused"]}"#));
        assert!(!is_partial(r#"{"warnings":["PromQL info: this may not be a counter"]}"#));
    }
}
