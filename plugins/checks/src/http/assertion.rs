//! Compiles the assertions of a check, and evaluates them on a response.
//!
//! Invariant: only a complete body is evaluated, so a negative assertion never passes on a part of one.

mod condition;

use std::{cell::OnceCell, sync::Arc, time::Instant};

use client::{Budget, ProbeError};
use hyper::HeaderMap;
use serde_json::Value;
use serde_json_path::JsonPath;

use self::condition::{Comparison, Search};
use super::{
    body::{self, BodyText, BodyThreads, RawBody},
    declared::{
        assertions::{AssertionKeys, Operator},
        path,
    },
    json_path::query,
};

/// The numbers that assertions record, by metric name.
pub(super) type Recorded = Vec<(String, f64)>;

/// Conditions on one part of a response.
pub(super) struct Assertion {
    subject: Subject,
    presence: Presence,
    comparisons: Vec<Comparison>,
    searches: Vec<Search>,
    metric: Option<String>,
}

enum Subject {
    Body,
    Header(String),
    Json { path: JsonPath, text: String },
}

#[derive(Clone, Copy)]
enum Presence {
    Required,
    Optional,
    Forbidden,
}

/// A response whose body is parsed at most once.
struct Response<'a> {
    headers: &'a HeaderMap,
    body: &'a BodyText<'a>,
    json: OnceCell<Result<Value, serde_json::Error>>,
}

/// Evaluates the assertions, and returns the first failure. Their numbers are added to `recorded` even if one fails.
pub(super) async fn evaluate(
    assertions: &Arc<[Assertion]>,
    headers: HeaderMap,
    body: RawBody,
    threads: &BodyThreads,
    budget: Budget,
    recorded: &mut Recorded,
) -> Result<(), ProbeError> {
    let evaluation = body::on_thread(assertions, threads, budget, move |assertions, until| {
        body.with_text(|body| {
            let response = Response { headers: &headers, body, json: OnceCell::new() };
            evaluate_all(assertions, &response, until)
        })
    });
    let (verdict, numbers) = evaluation.await?;
    recorded.extend(numbers);
    verdict
}

fn evaluate_all(
    assertions: &[Assertion],
    response: &Response<'_>,
    until: Instant,
) -> (Result<(), ProbeError>, Recorded) {
    let mut verdict = Ok(());
    let mut recorded = Recorded::new();
    for assertion in assertions {
        if verdict.is_ok() || assertion.metric.is_some() {
            verdict = verdict.and(assertion.evaluate(response, until, &mut recorded));
        }
    }
    (verdict, recorded)
}

impl Assertion {
    /// Compiles an assertion, or returns why it is invalid.
    pub(super) fn new(keys: &AssertionKeys) -> Result<Self, String> {
        let subject = match (&keys.header, &keys.json) {
            (Some(name), _) => Subject::Header(name.clone()),
            (None, Some(text)) => Subject::Json { path: path::parse(text)?, text: text.clone() },
            (None, None) => Subject::Body,
        };
        let presence = match keys.exists {
            Some(false) => Presence::Forbidden,
            None if keys.optional => Presence::Optional,
            Some(true) | None => Presence::Required,
        };
        let mut assertion = Self {
            subject,
            presence,
            comparisons: Vec::new(),
            searches: Vec::new(),
            metric: keys.metric.as_ref().map(|name| format!("value:{name}")),
        };
        for (operator, operand) in keys.body.iter().chain(&keys.operators) {
            assertion.add(*operator, operand)?;
        }
        Ok(assertion)
    }

