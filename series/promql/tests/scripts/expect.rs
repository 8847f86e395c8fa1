//! Expected results of a script's `eval` commands.

use bellwether_promql::{Error, QueryResult, QueryValue, Series, Steps};
use series::{Datum, Histogram, Labels};

use crate::notation;

type Points = Vec<(i64, Datum)>;

#[derive(Default)]
pub(crate) struct Expected<'a> {
    /// Clauses such as `warn`, each with its argument.
    clauses: Vec<(&'a str, &'a str)>,
    series: Vec<(Labels, Vec<Option<Datum>>)>,
}

impl<'a> Expected<'a> {
    pub(crate) fn read(command: &'a str, lines: &[&'a str]) -> Self {
        let mut expected = Self::default();
        expected.clauses.extend(command.strip_prefix("eval_").map(|clause| (clause, "")));
        for line in lines {
            match line.strip_prefix("expect ") {
                Some(clause) => {
                    expected.clauses.push(clause.split_once(' ').unwrap_or((clause, "")));
                }
                None if line.starts_with("expected_fail") => {}
                None if line.parse::<f64>().is_ok() => {
                    expected.series.push((Labels::default(), notation::values(line)));
                }
                None => expected.series.push(notation::series(line)),
            }
        }
        expected
    }

    fn clause(&self, name: &str) -> Option<&str> {
        self.clauses.iter().find(|(found, _)| *found == name).map(|(_, rest)| *rest)
    }

    pub(crate) fn check(
        &self,
        steps: Steps,
        run_query: impl Fn(Steps) -> Result<QueryResult, Error>,
    ) -> Result<(), String> {
        let query_result = match (run_query(steps), self.clause("fail")) {
            (Err(error), Some(words)) => return expect_message(&[error.to_string()], words),
            (Err(error), None) => return Err(error.to_string()),
            (Ok(_), Some(_)) => return Err("expected an error".to_owned()),
            (Ok(query_result), None) => query_result,
        };
        for (clause, words) in &self.clauses {
            let annotations =
                if clause.ends_with("warn") { &query_result.warnings } else { &query_result.infos };
            match *clause {
                "warn" | "info" => expect_message(annotations, words)?,
                "no_warn" | "no_info" if !annotations.is_empty() => {
                    return Err(format!("unexpected annotations {annotations:?}"));
                }
                _ => {}
            }
        }
        let found = match query_result.value {
            QueryValue::Text(text) => {
                let expected = self.clause("string").map(|quoted| &quoted[1..quoted.len() - 1]);
                return if expected == Some(&*text) {
                    Ok(())
                } else {
                    Err(format!("got {text:?}"))
                };
            }
            QueryValue::Scalar(value) => {
                vec![(Labels::default(), vec![(steps.start, Datum::Float(value))])]
            }
            QueryValue::Vector(all) | QueryValue::Matrix(all) => {
                all.into_iter().map(points).collect()
            }
        };
        self.compare(found, steps)
    }

    fn compare(&self, mut found: Vec<(Labels, Points)>, mut steps: Steps) -> Result<(), String> {
        if let Some(range) = self.clause("range") {
            let words: Vec<&str> = range.split_whitespace().collect();
            let [start, end, step] = [2, 4, 6].map(|index| notation::millis(words[index]));
            steps = Steps { start, end, step };
        }
        let timed = |values: &[Option<Datum>]| -> Points {
            (0..)
                .zip(values)
                .filter_map(|(n, datum)| Some((steps.start + n * steps.step, datum.clone()?)))
                .collect()
        };
        let mut expected: Vec<_> =
            self.series.iter().map(|(labels, values)| (labels.clone(), timed(values))).collect();
        expected.retain(|(_, points)| !points.is_empty());
        if self.clause("ordered").is_none() {
            found.sort_by(|one, other| one.0.cmp(&other.0));
            expected.sort_by(|one, other| one.0.cmp(&other.0));
        }
        let same_points = |one: &Points, other: &Points| {
            pairwise(one, other, |one, other| one.0 == other.0 && same(&one.1, &other.1))
        };
        if pairwise(&found, &expected, |one, other| {
            one.0 == other.0 && same_points(&one.1, &other.1)
        }) {
            return Ok(());
        }
        Err(format!("got {found:?}, expected {expected:?}"))
    }
}

fn expect_message(messages: &[String], words: &str) -> Result<(), String> {
    let is_meant = |text: &String| match words.split_once(':') {
        Some(("msg", words)) => text == words.trim(),
        Some((_, pattern)) => {
            regex::Regex::new(pattern.trim()).is_ok_and(|pattern| pattern.is_match(text))
        }
        None => true,
    };
    if messages.iter().any(is_meant) {
        Ok(())
    } else {
        Err(format!("got {messages:?}, expected {words:?}"))
    }
}

fn points(Series { labels, samples }: Series) -> (Labels, Points) {
    let histograms = samples
        .histograms
        .iter()
        .map(|(time, found)| (*time, Datum::Histogram(Box::new((**found).clone()))));
    let mut all: Points = samples
        .floats()
        .map(|(time, value)| (time, Datum::Float(value)))
        .chain(histograms)
        .collect();
    all.sort_by_key(|(time, _)| *time);
    (labels, all)
}

fn pairwise<T>(one: &[T], other: &[T], same: impl Fn(&T, &T) -> bool) -> bool {
    one.len() == other.len() && one.iter().zip(other).all(|(one, other)| same(one, other))
}

/// True if equal within a relative tolerance of one millionth, as in Prometheus.
fn close(one: &f64, other: &f64) -> bool {
    one == other
        || one.is_nan() && other.is_nan()
        || (one - other).abs() < 1e-6 * (one.abs() + other.abs()).min(f64::MAX)
}

fn same(found: &Datum, expected: &Datum) -> bool {
    let numbers = |of: &Histogram| -> Vec<f64> {
        let side = |side: &[(i32, f64)]| -> Vec<f64> {
            side.iter()
                .filter(|(_, count)| *count != 0.0)
                .flat_map(|(index, count)| [f64::from(*index), *count])
                .collect()
        };
        let own = vec![of.schema.into(), of.count, of.sum, of.zero_threshold, of.zero_count];
        [own, side(&of.positive), vec![f64::NAN], side(&of.negative), of.bounds.clone()].concat()
    };
    match (found, expected) {
        (Datum::Float(found), Datum::Float(expected)) => close(found, expected),
        (Datum::Histogram(found), Datum::Histogram(expected)) => {
            let hint_fits =
                expected.reset == series::ResetHint::Unknown || expected.reset == found.reset;
            hint_fits && pairwise(&numbers(found), &numbers(expected), close)
        }
        _ => false,
    }
}
