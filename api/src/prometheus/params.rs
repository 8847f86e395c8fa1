//! Request parameters, from the URL and from a form body.

use std::{ops::RangeInclusive, time::Duration};

use axum::{
    extract::{FromRequest, Request},
    http::header::CONTENT_TYPE,
};
use history::QueryContext;
use model::{Millis, WallTime};
use series::Matcher;
use url::form_urlencoded;

use super::PrometheusError;
use crate::{body, state::ApiState};

const MAX_SELECTORS: usize = 64;
/// Timestamps are clamped to this many milliseconds from 1970, because clients send extreme values for an unbounded
/// range.
const MAX_TIMESTAMP_MS: i64 = 1_000_000_000_000_000;

#[derive(Debug)]
pub(super) struct Params {
    pub(super) now: i64,
    pairs: Vec<(String, String)>,
}

impl FromRequest<ApiState> for Params {
    type Rejection = PrometheusError;

    async fn from_request(request: Request, api: &ApiState) -> Result<Self, PrometheusError> {
        let uri = request.uri().clone();
        let kind = request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let form = match kind.filter(|kind| kind.starts_with("application/x-www-form-urlencoded")) {
            Some(_) => {
                body::read_limited(request, api.limits().body_bytes, api.limits().request_timeout)
                    .await?
            }
            None => axum::body::Bytes::new(),
        };
        let query = uri.query().unwrap_or_default().as_bytes();
        Ok(Self::new(api.shards().now().0, [&form[..], query]))
    }
}

fn seconds(text: &str) -> Option<i64> {
    let seconds = text.parse::<f64>().ok().filter(|seconds| seconds.is_finite())?;
    Some(((seconds * 1_000.0).round() as i64).clamp(-MAX_TIMESTAMP_MS, MAX_TIMESTAMP_MS))
}

/// Parses Unix seconds or RFC 3339 into Unix milliseconds.
pub(crate) fn time(text: &str) -> Option<i64> {
    // An unescaped `+` was decoded as a space.
    seconds(text).or_else(|| WallTime::parse_rfc3339(&text.replace(' ', "+")).map(|time| time.0))
}

/// Parses seconds, or a duration such as `1h30m`, into milliseconds.
fn span(text: &str) -> Option<i64> {
    seconds(text).or_else(|| {
        let span = Millis::parse_saturating(text.strip_prefix('+').unwrap_or(text))?;
        Some(span.0.min(MAX_TIMESTAMP_MS.cast_unsigned()).cast_signed())
    })
}

impl Params {
    /// Decodes the body and the URL's query, in that order of precedence.
    pub(super) fn new(now: i64, forms: [&[u8]; 2]) -> Self {
        let pairs = forms.into_iter().flat_map(form_urlencoded::parse).take(1_000);
        let pairs = pairs.map(|(name, value)| (name.into_owned(), value.into_owned())).collect();
        Self { now, pairs }
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.pairs
            .iter()
            .find(|(found, _)| found == name)
            .map(|(_, value)| &**value)
            .filter(|value| !value.is_empty())
    }

    fn read<T>(
        &self,
        name: &str,
        what: &str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, PrometheusError> {
        let invalid = |text: &str| {
            PrometheusError::parameter(
                name,
                format_args!("cannot parse \"{text:.80}\" to a valid {what}"),
            )
        };
        self.text(name).map(|text| read(text).ok_or_else(|| invalid(text))).transpose()
    }

    pub(super) fn time(&self, name: &str) -> Result<Option<i64>, PrometheusError> {
        // Prometheus's own client uses nine-digit years for an unbounded range.
        let endless = |text: &str| {
            (text.find('T')? > 13)
                .then(|| if text.starts_with('-') { -MAX_TIMESTAMP_MS } else { MAX_TIMESTAMP_MS })
        };
        self.read(name, "timestamp", |text| time(text).or_else(|| endless(text)))
    }

    pub(super) fn span(&self, name: &str) -> Result<Option<i64>, PrometheusError> {
        self.read(name, "duration", span)
    }

    /// Returns a parameter that is `true` or `false`, and false if it is absent.
    pub(super) fn flag(&self, name: &str) -> Result<bool, PrometheusError> {
        Ok(self
            .read(name, "boolean (true or false)", |text| text.parse::<bool>().ok())?
            .unwrap_or(false))
    }

    pub(super) fn timeout(&self) -> Result<Duration, PrometheusError> {
        let millis = self.span("timeout")?.map(|millis| millis.max(0).cast_unsigned());
        Ok(millis.map_or(history::QUERY_TIMEOUT, Duration::from_millis))
    }

    /// Returns `lookback_delta`, if it is positive.
    pub(super) fn lookback(&self) -> Result<Option<i64>, PrometheusError> {
        Ok(self.span("lookback_delta")?.filter(|lookback| *lookback > 0))
    }

    /// Returns `limit`, unless it is absent or zero.
    pub(super) fn limit(&self) -> Result<Option<usize>, PrometheusError> {
        Ok(self.read("limit", "number", |text| text.parse().ok())?.filter(|max| *max > 0))
    }

    /// Returns the range from `start` to `end`. Each bound is optional.
    pub(super) fn range(&self) -> Result<RangeInclusive<i64>, PrometheusError> {
        Ok(self.time("start")?.unwrap_or(-MAX_TIMESTAMP_MS)
            ..=self.time("end")?.unwrap_or(MAX_TIMESTAMP_MS))
    }

    /// Returns the unparsed `match[]` parameters.
    pub(super) fn matches(&self) -> Result<Vec<&str>, PrometheusError> {
        let all: Vec<&str> = self
            .pairs
            .iter()
            .filter(|(name, _)| name == "match[]")
            .map(|(_, value)| &**value)
            .collect();
        if all.len() > MAX_SELECTORS {
            Err(PrometheusError::parameter("match[]", "at most 64 selectors are allowed"))
        } else {
            Ok(all)
        }
    }

    /// Parses the `match[]` parameters, and narrows them to the query's scope. Without any, a team gets one for all of
    /// its series.
    pub(super) fn selectors(
        &self,
        context: &QueryContext<'_>,
    ) -> Result<Vec<Vec<Matcher>>, PrometheusError> {
        let parsed: Result<Vec<_>, _> = self.matches()?.into_iter().map(promql::selector).collect();
        let parsed = parsed.map_err(|reason| PrometheusError::parameter("match[]", reason))?;
        Ok(context.bounds.scope.restrict_any(parsed))
    }

    /// Returns the parameters to pass on to an external store, such as `max_source_resolution`.
    pub(super) fn unknown(&self) -> Vec<(String, String)> {
        const KNOWN: [&str; 7] =
            ["query", "match[]", "time", "start", "end", "step", "lookback_delta"];
        self.pairs.iter().filter(|(name, _)| !KNOWN.contains(&&**name)).cloned().collect()
    }
}
