//! Unit tests for rules, in the format of `promtool test rules`. They use the same evaluator and dispatcher as a node.

use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};

use model::{
    Millis, ShardTime, WallTime,
    decode::{Fields, boolean, texts, word},
};
use promql::{Query, QueryLimits};
use serde_json::Value;
use series::{Batch, Store};

use super::{
    Evaluation, Group, MAX_ENTRIES, RuleContext, WrittenSeries, evaluate::value, notation,
};
use crate::{
    Dispatcher, Labels, NAME, Now, decode_labels, format_labels, labels,
    scalars::{parse_duration, parse_positive_duration},
};

const MINUTE: Millis = Millis::from_secs(60);
const TEST_TIMEOUT: Duration = Duration::from_secs(120);

/// A test file.
#[derive(Debug)]
pub struct Suite {
    /// Paths of the rule files, as written.
    pub rule_files: Vec<String>,
    /// The tests.
    pub cases: Vec<Case>,
    interval: Millis,
    order: Vec<String>,
    is_fuzzy: bool,
}

/// Input series, and the results expected from the rules.
#[derive(Debug)]
pub struct Case {
    /// Name of the test, which may be empty.
    pub name: String,
    /// The time for which rules are evaluated at least, for further checks that read their series.
    min_duration: Millis,
    start: WallTime,
    interval: Millis,
    input: Vec<(series::Labels, Vec<Option<f64>>)>,
    alerts: Vec<(Millis, String, BTreeSet<String>)>,
    queries: Vec<ExprTest>,
    external_labels: Labels,
    external_url: String,
}

#[derive(Debug)]
struct ExprTest {
    at: Millis,
    query: (String, Query),
    expected: Vec<(series::Labels, f64)>,
}

fn alert_text(labels: &Labels, annotations: &Labels) -> String {
    format!(
        "{} with the annotations {}",
        format_labels(labels),
        format_labels(&crate::labels(annotations.clone()))
    )
}

fn sample_value(value: &Value) -> Result<f64, String> {
    word(value)?
        .replace(".inf", "inf")
        .replace(".nan", "nan")
        .parse()
        .map_err(|_| "expected a number".to_owned())
}

impl Case {
    fn decode(fields: &mut Fields<'_>, interval: Millis) -> Self {
        let series = |text: &Value| notation::series(&word(text)?);
        let start = |value: &Value| {
            let written_series = value
                .as_i64()
                .map(|seconds| WallTime(seconds.saturating_mul(1_000)))
                .or_else(|| WallTime::parse_rfc3339(value.as_str()?));
            written_series
                .filter(|at| (WallTime(0)..WallTime::MAX).contains(at))
                .ok_or_else(|| "expected a time in RFC 3339, or seconds since 1970".to_owned())
        };
        let alerts = fields.each("alert_rule_test", MAX_ENTRIES, |test| {
            let name = test.required("alertname", word).unwrap_or_default();
            let expected = test.each("exp_alerts", MAX_ENTRIES, |alert| {
                let [own, annotations] = ["exp_labels", "exp_annotations"]
                    .map(|key| alert.optional(key, decode_labels).unwrap_or_default());
                Some(alert_text(
                    &labels(own.into_iter().chain([(NAME.to_owned(), name.clone())])),
                    &annotations,
                ))
            });
            Some((
                test.optional("eval_time", parse_duration).unwrap_or_default(),
                name,
                expected.into_iter().collect(),
            ))
        });
        let queries = fields.each("promql_expr_test", MAX_ENTRIES, |test| {
            let expected = test.each("exp_samples", MAX_ENTRIES, |sample| {
                Some((
                    sample.optional("labels", series).unwrap_or_default(),
                    sample.optional("value", sample_value).unwrap_or_default(),
                ))
            });
            Some(ExprTest {
                at: test.optional("eval_time", parse_duration).unwrap_or_default(),
                query: test.required("expr", super::query)?,
                expected,
            })
        });
        Self {
            name: fields.optional("name", word).unwrap_or_default(),
            min_duration: Millis(0),
            start: fields.optional("start_timestamp", start).unwrap_or_default(),
            interval: fields.optional("interval", parse_positive_duration).unwrap_or(interval),
            input: fields.each("input_series", MAX_ENTRIES, |one| {
                one.required("series", series)
                    .zip(one.required("values", |text| notation::values(&word(text)?)))
            }),
            external_labels: fields.optional("external_labels", decode_labels).unwrap_or_default(),
            external_url: fields.optional("external_url", word).unwrap_or_default(),
            alerts,
            queries,
        }
    }
}

