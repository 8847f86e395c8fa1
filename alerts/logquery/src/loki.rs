//! Loki (<https://grafana.com/docs/loki/latest/reference/loki-http-api/>).
//!
//! Its API has no parameter for a scope, so the matchers are added to each stream selector.

use std::sync::LazyLock;

use model::WallTime;
use regex::Regex;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{
    Error, Filter, Line, Operation, Request, Search, Selection,
    text::{Scanned, quote},
};

/// Loki's scanner knows Go's comments and character literals, in which a quote starts no string.
const AMBIGUOUS: [&str; 3] = ["//", "/*", "'"];
const NANOS_PER_MILLI: i64 = 1_000_000;
/// Each line repeats the fields of its stream. More than anyone is shown, so that a cut splits no visible secret.
const MAX_FIELD_BYTES: usize = 16 << 10;
/// The default of Loki's `max_entries_limit_per_query`, which is more than we request.
const MAX_LINES: usize = 5_000;

/// The parts of a range aggregation's argument that a log query does not have: the range with its offset, and `unwrap`.
static SAMPLING: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?ix) \[ [^\]]* \] ( \s* offset \s+ -?[\w.]+ )?
        | \| \s* unwrap \s+ \w+ ( \s* \( [^)]* \) )?";
    Regex::new(pattern).expect("the pattern is valid")
});

pub(crate) fn check_rule(query: &str, is_scoped: bool) -> Result<(), Error> {
    let scanned = Scanned::new(query);
    if scanned.code.trim().is_empty() || scanned.code.trim_start().starts_with('{') {
        let example = r#"sum(count_over_time({app="shop"} |= "error" [5m])) > 10"#;
        return Err(Error::Query(format!("expected a metric query in LogQL, as in `{example}`")));
    }
    check(&scanned, is_scoped)
}

fn check(scanned: &Scanned, is_scoped: bool) -> Result<(), Error> {
    match AMBIGUOUS.into_iter().find(|token| is_scoped && scanned.code.contains(token)) {
        Some(token) => Err(Error::Query(format!(
            "a team's query may have `{token}` only in a string; start comments with `#`"
        ))),
        None => Ok(()),
    }
}

pub(crate) fn request(search: &Search<'_>, operation: Operation) -> Result<Request, Error> {
    const RANGE: &str = "/loki/api/v1/query_range";
    let mut query = within(&search.selection.query, &search.scope)?;
    for Filter { field, values, .. } in &search.selection.groups {
        let test = |value: &String| format!("{}={}", label(field), quote(value));
        query += &format!(" | {}", values.iter().map(test).collect::<Vec<_>>().join(" or "));
    }
    let end = search.to.to_string();
    Ok(match operation {
        Operation::Counts => {
            Request::form("/loki/api/v1/query", &[("query", query), ("time", end)])
        }
        Operation::Lines(limit) => {
            let form = [
                ("query", query),
                ("start", search.from.to_string()),
                ("end", end),
                ("limit", limit.to_string()),
                ("direction", "backward".to_owned()),
            ];
            Request::form(RANGE, &form)
        }
        Operation::Volume(step) => {
            let seconds = step.as_duration().as_secs();
            let form = [
                ("query", format!("sum(count_over_time({query} [{seconds}s]))")),
                ("start", search.from.plus(step).to_string()),
                ("end", end),
                ("step", seconds.to_string()),
            ];
            Request::form(RANGE, &form)
        }
    })
}

/// Outside strings, a brace starts nothing but a stream selector.
pub(crate) fn within(query: &str, scope: &[Filter]) -> Result<String, Error> {
    if scope.is_empty() {
        return Ok(query.to_owned());
    }
    let mut scanned = Scanned::new(query);
    check(&scanned, true)?;
    let matchers: String = scope.iter().map(|filter| matcher(filter) + ",").collect();
    for (offset, _) in scanned.code.rmatch_indices('{') {
        scanned.text.insert_str(offset + 1, &matchers);
    }
    Ok(scanned.text)
}

fn matcher(filter: &Filter) -> String {
    let values: Vec<_> = filter.values.iter().map(|value| regex::escape(value)).collect();
    let operator = if filter.is_negated { "!~" } else { "=~" };
    format!("{}{operator}{}", label(&filter.field), quote(&values.join("|")))
}

fn label(field: &str) -> String {
    field.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

/// Takes the first log query, which in a ratio is that of the errors. Filters may also follow its range and `unwrap`.
pub(crate) fn counted_lines(query: &str, groups: Vec<Filter>) -> Option<Selection> {
    let scanned = Scanned::new(query);
    let start = scanned.code.find('{')?;
    let end = scanned.top_level(start).find(|at| scanned.code[*at..].starts_with(')'))?;
    let mut lines = scanned.text[start..end].to_owned();
    let parts: Vec<_> = SAMPLING.find_iter(&scanned.code[start..end]).collect();
    for part in parts.iter().rev() {
        lines.replace_range(part.range(), "");
    }
    Some(Selection { query: lines.trim().to_owned(), groups })
}

pub(crate) fn lines(body: &[u8]) -> Result<Vec<Line>, Error> {
    #[derive(Deserialize)]
    struct Stream {
        stream: Map<String, Value>,
        values: Vec<(String, String)>,
    }
    let mut lines = Vec::new();
    for Stream { stream, values } in crate::result::<Stream>(body, "streams")? {
        if lines.len() + values.len() > MAX_LINES {
            return Err(Error::undecodable("more lines than requested"));
        }
        let mut fields = crate::format_fields(&stream);
        fields.truncate(fields.floor_char_boundary(MAX_FIELD_BYTES));
        for (time, text) in values {
            let nanos: i64 = time.parse().map_err(Error::undecodable)?;
            lines.push(Line {
                at: WallTime(nanos / NANOS_PER_MILLI),
                text,
                fields: fields.clone(),
            });
        }
    }
    Ok(lines)
}
