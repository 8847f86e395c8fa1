//! The `_search` API of Elasticsearch and OpenSearch.
//!
//! They share no language that counts, so a rule is a Lucene query with a suffix, which [`Aggregation`] parses.

use std::{collections::BTreeMap, sync::LazyLock};

use model::{Millis, WallTime};
use regex::Regex;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use series::Labels;

use crate::{Count, Error, Filter, Index, Line, Operation, Request, Search, Selection, Shortage};

/// One more fits the lowest default of `search.max_buckets`, that of Elasticsearch 7.0.
const MAX_GROUPS: usize = 9_999;
const SYNTAX: &str =
    "expected a Lucene query and a count, as in `level:error | count by (service) over 5m > 10`";

static RULE: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?sx) ^ \s* (?<query>\S.*) \| \s* count
        ( \s+ by \s* \( \s* (?<by> [^\s,()]+ ( \s*,\s* [^\s,()]+ )* ) \s* \) )?
        ( \s+ over \s+ (?<window>[0-9a-z]+) )?
        ( \s* (?<operator> [<>]=? | == ) \s* (?<threshold>[0-9]+) )? \s* $";
    Regex::new(pattern).expect("the pattern is valid")
});

/// `QUERY | count [by (FIELD, …)] [over DURATION] [OPERATOR NUMBER]`.
pub(crate) struct Aggregation<'a> {
    query: &'a str,
    by: Vec<&'a str>,
    window: Option<Millis>,
    /// The counts that are returned.
    wanted: std::ops::Range<u64>,
}

#[derive(Deserialize)]
struct Response<Key> {
    timed_out: bool,
    #[serde(rename = "_shards")]
    shards: Parts,
    #[serde(rename = "_clusters")]
    clusters: Option<Parts>,
    hits: Hits,
    aggregations: Option<Aggregations<Key>>,
}

#[derive(Deserialize)]
struct Parts {
    total: u64,
    successful: u64,
    #[serde(default)]
    failures: Value,
}

#[derive(Deserialize)]
struct Hits {
    total: Option<Total>,
    hits: Vec<Hit>,
}

#[derive(Deserialize)]
struct Total {
    value: u64,
}

#[derive(Deserialize)]
struct Hit {
    #[serde(rename = "_source")]
    source: Map<String, Value>,
    sort: [i64; 1],
}

#[derive(Deserialize)]
struct Aggregations<Key> {
    groups: Option<Groups<Key>>,
    analyzed: Option<Matches>,
}

#[derive(Deserialize)]
struct Matches {
    doc_count: u64,
}

#[derive(Deserialize)]
struct Groups<Key> {
    buckets: Vec<Bucket<Key>>,
}

#[derive(Deserialize)]
struct Bucket<Key> {
    key: Key,
    doc_count: u64,
}

impl<'a> Aggregation<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<Self, Error> {
        let parsed = Self::read(text).ok_or_else(|| Error::Query(SYNTAX.to_owned()))?;
        if !parsed.by.is_empty() && parsed.wanted.end <= 1 {
            let detail =
                "`by` finds no group without lines; remove it, and select one group in the query";
            return Err(Error::Query(detail.to_owned()));
        }
        Ok(parsed)
    }

    fn read(text: &'a str) -> Option<Self> {
        let found = RULE.captures(text)?;
        let part = |name| found.name(name).map(|part| part.as_str());
        let threshold: u64 = part("threshold").unwrap_or("0").parse().ok()?;
        let next = threshold.checked_add(1)?;
        let wanted = match part("operator") {
            Some("<") => 0..threshold,
            Some("<=") => 0..next,
            Some("==") => threshold..next,
            Some(">") => next..u64::MAX,
            _ => threshold..u64::MAX,
        };
        let window = match part("window") {
            Some(text) => Some(Millis::parse_prometheus(text).filter(|span| span.0 > 0)?),
            None => None,
        };
        let by = part("by").into_iter().flat_map(|all| all.split(',')).map(str::trim).collect();
        Some(Self { query: part("query")?.trim(), by, window, wanted })
    }
}

/// Returns the label for a field, so that `by (team.keyword)` can be routed by `team`.
fn label(field: &str) -> &str {
    field.strip_suffix(".keyword").unwrap_or(field)
}

