//! OpenTelemetry's metrics, translated as Prometheus translates them.

mod names;
#[cfg(test)]
mod tests;

pub use opentelemetry_proto::tonic::collector::metrics::v1::{
    ExportMetricsServiceRequest as Request, ExportMetricsServiceResponse as Response,
    metrics_service_server::{MetricsService, MetricsServiceServer},
};
use opentelemetry_proto::tonic::{
    collector::metrics::v1::ExportMetricsPartialSuccess,
    common::v1::KeyValue,
    metrics::v1::{
        AggregationTemporality, Exemplar as Example, ExponentialHistogramDataPoint,
        HistogramDataPoint, Metric, NumberDataPoint, SummaryDataPoint, exemplar,
        exponential_histogram_data_point::Buckets, metric::Data, number_data_point,
    },
};
use prost::Message;
use series::{Admission, Datum, Exemplar, Histogram, Labels, Metadata, NAME, STALE};

use crate::{DecodeError, Decoded};

/// Maximum size of a message, compressed or not. This is gRPC's default limit.
pub const MAX_BODY_BYTES: usize = 4 << 20;

const DELTA: i32 = AggregationTemporality::Delta as i32;

/// Parses a request body as JSON or protobuf.
///
/// # Errors
///
/// Fails if the body is not a valid request.
pub fn parse(body: &[u8], is_json: bool) -> Result<Request, DecodeError> {
    let parsed = if is_json {
        serde_json::from_slice(body).map_err(DecodeError::malformed)
    } else {
        Request::decode(body).map_err(DecodeError::malformed)
    };
    parsed.map_err(|reason| {
        DecodeError::Malformed(format!("the body is not an ExportMetricsServiceRequest: {reason}"))
    })
}

/// Builds the response, which reports any rejected data points.
#[must_use]
pub fn response(admission: &Admission) -> Response {
    let rejected_data_points = admission.rejected.cast_signed();
    Response {
        partial_success: admission.rejection_message().map(|error_message| {
            ExportMetricsPartialSuccess { rejected_data_points, error_message }
        }),
    }
}

/// Encodes the response as an HTTP body.
#[must_use]
pub fn response_body(admission: &Admission, is_json: bool) -> Vec<u8> {
    let response = response(admission);
    match &response.partial_success {
        _ if !is_json => response.encode_to_vec(),
        None => b"{}".to_vec(),
        Some(partly) => serde_json::json!({"partialSuccess": partly}).to_string().into_bytes(),
    }
}

/// Translates a request to samples.
///
/// # Errors
///
/// Fails if there are too many.
pub fn translate(request: &Request) -> Result<Decoded, DecodeError> {
    let mut decoded = Decoded::default();
    for group in &request.resource_metrics {
        let (target, others) =
            names::target(group.resource.as_ref().map_or(&[], |resource| &resource.attributes));
        let mut translator =
            Translator { decoded: &mut decoded, target, name: String::new(), latest: None };
        if translator.target.view().size() > 8_192 {
            translator.decoded.admission.reject(
                1,
                "the name of a service is too long",
                String::new,
            );
            continue;
        }
        for metric in group.scope_metrics.iter().flat_map(|scope| &scope.metrics) {
            translator.metric(metric)?;
        }
        let Translator { target, latest, .. } = translator;
        if let (Some(time), Some(_), Some(_)) = (latest, others.iter().next(), target.iter().next())
        {
            let labels =
                Labels::of(others.iter().chain(target.iter()).chain([(NAME, "target_info")]));
            decoded.push(labels.view(), time, &Datum::Float(1.0))?;
        }
    }
    Ok(decoded)
}

struct Translator<'a> {
    decoded: &'a mut Decoded,
    /// `job` and `instance`.
    target: Labels,
    name: String,
    latest: Option<i64>,
}

/// Values shared by the series of one data point.
struct Point {
    labels: Labels,
    time: i64,
    is_stale: bool,
}

fn millis(nanos: u64) -> i64 {
    (nanos / 1_000_000).cast_signed()
}

