//! The parameters of a question: those of the URL, and those of a form in the body.

use std::ops::RangeInclusive;

use axum::{
    extract::{FromRequest, Request},
    http::header::CONTENT_TYPE,
};
use model::{Millis, WallTime};
use series::Matcher;
use url::form_urlencoded;

use super::Failure;
use crate::{body, state::ApiState};

const MOST_SELECTORS: usize = 64;
/// Times further from 1970 are taken to be this far, in milliseconds: clients send the ends of their range for "always".
const FURTHEST: i64 = 1_000_000_000_000_000;

#[derive(Debug)]
pub(super) struct Params {
    pub(super) path: String,
    pub(super) now: i64,
    pairs: Vec<(String, String)>,
}

impl FromRequest<ApiState> for Params {
    type Rejection = Failure;

    async fn from_request(request: Request, api: &ApiState) -> Result<Self, Failure> {
        let uri = request.uri().clone();
        let kind = request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
        let form = match kind.filter(|kind| kind.starts_with("application/x-www-form-urlencoded")) {
            Some(_) => {
                body::whole(request, api.limits().body_bytes, api.limits().request_timeout).await?
            }
            None => axum::body::Bytes::new(),
        };
        let pairs = form_urlencoded::parse(&form)
            .chain(form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()));
        let pairs = pairs
            .take(1_000)
            .map(|(name, value)| (name.into_owned(), value.into_owned()))
            .collect();
        Ok(Self { path: uri.path().to_owned(), now: api.shards().now().0, pairs })
    }
}

fn seconds(text: &str) -> Option<i64> {
    let seconds = text.parse::<f64>().ok().filter(|seconds| seconds.is_finite())?;
    Some(((seconds * 1_000.0).round() as i64).clamp(-FURTHEST, FURTHEST))
}

/// Milliseconds since 1970, from seconds or RFC 3339.
pub(crate) fn time(text: &str) -> Option<i64> {
    // A plus that was not escaped has become a space.
    seconds(text).or_else(|| WallTime::parse_rfc3339(&text.replace(' ', "+")).map(|time| time.0))
}

/// From seconds, or such as `1h30m`.
fn span(text: &str) -> Option<i64> {
    seconds(text).or_else(|| {
        let span = Millis::parse_saturating(text.strip_prefix('+').unwrap_or(text))?;
        Some(span.0.min(FURTHEST.cast_unsigned()).cast_signed())
    })
}

impl Params {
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
    ) -> Result<Option<T>, Failure> {
        let wrong = |text: &str| {
            Failure::parameter(name, format_args!("cannot parse \"{text:.80}\" to a valid {what}"))
        };
        self.text(name).map(|text| read(text).ok_or_else(|| wrong(text))).transpose()
    }

    pub(super) fn time(&self, name: &str) -> Result<Option<i64>, Failure> {
        // Prometheus's own client writes "always" with years of nine digits.
        let endless = |text: &str| {
            (text.find('T')? > 13).then(|| if text.starts_with('-') { -FURTHEST } else { FURTHEST })
        };
        self.read(name, "timestamp", |text| time(text).or_else(|| endless(text)))
    }

    pub(super) fn span(&self, name: &str) -> Result<Option<i64>, Failure> {
        self.read(name, "duration", span)
    }

    /// `limit`, if it is there and not zero.
    pub(super) fn limit(&self) -> Result<Option<usize>, Failure> {
        Ok(self.read("limit", "number", |text| text.parse().ok())?.filter(|most| *most > 0))
    }

    /// From `start` to `end`, each of which may be open.
    pub(super) fn range(&self) -> Result<RangeInclusive<i64>, Failure> {
        Ok(self.time("start")?.unwrap_or(-FURTHEST)..=self.time("end")?.unwrap_or(FURTHEST))
    }

    /// Each `match[]`, as written.
    pub(super) fn matches(&self) -> Result<Vec<&str>, Failure> {
        let all: Vec<&str> = self
            .pairs
            .iter()
            .filter(|(name, _)| name == "match[]")
            .map(|(_, value)| &**value)
            .collect();
        if all.len() > MOST_SELECTORS {
            Err(Failure::parameter("match[]", "there are more than 64"))
        } else {
            Ok(all)
        }
    }

    /// The same, parsed. It needs the stack of a thread of the history.
    pub(super) fn selectors(&self) -> Result<Vec<Vec<Matcher>>, Failure> {
        self.matches()?
            .into_iter()
            .map(|text| promql::selector(text).map_err(|why| Failure::parameter("match[]", why)))
            .collect()
    }

    pub(super) fn form(&self) -> String {
        form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.pairs).finish()
    }

    pub(super) fn may_post(&self) -> bool {
        !self.path.ends_with("/values") && !self.path.ends_with("/metadata")
    }
}