pub(crate) fn shortage(query: &str) -> Option<Shortage> {
    let rule = Aggregation::parse(query).ok().filter(|rule| !rule.by.is_empty())?;
    let operator = RULE.captures(query)?.name("operator")?;
    operator.as_str().starts_with('<').then(|| Shortage {
        query: query[..operator.start()].to_owned(),
        by: rule.by.iter().map(|field| label(field).to_owned()).collect(),
        enough: rule.wanted.end as f64,
    })
}

pub(crate) fn counted_lines(query: &str, labels: &[Filter]) -> Option<Selection> {
    let rule = Aggregation::parse(query).ok()?;
    let groups = rule.by.iter().filter_map(|field| {
        let filter = labels.iter().find(|filter| filter.field == label(field))?;
        Some(Filter { field: (*field).to_owned(), ..filter.clone() })
    });
    Some(Selection { query: rule.query.to_owned(), groups: groups.collect() })
}

pub(crate) fn request(search: &Search<'_>, operation: Operation) -> Result<Request, Error> {
    let time = search.index.time_field.as_str();
    let mut query = search.selection.query.as_str();
    let mut from = search.from;
    let mut body = json!({"size": 0, "track_total_hits": false});
    match operation {
        Operation::Lines(limit) => {
            body["size"] = json!(limit);
            // After a rollover, the new index may have no mapping until its first line.
            let order = json!({"order": "desc", "numeric_type": "date", "unmapped_type": "date"});
            body["sort"] = json!([{time: order}]);
        }
        Operation::Volume(step) => {
            let histogram = json!({"field": time, "fixed_interval": format!("{}ms", step.0)});
            body["aggs"]["groups"]["date_histogram"] = histogram;
        }
        Operation::Counts => {
            let rule = Aggregation::parse(query)?;
            query = rule.query;
            from = rule.window.map_or(from, |window| search.to.minus(window));
            // Otherwise the total stops at 10,000.
            body["track_total_hits"] = json!(true);
            let source =
                |field: &str| json!({field: {"terms": {"field": field, "missing_bucket": true}}});
            let sources: Vec<_> = rule.by.into_iter().map(source).collect();
            if !sources.is_empty() {
                let composite = json!({"size": MAX_GROUPS + 1, "sources": sources});
                body["aggs"]["groups"]["composite"] = composite;
            }
        }
    }
    // In a field of type `text`, `shop` would also match `shop-eu`. An aggregation fails on such a field.
    for (number, filter) in search.scope.iter().enumerate() {
        body["aggs"][format!("scope{number}")] = json!({"value_count": {"field": filter.field}});
    }
    let tests: Vec<_> = search.scope.iter().flat_map(matches_if_analyzed).collect();
    if !tests.is_empty() {
        body["aggs"]["analyzed"] = json!({"filter": {"bool": {"should": tests}}});
    }
    let own = [json!({"query_string": {"query": query}}), time_range(search, from)];
    let filters = search.scope.iter().chain(&search.selection.groups).map(condition);
    body["query"]["bool"]["filter"] = own.into_iter().chain(filters).collect();
    Ok(search_request(search.index, &body))
}

/// The range of a mistyped time field just matches nothing. Sorting by it fails on each shard that has no mapping for
/// it, and the status is 400 if all have failed.
pub(crate) fn time_field_check(search: &Search<'_>) -> Request {
    let time = search.index.time_field.as_str();
    let sort = json!([{time: {"order": "desc", "numeric_type": "date"}}]);
    let query = time_range(search, search.from);
    let body = json!({"size": 0, "track_total_hits": false, "sort": sort, "query": query});
    search_request(search.index, &body)
}

fn time_range(search: &Search<'_>, from: WallTime) -> Value {
    let time = search.index.time_field.as_str();
    json!({"range": {time: {"gte": from.0, "lt": search.to.0, "format": "epoch_millis"}}})
}

fn search_request(index: &Index, body: &Value) -> Request {
    Request {
        path: format!("/{}/_search", index.pattern),
        content_type: "application/json".to_owned(),
        body: body.to_string(),
    }
}

/// With `fielddata`, aggregations do work on text. Unlike a keyword, it also matches a value with added punctuation.
fn matches_if_analyzed(filter: &Filter) -> impl Iterator<Item = Value> {
    let field = filter.field.as_str();
    let queries = filter.values.iter().map(|value| format!("{value} !"));
    queries.map(move |query| json!({"match": {field: {"query": query, "lenient": true}}}))
}

