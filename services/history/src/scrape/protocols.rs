//! Content negotiation of scrapes.

use wire::exposition::{Format, Histograms};

/// The media type of each of [`Protocols::NAMES`].
const MEDIA_TYPES: [&str; 5] = [
    "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited",
    "application/openmetrics-text;version=1.0.0",
    "application/openmetrics-text;version=0.0.1",
    "text/plain;version=1.0.0",
    "text/plain;version=0.0.4",
];

/// The formats that a job requests and accepts.
#[derive(Debug, Clone)]
pub(crate) struct Protocols {
    pub(super) accept: String,
    pub(super) wants_gzip: bool,
    fallback: Format,
    pub(super) histograms: Histograms,
}

impl Protocols {
    /// The values of `scrape_protocols`, in the default order.
    pub(crate) const NAMES: [&str; 5] = [
        "PrometheusProto",
        "OpenMetricsText1.0.0",
        "OpenMetricsText0.0.1",
        "PrometheusText1.0.0",
        "PrometheusText0.0.4",
    ];

    /// `wanted` may be empty, for the default.
    pub(crate) fn new(
        wanted: &[String],
        fallback: &str,
        escaping: &str,
        (histograms, wants_gzip): (Histograms, bool),
    ) -> Self {
        let media_type =
            |name: &str| Some(MEDIA_TYPES[Self::NAMES.iter().position(|known| *known == name)?]);
        let mut types: Vec<_> = wanted.iter().filter_map(|name| media_type(name)).collect();
        if types.is_empty() {
            types.extend(&MEDIA_TYPES[usize::from(histograms == Histograms::Classic)..]);
        }
        let weighted = types.into_iter().chain(["*/*"]).zip((1..=6).rev()).map(|(one, weight)| {
            // The older text formats have no syntax for quoted names.
            let has_escaping = one.ends_with("1.0.0") || one == MEDIA_TYPES[0];
            let escaping =
                if has_escaping { format!(";escaping={escaping}") } else { String::new() };
            format!("{one}{escaping};q=0.{weight}")
        });
        let accept = weighted.collect::<Vec<_>>().join(",");
        let fallback = media_type(fallback).and_then(Format::of).unwrap_or(Format::Text);
        Self { accept, wants_gzip, fallback, histograms }
    }

    /// Returns the format of a response.
    pub(super) fn format(&self, content_type: Option<&str>) -> Format {
        content_type.and_then(Format::of).unwrap_or(self.fallback)
    }
}