    fn add(&mut self, operator: Operator, operand: &Value) -> Result<(), String> {
        let text = condition::text(operand);
        // A header is text, so `equals: 0` means "0".
        let value = if self.is_on_body() { operand.clone() } else { Value::from(text.as_str()) };
        let limit = |relation: &'static str, holds: fn(&f64, &f64) -> bool| {
            let limit = operand.as_f64().ok_or_else(|| format!("{operand} is not a number"));
            limit.map(|limit| Comparison::Limit { limit, relation, holds })
        };
        match operator {
            Operator::Equals => self.comparisons.push(Comparison::Equals(value)),
            Operator::NotEquals => self.comparisons.push(Comparison::NotEquals(value)),
            Operator::Contains => self.searches.push(Search::substring(&text, true)?),
            Operator::NotContains => self.searches.push(Search::substring(&text, false)?),
            Operator::Matches => self.searches.push(Search::pattern(&text, true)?),
            Operator::NotMatches => self.searches.push(Search::pattern(&text, false)?),
            Operator::Below => self.comparisons.push(limit("below", f64::lt)?),
            Operator::AtMost => self.comparisons.push(limit("at most", f64::le)?),
            Operator::Above => self.comparisons.push(limit("above", f64::gt)?),
            Operator::AtLeast => self.comparisons.push(limit("at least", f64::ge)?),
        }
        Ok(())
    }

    /// Returns true if its evaluation needs the body.
    pub(super) fn is_on_body(&self) -> bool {
        !matches!(self.subject, Subject::Header(_))
    }

    fn evaluate(
        &self,
        response: &Response<'_>,
        until: Instant,
        recorded: &mut Recorded,
    ) -> Result<(), ProbeError> {
        match &self.subject {
            Subject::Body => {
                for search in &self.searches {
                    self.fail_on(search.mismatch(response.body.texts(), until)?)?;
                }
                Ok(())
            }
            Subject::Header(name) => {
                let lines = response.headers.get_all(name.as_str()).into_iter();
                let values: Vec<Value> =
                    lines.map(|line| String::from_utf8_lossy(line.as_bytes()).into()).collect();
                self.evaluate_values(&values.iter().collect::<Vec<_>>(), until, recorded)
            }
            Subject::Json { path, text } => {
                let values = query(path, text, response.json()?, until)?.all();
                self.evaluate_values(&values, until, recorded)
            }
        }
    }

    fn evaluate_values(
        &self,
        values: &[&Value],
        until: Instant,
        recorded: &mut Recorded,
    ) -> Result<(), ProbeError> {
        let is_json = matches!(self.subject, Subject::Json { .. });
        match (self.presence, values.is_empty()) {
            (Presence::Required, true) if is_json => return Err(self.failure("matches nothing")),
            (Presence::Required, true) => return Err(self.failure("is missing")),
            (Presence::Forbidden, false) => return Err(self.failure("is present")),
            (Presence::Optional | Presence::Forbidden, true) => return Ok(()),
            (Presence::Required | Presence::Optional, false) => {}
        }
        // Headers such as `Set-Cookie` and `Location` carry tokens that the server has issued.
        let may_quote = is_json;
        if let Some(name) = &self.metric {
            let number = condition::only_number(values, may_quote);
            recorded.push((name.clone(), number.map_err(|mismatch| self.failure(&mismatch))?));
        }
        for comparison in &self.comparisons {
            self.fail_on(comparison.mismatch(values, may_quote))?;
        }
        for search in &self.searches {
            self.fail_on(search.mismatch(values.iter().copied().map(condition::text), until)?)?;
        }
        Ok(())
    }

    fn fail_on(&self, mismatch: Option<String>) -> Result<(), ProbeError> {
        mismatch.map_or(Ok(()), |mismatch| Err(self.failure(&mismatch)))
    }

    fn failure(&self, mismatch: &str) -> ProbeError {
        ProbeError::failed(match &self.subject {
            Subject::Body => format!("body {mismatch}"),
            Subject::Header(name) => format!("header {name} {mismatch}"),
            Subject::Json { text, .. } => format!("{text} {mismatch}"),
        })
    }
}

impl Response<'_> {
    fn json(&self) -> Result<&Value, ProbeError> {
        let parsed = self.json.get_or_init(|| self.body.json());
        parsed.as_ref().map_err(|error| ProbeError::failed(format!("body is not JSON: {error}")))
    }
}
