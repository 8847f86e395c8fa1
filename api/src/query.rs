//! Strict parsing of query parameters. Unknown, repeated and invalid ones are all reported in one error.

mod filter;
mod page;

use std::{collections::BTreeSet, convert::Infallible, fmt::Display};

use axum::{extract::FromRequestParts, http::request::Parts};
use model::{
    WallTime,
    decode::{Problem, nearest},
};
use percent_encoding::percent_decode_str;
use raft::Consistency;
use url::form_urlencoded;

use crate::error::ApiError;

pub(crate) use filter::{FieldsParam, FilterParams, filter};
pub(crate) use page::{PageParams, PageStart, page, page_link};

/// Maximum number of values for one parameter.
const MAX_VALUES: usize = 50;
const NOT_UTF8: &str = "is not UTF-8 after percent-decoding; in UTF-8, ü is %C3%BC, not %FC";

/// The query parameters of a request, consumed one by one. Call [`Query::finish`] last.
#[derive(Debug, Default)]
pub(crate) struct Query {
    pairs: Vec<(String, String)>,
    known: Vec<&'static str>,
    problems: Vec<Problem>,
}

impl Query {
    /// Builds a query from gRPC or GraphQL arguments. Empty values are treated as absent.
    pub(crate) fn of(pairs: impl IntoIterator<Item = (&'static str, String)>) -> Self {
        let given = pairs.into_iter().filter(|(_, value)| !value.is_empty());
        let pairs = given.map(|(name, value)| (name.to_owned(), value)).collect();
        Self { pairs, ..Self::default() }
    }

    pub(crate) fn parse(raw: &str) -> Self {
        let pairs = form_urlencoded::parse(raw.as_bytes()).into_owned().collect();
        let mut query = Self { pairs, ..Self::default() };
        for pair in raw.split('&') {
            if percent_decode_str(pair).decode_utf8().is_err() {
                let name = pair.split('=').next().unwrap_or_default();
                query.problem(name, NOT_UTF8);
            }
        }
        query
    }

    /// Parses an optional parameter.
    pub(crate) fn take<T, E: Display>(
        &mut self,
        name: &'static str,
        read: impl FnOnce(&str) -> Result<T, E>,
    ) -> Option<T> {
        self.known.push(name);
        let mut values = self.pairs.iter().filter(|(key, _)| key == name);
        let (_, value) = values.next()?;
        let outcome = match values.next() {
            Some(_) => Err("is given twice".to_owned()),
            None => read(value).map_err(|e| e.to_string()),
        };
        outcome.map_err(|detail| self.problem(name, detail)).ok()
    }

    /// Parses a parameter that may be repeated.
    pub(crate) fn take_all<T: Ord, E: Display>(
        &mut self,
        name: &'static str,
        read: impl Fn(&str) -> Result<Vec<T>, E>,
    ) -> BTreeSet<T> {
        self.known.push(name);
        let values = self.pairs.iter().filter(|(key, _)| key == name);
        let outcome = if values.clone().count() > MAX_VALUES {
            Err(format!("is given more than {MAX_VALUES} times"))
        } else {
            values.map(|(_, value)| read(value).map_err(|e| e.to_string())).collect()
        };
        let all: Option<Vec<Vec<T>>> = outcome.map_err(|detail| self.problem(name, detail)).ok();
        all.into_iter().flatten().flatten().collect()
    }

    /// Parses the `consistency` parameter.
    pub(crate) fn consistency(&mut self) -> Consistency {
        let read = |text: &str| match text {
            "linearizable" => Ok(Consistency::Linearizable),
            "stale" => Ok(Consistency::Stale),
            _ => Err("expected `linearizable` or `stale`"),
        };
        self.take("consistency", read).unwrap_or_default()
    }

    /// Parses the `partial` parameter. Returns true if shards may be missing from the response.
    pub(crate) fn partial(&mut self) -> bool {
        let read = |text: &str| match text {
            "allow" => Ok(true),
            _ => Err("expected `allow`; omit it to require all shards"),
        };
        self.take("partial", read).unwrap_or_default()
    }

    /// Finishes parsing.
    ///
    /// # Errors
    ///
    /// Lists every invalid or unknown parameter.
    pub(crate) fn finish(mut self) -> Result<(), ApiError> {
        let unknown: Vec<String> = self
            .pairs
            .iter()
            .map(|(key, _)| key)
            .filter(|key| !self.known.contains(&key.as_str()))
            .cloned()
            .collect();
        for key in unknown {
            let displayed: String = key.chars().take(60).collect();
            let hint = nearest(&key, &self.known);
            self.problem(&displayed, format!("unknown parameter `{displayed}`{hint}"));
        }
        if self.problems.is_empty() { Ok(()) } else { Err(ApiError::invalid(self.problems)) }
    }

    fn problem(&mut self, name: &str, detail: impl Into<String>) {
        self.problems.push(Problem::new(format!("?{name}"), detail.into()));
    }
}

impl<S: Sync> FromRequestParts<S> for Query {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::parse(parts.uri.query().unwrap_or_default()))
    }
}