impl Suite {
    /// Decodes a test file. `more` decodes further keys of each test, and returns the last time that they refer to.
    pub fn decode(root: &mut Fields<'_>, mut more: impl FnMut(&mut Fields<'_>) -> Millis) -> Self {
        let interval =
            root.optional("evaluation_interval", parse_positive_duration).unwrap_or(MINUTE);
        Self {
            rule_files: root.optional("rule_files", texts).unwrap_or_default(),
            cases: root.each("tests", MAX_ENTRIES, |case| {
                Some(Case { min_duration: more(case), ..Case::decode(case, interval) })
            }),
            order: root.optional("group_eval_order", texts).unwrap_or_default(),
            is_fuzzy: root.optional("fuzzy_compare", boolean).unwrap_or(false),
            interval,
        }
    }

    /// Runs a test on an empty store, and returns its failures. Needs a stack of [`promql::STACK_SIZE`].
    /// `more` makes further checks, given the context at the start and the evaluation interval.
    #[must_use]
    pub fn run(
        &self,
        case: &Case,
        groups: &[Group],
        store: &Store,
        more: impl FnOnce(&RuleContext<'_>, Millis) -> Vec<String>,
    ) -> Vec<String> {
        let query_limits = QueryLimits {
            bytes: 1 << 30,
            deadline: Instant::now() + TEST_TIMEOUT,
            cancelled: Arc::default(),
            lookback: 300_000,
            scope: series::Scope::ALL,
        };
        let context = RuleContext {
            store,
            bounds: &query_limits,
            at: case.start,
            external_labels: &case.external_labels,
            external_url: &case.external_url,
        };
        let mut batch = Batch::default();
        for (labels, values) in &case.input {
            let present = (0..).zip(values).filter_map(|(step, value)| {
                Some((case.start.plus(case.interval.times(step)), (*value)?))
            });
            present.for_each(|(at, value)| batch.push_float(labels, at.0, value));
        }
        store.append(&batch);
        let mut failures =
            self.evaluate_rules(case, groups, store, context).unwrap_or_else(|reason| vec![reason]);
        failures.extend(case.queries.iter().filter_map(|test| {
            self.check_expr(test, &RuleContext { at: case.start.plus(test.at), ..context }).err()
        }));
        failures.extend(more(&context, self.interval));
        failures
    }

    /// Evaluates the rules from the start until the last `eval_time`.
    fn evaluate_rules(
        &self,
        case: &Case,
        groups: &[Group],
        store: &Store,
        context: RuleContext<'_>,
    ) -> Result<Vec<String>, String> {
        let mut groups: Vec<_> = groups.iter().collect();
        groups.sort_by_key(|group| self.order.iter().position(|name| *name == group.name));
        let mut rules: Vec<_> = groups
            .iter()
            .flat_map(|group| {
                group.rules.iter().map(|rule| {
                    (rule, group.query_offset.unwrap_or_default(), WrittenSeries::default())
                })
            })
            .collect();
        // A rule on a log store fails only the tests of its own alerts.
        let is_tested = |name: &str| case.alerts.iter().any(|(_, alert, _)| alert == name);
        rules.retain(|(rule, ..)| rule.query.is_some() || is_tested(&rule.name));
        let last = case
            .alerts
            .iter()
            .map(|test| test.0)
            .chain(case.queries.iter().map(|test| test.at))
            .fold(case.min_duration, Millis::max);
        let (mut dispatcher, mut failures) = (Dispatcher::default(), Vec::new());
        for elapsed in (0..=last.0).step_by(self.interval.0 as usize).map(Millis) {
            if Instant::now() > context.bounds.deadline {
                return Err(format!(
                    "the test takes more than {TEST_TIMEOUT:?}; raise evaluation_interval"
                ));
            }
            let now = Now { time: ShardTime(elapsed.0), wall: case.start.plus(elapsed) };
            for (rule, offset, written_series) in &mut rules {
                let (at, mut batch) = (now.wall.minus(*offset), Batch::default());
                let series = match rule
                    .evaluate(&RuleContext { at, ..context })
                    .map_err(|reason| format!("{} at {elapsed}: {reason}", rule.name))?
                {
                    Evaluation::Recorded(series) => series,
                    Evaluation::Alerts(desired) => {
                        dispatcher.raise(&rule.origin, desired, rule.keep_firing_for, now);
                        WrittenSeries::alerts_series(dispatcher.alerts_of(&rule.origin))
                    }
                };
                written_series.record(series, at, &mut batch);
                store.append(&batch);
            }
            for (at, name, expected) in case
                .alerts
                .iter()
                .filter(|test| (elapsed.0..elapsed.0 + self.interval.0).contains(&test.0.0))
            {
                let firing = dispatcher
                    .alerts()
                    .map(|(_, alert)| alert)
                    .filter(|alert| alert.is_firing() && alert.label(NAME) == name);
                let found: BTreeSet<_> =
                    firing.map(|alert| alert_text(&alert.labels, &alert.annotations)).collect();
                failures.extend(
                    expected
                        .difference(&found)
                        .map(|alert| format!("at {at}, expected and not firing: {alert}")),
                );
                failures.extend(
                    found
                        .difference(expected)
                        .map(|alert| format!("at {at}, firing and not expected: {alert}")),
                );
            }
        }
        Ok(failures)
    }

    fn check_expr(
        &self,
        ExprTest { at, query: (expr, query), expected }: &ExprTest,
        context: &RuleContext<'_>,
    ) -> Result<(), String> {
        let found = context.vector(query).map_err(|reason| format!("{expr} at {at}: {reason}"))?;
        let found: Vec<_> = found.iter().map(|one| (one.labels.clone(), value(one))).collect();
        let is_near = |a: f64, b: f64| {
            a == b
                || a.is_nan() && b.is_nan()
                || self.is_fuzzy && a.to_bits().abs_diff(b.to_bits()) <= 1
        };
        if found.len() == expected.len()
            && expected.iter().all(|desired| {
                found.iter().any(|one| one.0 == desired.0 && is_near(one.1, desired.1))
            })
        {
            return Ok(());
        }
        let [expected, found] = [expected, &found].map(|all| {
            all.iter()
                .map(|(labels, value)| format!("{labels} {value}"))
                .collect::<Vec<_>>()
                .join(", ")
        });
        Err(format!("{expr} at {at}: expected [{expected}], found [{found}]"))
    }
}