fn bound(value: f64) -> String {
    if value == f64::INFINITY { "+Inf".to_owned() } else { value.to_string() }
}

impl Translator<'_> {
    fn metric(&mut self, metric: &Metric) -> Result<(), DecodeError> {
        let (kind, deltas) = match &metric.data {
            None => {
                self.decoded
                    .admission
                    .reject(1, "a metric has no data that can be read", || metric.name.clone());
                return Ok(());
            }
            Some(Data::Gauge(_)) => ("gauge", None),
            Some(Data::Summary(_)) => ("summary", None),
            Some(Data::Sum(sum)) => (
                if sum.is_monotonic { "counter" } else { "gauge" },
                Some((sum.aggregation_temporality, sum.data_points.len())),
            ),
            Some(Data::Histogram(all)) => {
                ("histogram", Some((all.aggregation_temporality, all.data_points.len())))
            }
            Some(Data::ExponentialHistogram(all)) => {
                ("histogram", Some((all.aggregation_temporality, all.data_points.len())))
            }
        };
        // Only a true gauge with the unit 1 is a ratio.
        self.name = names::metric(
            &metric.name,
            &metric.unit,
            if kind == "gauge" && deltas.is_some() { "sum" } else { kind },
        );
        if let Some((DELTA, points)) = deltas {
            let reason = "delta temporality is not supported: export cumulative values, or use the deltatocumulative processor";
            self.decoded.admission.reject(points as u64, reason, || self.name.clone());
            return Ok(());
        }
        let metadata = Metadata {
            kind: kind.to_owned(),
            help: format!("{:.1000}", metric.description),
            unit: format!("{:.20}", names::unit(&metric.unit)),
        };
        self.decoded.push(
            Labels::of([(NAME, &*self.name)]).view(),
            0,
            &Datum::Metadata(Box::new(metadata)),
        )?;
        match &metric.data {
            Some(Data::Gauge(all)) => {
                all.data_points.iter().try_for_each(|point| self.number(point))
            }
            Some(Data::Sum(all)) => all.data_points.iter().try_for_each(|point| self.number(point)),
            Some(Data::Histogram(all)) => {
                all.data_points.iter().try_for_each(|point| self.classic(point))
            }
            Some(Data::ExponentialHistogram(all)) => {
                all.data_points.iter().try_for_each(|point| self.native(point))
            }
            Some(Data::Summary(all)) => {
                all.data_points.iter().try_for_each(|point| self.summary(point))
            }
            None => Ok(()),
        }
    }

    fn point(&mut self, attributes: &[KeyValue], nanos: u64, flags: u32) -> Point {
        self.latest = self.latest.max(Some(millis(nanos)));
        let labels = Labels::of(names::labels(attributes.iter()).iter().chain(self.target.iter()));
        Point { labels, time: millis(nanos), is_stale: flags & 1 == 1 }
    }

    fn put(
        &mut self,
        point: &Point,
        (suffix, label): (&str, Option<(&str, &str)>),
        datum: Datum,
    ) -> Result<Labels, DecodeError> {
        let name = format!("{}{suffix}", self.name);
        let labels = Labels::of(point.labels.iter().chain(label).chain([(NAME, &*name)]));
        self.decoded.push(
            labels.view(),
            point.time,
            &if point.is_stale { Datum::Float(STALE) } else { datum },
        )?;
        Ok(labels)
    }

    /// Adds the exemplars whose values match `wanted`.
    fn add_exemplars(
        &mut self,
        series: &Labels,
        exemplars: &[Example],
        wanted: impl Fn(f64) -> bool,
    ) -> Result<(), DecodeError> {
        let hexadecimal =
            |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        for example in exemplars.iter().take(256) {
            let value = match example.value {
                Some(exemplar::Value::AsDouble(value)) if wanted(value) => value,
                Some(exemplar::Value::AsInt(value)) if wanted(value as f64) => value as f64,
                _ => continue,
            };
            let labels = Labels::of([
                ("trace_id", &*hexadecimal(&example.trace_id)),
                ("span_id", &*hexadecimal(&example.span_id)),
            ]);
            self.decoded.push(
                series.view(),
                millis(example.time_unix_nano),
                &Datum::Exemplar(Exemplar { labels, value }),
            )?;
        }
        Ok(())
    }

    fn number(&mut self, sent: &NumberDataPoint) -> Result<(), DecodeError> {
        self.decoded.charge(self.target.view().size())?;
        let point = self.point(&sent.attributes, sent.time_unix_nano, sent.flags);
        let value = match sent.value {
            Some(number_data_point::Value::AsDouble(value)) => value,
            Some(number_data_point::Value::AsInt(value)) => value as f64,
            None if point.is_stale => STALE,
            None => {
                self.decoded.admission.reject(1, "a data point has no value", || self.name.clone());
                return Ok(());
            }
        };
        let series = self.put(&point, ("", None), Datum::Float(value))?;
        self.add_exemplars(&series, &sent.exemplars, |_| true)
    }

    fn totals(&mut self, point: &Point, count: u64, sum: Option<f64>) -> Result<(), DecodeError> {
        self.put(point, ("_count", None), Datum::Float(count as f64))?;
        sum.map_or(Ok(()), |sum| self.put(point, ("_sum", None), Datum::Float(sum)).map(drop))
    }

    fn classic(&mut self, sent: &HistogramDataPoint) -> Result<(), DecodeError> {
        let point = self.point(&sent.attributes, sent.time_unix_nano, sent.flags);
        self.totals(&point, sent.count, sent.sum)?;
        let (mut reached, mut lower) = (0.0, f64::NEG_INFINITY);
        let finite = sent.explicit_bounds.iter().zip(&sent.bucket_counts).map(|(upper, count)| {
            reached += *count as f64;
            (*upper, reached)
        });
        for (upper, count) in finite.chain([(f64::INFINITY, sent.count as f64)]) {
            let series =
                self.put(&point, ("_bucket", Some(("le", &bound(upper)))), Datum::Float(count))?;
            self.add_exemplars(&series, &sent.exemplars, |value| value > lower && value <= upper)?;
            lower = upper;
        }
        Ok(())
    }

    fn summary(&mut self, sent: &SummaryDataPoint) -> Result<(), DecodeError> {
        let point = self.point(&sent.attributes, sent.time_unix_nano, sent.flags);
        self.totals(&point, sent.count, Some(sent.sum))?;
        let mut quantiles = sent.quantile_values.iter();
        quantiles.try_for_each(|one| {
            self.put(
                &point,
                ("", Some(("quantile", &bound(one.quantile)))),
                Datum::Float(one.value),
            )
            .map(drop)
        })
    }

    fn native(&mut self, sent: &ExponentialHistogramDataPoint) -> Result<(), DecodeError> {
        let point = self.point(&sent.attributes, sent.time_unix_nano, sent.flags);
        // OTLP indexes a bucket by its lower bound, and Prometheus by its upper bound.
        let side = |side: &Option<Buckets>| {
            let all = side.iter().flat_map(|side| {
                (1..).map(|place| side.offset.saturating_add(place)).zip(&side.bucket_counts)
            });
            all.filter(|(_, count)| **count > 0)
                .map(|(index, count)| (index, *count as f64))
                .collect()
        };
        let mut histogram = Histogram {
            schema: sent.scale.clamp(-5, 30),
            zero_threshold: sent.zero_threshold,
            zero_count: sent.zero_count as f64,
            count: sent.count as f64,
            sum: sent.sum.unwrap_or(0.0),
            positive: side(&sent.positive),
            negative: side(&sent.negative),
            ..Histogram::default()
        };
        histogram.coarsen(8);
        let series = self.put(&point, ("", None), Datum::Histogram(Box::new(histogram)))?;
        self.add_exemplars(&series, &sent.exemplars, |_| true)
    }
}