/// Extractor that rejects all query parameters.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NoQuery;

impl<S: Sync> FromRequestParts<S> for NoQuery {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        Query::parse(parts.uri.query().unwrap_or_default()).finish().map(|()| Self)
    }
}

/// Returns a parser for an integer from `min` to `max`.
pub(crate) fn number(min: u64, max: u64) -> impl Fn(&str) -> Result<u64, String> {
    move |text| {
        let number = text.parse::<u64>().ok().filter(|n| (min..=max).contains(n));
        number.ok_or_else(|| format!("expected an integer from {min} to {max}"))
    }
}

/// Parses `true` or `false`.
pub(crate) fn boolean(text: &str) -> Result<bool, &'static str> {
    text.parse().map_err(|_| "expected `true` or `false`")
}

/// Parses a parameter that is also true without a value, such as `?verbose`.
pub(crate) fn flag(text: &str) -> Result<bool, &'static str> {
    match text {
        "" | "true" | "1" => Ok(true),
        "false" | "0" => Ok(false),
        _ => Err("expected no value, `true` or `false`"),
    }
}

/// Returns a parser for a string of 1 to `max` bytes.
pub(crate) fn text(max: usize) -> impl Fn(&str) -> Result<String, String> {
    move |text| {
        if text.is_empty() || text.len() > max {
            return Err(format!("expected 1 to {max} bytes, found {}", text.len()));
        }
        Ok(text.to_owned())
    }
}

/// Parses a time.
pub(crate) fn rfc3339(text: &str) -> Result<WallTime, &'static str> {
    WallTime::parse_rfc3339(text).ok_or("expected an RFC 3339 time such as 2027-01-31T22:00:00Z")
}

#[cfg(test)]
mod tests {
    use axum::{http::StatusCode, response::IntoResponse};

    use super::*;

    fn problems(query: &Query) -> Vec<String> {
        let found = query.problems.iter().map(|p| format!("{}: {}", p.pointer, p.detail));
        found.collect()
    }

    #[test]
    fn a_parameter_is_read_once() {
        let mut query = Query::parse("limit=7&name=a%20b");
        assert_eq!(query.take("limit", number(1, 10)), Some(7));
        assert_eq!(query.take("name", text(10)).as_deref(), Some("a b"));
        assert_eq!(query.take("absent", text(10)), None);
        assert!(query.finish().is_ok());
    }

    #[test]
    fn bad_values_name_their_parameter() {
        let mut query = Query::parse("limit=ten&name=&consistency=strong&partial=yes&x=1&x=2");
        query.take("limit", number(1, 10));
        query.take("name", text(10));
        query.take("x", text(10));
        query.consistency();
        query.partial();
        assert_eq!(
            problems(&query),
            [
                "?limit: expected an integer from 1 to 10",
                "?name: expected 1 to 10 bytes, found 0",
                "?x: is given twice",
                "?consistency: expected `linearizable` or `stale`",
                "?partial: expected `allow`; omit it to require all shards",
            ]
        );
    }

    #[test]
    fn non_utf8_parameter_is_rejected() {
        let mut query = Query::parse("name=K%FCche&region=K%C3%BCche");
        query.take("name", text(10));
        assert_eq!(query.take("region", text(10)).as_deref(), Some("Küche"));
        assert_eq!(problems(&query), [format!("?name: {NOT_UTF8}")]);
        assert!(query.finish().is_err());
    }

    #[test]
    fn unknown_parameter_is_rejected_with_a_suggestion() {
        let mut query = Query::parse("limt=7");
        query.take("limit", number(1, 10));
        let error = query.finish().unwrap_err();
        assert_eq!(error.clone().into_response().status(), StatusCode::BAD_REQUEST);
        assert!(format!("{error:?}").contains("did you mean `limit`?"), "{error:?}");
    }
}
