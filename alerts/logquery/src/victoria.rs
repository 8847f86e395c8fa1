//! VictoriaLogs (<https://docs.victoriametrics.com/victorialogs/querying/>). Rules behave as they do in vmalert.

use std::sync::LazyLock;

use model::WallTime;
use regex::Regex;
use serde::Deserialize;
use serde_json::{Deserializer, Map, Value};

use crate::{
    Count, Error, Filter, Line, Operation, Request, Search, Selection,
    text::{Scanned, quote},
};

/// The label in which vmalert keeps the name of a result.
const RESULT_LABEL: &str = "stats_result";
/// Pipes that read or describe the neighbours of a line, to which `extra_filters` does not apply.
const UNSCOPED_PIPES: [&str; 3] = ["stream_context", "block_stats", "query_stats"];
/// The usual first words of a `stats` pipe, whose name is optional.
const STATS_WORDS: [&str; 10] =
    ["stats", "by", "count", "count_uniq", "rate", "sum", "avg", "min", "max", "quantile"];

/// Any time filter but `day_range` and `week_range`, which have no start.
static TIME_FILTER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\b_time\s*:\s*[^\sdw]").expect("the pattern is valid"));
/// A filter such as `_time:5m`.
static WINDOW: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\b_time\s*:\s*<?([0-9.]+[a-z]+)+(\s+offset\s+[0-9a-z.]+)?")
        .expect("the pattern is valid")
});

/// The start of a condition of a `stats` function, as in `count() if (error)`.
static CONDITION: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?i)\bif\s*\(").expect("the pattern is valid"));

pub(crate) fn check_rule(query: &str, is_scoped: bool) -> Result<(), Error> {
    if !Scanned::new(query).code.contains('|') {
        let example = "error | stats count() as errors | filter errors:>10";
        return Err(Error::Query(format!(
            "expected LogsQL with a `stats` pipe, as in `{example}`"
        )));
    }
    check(query, is_scoped)
}

/// Also searches strings and comments, so that the result does not depend on how the store finds their ends.
fn check(query: &str, is_scoped: bool) -> Result<(), Error> {
    let query = query.to_lowercase();
    if query.contains("allow_partial_response") {
        let detail =
            "remove `allow_partial_response`, because a partial count could resolve an alert";
        return Err(Error::Query(detail.to_owned()));
    }
    match UNSCOPED_PIPES.into_iter().find(|pipe| is_scoped && query.contains(pipe)) {
        Some(pipe) => {
            Err(Error::Query(format!("remove `{pipe}`, which reads beyond a team's lines")))
        }
        None => Ok(()),
    }
}

pub(crate) fn request(search: &Search<'_>, operation: Operation) -> Result<Request, Error> {
    let mut query = search.selection.query.clone();
    check(&query, !search.scope.is_empty())?;
    for group in &search.selection.groups {
        query += &format!("\n| filter {}", condition(group));
    }
    let mut form =
        vec![("time", search.to.to_string()), ("allow_partial_response", "false".to_owned())];
    if !search.scope.is_empty() {
        let conditions: Vec<_> = search.scope.iter().map(condition).collect();
        form.push(("extra_filters", conditions.join(" ")));
    }
    if !matches!(operation, Operation::Counts) || !has_time_filter(&query) {
        form.extend([("start", search.from.to_string()), ("end", search.to.to_string())]);
    }
    let path = match operation {
        Operation::Counts => "/select/logsql/stats_query",
        Operation::Lines(limit) => {
            form.push(("limit", limit.to_string()));
            "/select/logsql/query"
        }
        Operation::Volume(step) => {
            query += "\n| stats count()";
            form.push(("step", format!("{}s", step.as_duration().as_secs())));
            "/select/logsql/stats_query_range"
        }
    };
    form.push(("query", query));
    Ok(Request::form(path, &form))
}

fn condition(filter: &Filter) -> String {
    let values: Vec<_> = filter.values.iter().map(|value| quote(value)).collect();
    let not = if filter.is_negated { "!" } else { "" };
    format!("{not}{}:in({})", quote(&filter.field), values.join(","))
}

fn has_time_filter(query: &str) -> bool {
    let scanned = Scanned::new(query);
    TIME_FILTER.is_match(&scanned.code[..end_of_lines(&scanned)])
}

/// Returns the offset of the `stats` pipe, or else of the first pipe.
fn end_of_lines(scanned: &Scanned) -> usize {
    let is_stats = |word: &str| STATS_WORDS.iter().any(|known| known.eq_ignore_ascii_case(word));
    let stats = scanned.top_level(0).find(|at| scanned.pipe_at(*at).is_some_and(is_stats));
    let first = || scanned.top_level(0).find(|at| scanned.pipe_at(*at).is_some());
    stats.or_else(first).unwrap_or(scanned.code.len())
}

pub(crate) fn counted_lines(query: &str, mut groups: Vec<Filter>) -> Selection {
    let scanned = Scanned::new(query);
    let end = end_of_lines(&scanned);
    let mut selection = scanned.text[..end].trim().to_owned();
    let conditions = stats_conditions(&scanned, end);
    if !conditions.is_empty() {
        selection += &format!(" | filter {}", conditions.join(" or "));
    }
    // The rule's window would hide all but the end of an incident.
    let Scanned { text: mut lines, code } = Scanned::new(&selection);
    let windows: Vec<_> = WINDOW.find_iter(&code).collect();
    for window in windows.iter().rev() {
        lines.replace_range(window.range(), "*");
    }
    groups.retain(|group| scanned.text[end..].contains(&group.field));
    Selection { query: lines, groups }
}

/// Returns the conditions of the `stats` pipe at `start`, in their parentheses. A function without one is usually the
/// total of a ratio, so it adds no lines.
fn stats_conditions(scanned: &Scanned, start: usize) -> Vec<&str> {
    let next_pipe = scanned.top_level(start).skip(1).find(|at| scanned.pipe_at(*at).is_some());
    let pipe = &scanned.code[start..next_pipe.unwrap_or(scanned.code.len())];
    let in_parentheses = |found: regex::Match<'_>| {
        let open = start + found.end() - 1;
        let after = scanned.top_level(open).nth(1).unwrap_or(scanned.code.len());
        &scanned.text[open..after]
    };
    CONDITION.find_iter(pipe).map(in_parentheses).collect()
}

pub(crate) fn counts(body: &[u8]) -> Result<Vec<Count>, Error> {
    let mut counts = crate::vector(body)?;
    for Count { labels, .. } in &mut counts {
        *labels = labels.with(RESULT_LABEL, labels.name()).filter(|name| name != series::NAME);
    }
    Ok(counts)
}

/// The status is sent before the query ends, so a later error is text after the last line, which fails to decode.
pub(crate) fn lines(body: &[u8]) -> Result<Vec<Line>, Error> {
    #[derive(Deserialize)]
    struct Row {
        #[serde(rename = "_time")]
        time: String,
        #[serde(rename = "_msg", default)]
        text: String,
        #[serde(flatten)]
        fields: Map<String, Value>,
    }
    let line = |row: serde_json::Result<Row>| {
        let Row { time, text, mut fields } = row.map_err(Error::undecodable)?;
        let at =
            WallTime::parse_rfc3339(&time).ok_or_else(|| Error::undecodable("invalid _time"))?;
        fields.retain(|name, _| !name.starts_with("_stream"));
        Ok(Line { at, text, fields: crate::format_fields(&fields) })
    };
    Deserializer::from_slice(body).into_iter().map(line).collect()
}
