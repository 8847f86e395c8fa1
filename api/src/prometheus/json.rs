//! Responses in Prometheus's JSON format. Samples are serialized by hand, because there may be millions.

use std::{convert::Infallible, fmt::Write, sync::Arc};

use axum::{
    body::{Body, Bytes},
    http::header::{CONTENT_LENGTH, CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use promql::{QueryValue, Series};
use serde_json::{Value, json};
use series::{Histogram, Labels};

const SUCCESS_START: &str = r#"{"status":"success","data":"#;
pub(super) const TRUNCATED: &str = "results truncated due to limit";

/// Warnings and infos that accompany the data.
#[derive(Debug)]
pub(super) struct Annotations {
    pub(super) warnings: Vec<String>,
    pub(super) infos: Vec<String>,
}

impl Annotations {
    /// Truncates a list to its limit and adds a warning.
    pub(super) fn limit<T>(&mut self, all: &mut Vec<T>, max: Option<usize>) {
        if let Some(max) = max.filter(|max| all.len() > *max) {
            all.truncate(max);
            self.warnings.push(TRUNCATED.to_owned());
        }
    }
}

pub(super) fn success(mut data: String, annotations: &Annotations) -> String {
    data.insert_str(0, SUCCESS_START);
    data + &success_end(annotations)
}

/// Like [`success`], without a copy of the data for each of its readers.
pub(super) fn shared_success(data: Arc<str>, annotations: &Annotations) -> Response {
    let data = Bytes::from_owner(Arc::<[u8]>::from(data));
    let parts = [SUCCESS_START.into(), data, success_end(annotations).into()];
    let length = parts.iter().map(Bytes::len).sum::<usize>();
    let body = Body::from_stream(futures_util::stream::iter(parts.map(Ok::<_, Infallible>)));
    ([(CONTENT_TYPE, "application/json")], [(CONTENT_LENGTH, length)], body).into_response()
}

fn success_end(annotations: &Annotations) -> String {
    let mut end = String::new();
    for (key, annotations) in [("warnings", &annotations.warnings), ("infos", &annotations.infos)] {
        if !annotations.is_empty() {
            let _ = write!(end, r#","{key}":{}"#, json!(annotations));
        }
    }
    end + "}"
}

pub(super) fn labels(labels: &Labels) -> Value {
    labels.iter().collect()
}

fn put_time(out: &mut String, millis: i64) {
    let _ = match millis % 1_000 {
        0 => write!(out, "[{},", millis / 1_000),
        _ => write!(out, "[{},", millis as f64 / 1_000.0),
    };
}

fn put_float(out: &mut String, (time, value): (i64, f64)) {
    put_time(out, time);
    let _ = match value.abs() {
        1.0..1e15 if value.fract() == 0.0 => write!(out, "\"{}\"]", value as i64),
        1e-6..1e21 => write!(out, "\"{value}\"]"),
        _ => write!(out, "\"{}\"]", promql::format_value(value)),
    };
}

fn put_histogram(out: &mut String, time: i64, histogram: &Histogram) {
    let mut displayed = json!({"count": promql::format_value(histogram.count), "sum": promql::format_value(histogram.sum)});
    let buckets = promql::buckets(histogram).into_iter().map(|bucket| {
        let closed = [[2, 0], [1, 3]][usize::from(bucket.has_lower)][usize::from(bucket.has_upper)];
        json!([
            closed,
            promql::format_value(bucket.lower),
            promql::format_value(bucket.upper),
            promql::format_value(bucket.count)
        ])
    });
    let buckets: Vec<Value> = buckets.collect();
    if !buckets.is_empty() {
        displayed["buckets"] = buckets.into();
    }
    put_time(out, time);
    let _ = write!(out, "{displayed}]");
}

/// Writes `"keys":[item,…]` for a range or `"key":item` for an instant, and nothing if there are no items.
fn put_all<T>(
    out: &mut String,
    (key, is_range): (&str, bool),
    all: impl Iterator<Item = T>,
    put: impl Fn(&mut String, T),
) {
    let mut count = 0;
    for item in all {
        out.push(',');
        if count == 0 {
            let _ = write!(out, "\"{key}{}", if is_range { "s\":[" } else { "\":" });
        }
        put(out, item);
        count += 1;
    }
    out.extend((is_range && count > 0).then_some(']'));
}

/// Serializes a query result. `resultType` comes first, because Grafana parses the response as a stream.
pub(super) fn result(response: &QueryValue, time: i64) -> String {
    match response {
        QueryValue::Scalar(value) => single("scalar", time, &promql::format_value(*value)),
        QueryValue::Text(text) => single("string", time, text),
        QueryValue::Vector(all) => list(all, false),
        QueryValue::Matrix(all) => list(all, true),
    }
}

pub(super) fn list(all: &[Series], is_range: bool) -> String {
    let kind = if is_range { "matrix" } else { "vector" };
    let mut out = format!(r#"{{"resultType":"{kind}","result":["#);
    for (index, series) in all.iter().enumerate() {
        let _ = write!(
            out,
            r#"{}{{"metric":{}"#,
            if index == 0 { "" } else { "," },
            labels(&series.labels)
        );
        put_all(&mut out, ("value", is_range), series.samples.floats(), put_float);
        put_all(
            &mut out,
            ("histogram", is_range),
            series.samples.histograms.iter(),
            |out, (time, found)| put_histogram(out, *time, found),
        );
        out.push('}');
    }
    out + "]}"
}

fn single(kind: &str, time: i64, text: &str) -> String {
    let mut out = format!(r#"{{"resultType":"{kind}","result":"#);
    put_time(&mut out, time);
    format!("{out}{}]}}", json!(text))
}