fn condition(filter: &Filter) -> Value {
    let field = filter.field.as_str();
    let test = |value: &String| match value.as_str() {
        "" => json!({"bool": {"must_not": {"exists": {"field": field}}}}),
        _ => json!({"term": {field: value}}),
    };
    let tests: Vec<_> = filter.values.iter().map(test).collect();
    let occurrence = if filter.is_negated { "must_not" } else { "should" };
    json!({"bool": {occurrence: tests}})
}

impl<Key: serde::de::DeserializeOwned> Response<Key> {
    /// All these failures have the status 200.
    fn decode(body: &[u8]) -> Result<Self, Error> {
        let response: Self = serde_json::from_slice(body).map_err(Error::undecodable)?;
        let Parts { total, successful, failures } = &response.shards;
        if *total == 0 {
            return Err(Error::Store("no index matches its `index`".to_owned()));
        }
        if successful < total {
            let reason = failures[0]["reason"]["reason"].as_str().unwrap_or("unavailable");
            let failed = total - successful;
            return Err(Error::partial(&format!("{failed} of {total} shards failed: {reason}")));
        }
        if response.clusters.as_ref().is_some_and(|all| all.successful < all.total) {
            return Err(Error::partial("a remote cluster did not respond"));
        }
        if response.timed_out {
            return Err(Error::partial("the search timed out"));
        }
        let analyzed = response.aggregations.as_ref().and_then(|all| all.analyzed.as_ref());
        if analyzed.is_some_and(|found| found.doc_count > 0) {
            let detail =
                "a field of the scope has the type `text`; name a keyword in the store's `fields`";
            return Err(Error::Query(detail.to_owned()));
        }
        Ok(response)
    }

    fn into_buckets(self) -> Result<Vec<Bucket<Key>>, Error> {
        let groups = self.aggregations.and_then(|all| all.groups);
        Ok(groups.ok_or_else(|| Error::undecodable("no aggregation"))?.buckets)
    }
}

pub(crate) fn counts(query: &str, body: &[u8]) -> Result<Vec<Count>, Error> {
    let rule = Aggregation::parse(query)?;
    let response = Response::<Map<String, Value>>::decode(body)?;
    let mut buckets = if rule.by.is_empty() {
        let total = response.hits.total.ok_or_else(|| Error::undecodable("no total"))?;
        vec![Bucket { key: Map::new(), doc_count: total.value }]
    } else {
        response.into_buckets()?
    };
    if buckets.len() > MAX_GROUPS {
        return Err(Error::Query(format!(
            "`by` finds more than {MAX_GROUPS} groups; use fewer fields"
        )));
    }
    buckets.retain(|bucket| rule.wanted.contains(&bucket.doc_count));
    let count = |bucket: &Bucket<Map<String, Value>>| {
        let pairs: Vec<_> =
            bucket.key.iter().map(|(field, value)| (label(field), text(value))).collect();
        let labels = Labels::of(pairs.iter().map(|(name, value)| (*name, value.as_str())));
        Count { labels, value: bucket.doc_count as f64 }
    };
    Ok(buckets.iter().map(count).collect())
}

pub(crate) fn volume(body: &[u8]) -> Result<BTreeMap<i64, f64>, Error> {
    let buckets = Response::<i64>::decode(body)?.into_buckets()?;
    Ok(buckets.into_iter().map(|bucket| (bucket.key, bucket.doc_count as f64)).collect())
}

pub(crate) fn lines(index: &Index, body: &[u8]) -> Result<Vec<Line>, Error> {
    let line = |Hit { mut source, sort: [at] }| {
        source.remove(&index.time_field);
        let message = take(&mut source, &index.message_field).unwrap_or_default();
        Line { at: WallTime(at), text: text(&message), fields: crate::format_fields(&source) }
    };
    Ok(Response::<Value>::decode(body)?.hits.hits.into_iter().map(line).collect())
}

/// Removes a field. A dot is either part of its name, or leads into an object.
fn take(source: &mut Map<String, Value>, field: &str) -> Option<Value> {
    source.remove(field).or_else(|| {
        let (outer, inner) = field.split_once('.')?;
        take(source.get_mut(outer)?.as_object_mut()?, inner)
    })
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
