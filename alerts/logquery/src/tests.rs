use serde_json::json;

use super::{
    Dialect::{Elasticsearch, Loki, VictoriaLogs},
    *,
};

const MINUTE: Millis = Millis::from_secs(60);

/// Runs `work` on a search of the team `a.b` in the first two minutes of 1970.
fn with_search<T>(dialect: Dialect, query: &str, work: impl FnOnce(&Search<'_>) -> T) -> T {
    let team =
        Filter { field: "team".to_owned(), values: ["a.b".to_owned()].into(), is_negated: false };
    work(&Search {
        dialect,
        index: &Index::default(),
        selection: &query.to_owned().into(),
        scope: vec![team],
        from: WallTime(0),
        to: WallTime(120_000),
    })
}

fn form(dialect: Dialect, query: &str) -> Result<BTreeMap<String, String>, Error> {
    let request = with_search(dialect, query, |search| search.request(Operation::Counts))?;
    Ok(url::form_urlencoded::parse(request.body.as_bytes()).into_owned().collect())
}

fn counts(dialect: Dialect, query: &str, body: &Value) -> Result<Vec<Count>, Error> {
    with_search(dialect, query, |search| search.counts(body.to_string().as_bytes()))
}

fn hits(total: u64) -> Value {
    json!({"timed_out": false, "_shards": {"total": 2, "successful": 2},
        "hits": {"total": {"value": total}, "hits": []}})
}

#[test]
fn each_loki_selector_gets_the_scope_whatever_its_strings_and_comments_contain() {
    let query = "rate({a=\"\\\"{\"} |= `\\` [1m]) # \"\n/ rate({b=\"#\"}[1m])";
    let scoped = form(Loki, query).unwrap()["query"].replace(r#"team=~"a\\.b","#, "SCOPE ");
    assert_eq!(scoped, "rate({SCOPE a=\"\\\"{\"} |= `\\` [1m]) \n/ rate({SCOPE b=\"#\"}[1m])");
}

#[test]
fn a_query_that_could_leave_its_scope_is_rejected() {
    for (dialect, query) in [
        (Loki, r#"/* " */ rate({a=`b`}[1m]) /* " */"#),
        (Loki, "// `\nrate({a=\"b\"}[1m]) // `"),
        (VictoriaLogs, "* | Stream_Context after 9 | count()"),
    ] {
        assert!(form(dialect, query).is_err(), "{query}");
        assert!(dialect.check_rule(query, true).is_err(), "{query}");
        assert_eq!(dialect.check_rule(query, false), Ok(()));
    }
}

#[test]
fn a_logsql_rule_without_a_window_counts_one_interval() {
    for (query, has_own) in [
        ("_time:5m error | count()", true),
        (r#"response_time:>5 "_time:5m" | count()"#, false),
        ("_time:day_range[08:00, 18:00) | stats by (_time:1m) count()", false),
    ] {
        assert_eq!(form(VictoriaLogs, query).unwrap().contains_key("start"), !has_own, "{query}");
    }
}

#[test]
fn the_lines_of_a_rule_are_its_query_without_the_aggregation() {
    for (dialect, rule, query, field) in [
        (
            VictoriaLogs,
            r#"_time:1h5m "| stats" | unpack_json | by (app) count()"#,
            r#"* "| stats" | unpack_json"#,
            "app",
        ),
        (Loki, r#"sum by (app) (rate({a="["} | (b>1) [5m])) > 1"#, r#"{a="["} | (b>1)"#, "app"),
        (Loki, r#"max_over_time({a="b"} | json | unwrap c [5m])"#, r#"{a="b"} | json"#, "app"),
        (Loki, r#"rate({a="b"}[5m] |= "[c]") / rate({d="e"}[5m])"#, r#"{a="b"} |= "[c]""#, "app"),
        (Loki, r#"rate({a="b"}[5m] offset 1h30m != "ä")"#, r#"{a="b"} != "ä""#, "app"),
        (Loki, r#"rate(({a="b"} |= "c")[5m])"#, r#"{a="b"} |= "c""#, "app"),
        (Loki, r#"rate({a="b"}[5m]| unwrap bytes(c) | d="e")"#, r#"{a="b"} | d="e""#, "app"),
        (
            VictoriaLogs,
            "_time:5m | stats by (app) count() n, count() if (a (b or c)) e, sum(d) IF(f) | copy if (g)",
            "* | filter (a (b or c)) or (f)",
            "app",
        ),
        (Elasticsearch, "a || b | count by (app.keyword, c) over 5m > 1", "a || b", "app.keyword"),
    ] {
        let labels = BTreeMap::from([("app".to_owned(), ["x".to_owned()].into())]);
        let selection = dialect.counted_lines(rule, labels).unwrap();
        assert_eq!(selection.query, query);
        assert_eq!(selection.groups[0].field, field);
    }
}

#[test]
fn only_an_upper_bound_on_groups_is_a_shortage() {
    let found = Elasticsearch.shortage("size:<5 | count by (host.keyword) over 5m <= 9").unwrap();
    assert_eq!(found.query, "size:<5 | count by (host.keyword) over 5m ");
    assert_eq!((found.by, found.enough), (vec!["host".to_owned()], 10.0));
    for query in ["* | count < 10", "* | count by (host) > 10", "* | count by (host) == 3"] {
        assert_eq!(Elasticsearch.shortage(query), None, "{query}");
    }
}

#[test]
fn an_elasticsearch_rule_compares_its_count() {
    for (comparison, expected) in [
        ("", 1),
        ("> 4", 1),
        ("> 5", 0),
        (">= 5", 1),
        ("< 5", 0),
        ("<=5", 1),
        ("== 5", 1),
        ("== 0", 0),
    ] {
        let found = counts(Elasticsearch, &format!("* | count {comparison}"), &hits(5));
        assert_eq!(found.unwrap().len(), expected, "{comparison}");
    }
    for invalid in
        ["error", " | count", "a | count over 0s", "a | count by ()", "a | count by (b) == 0"]
    {
        assert!(Elasticsearch.check_rule(invalid, false).is_err(), "{invalid}");
    }
}

#[test]
fn only_the_check_of_the_settings_needs_a_mapping_of_the_time_field() {
    let needs_mapping = |request: Request| {
        request.body.contains(r#""sort""#) && !request.body.contains("unmapped_type")
    };
    with_search(Elasticsearch, "* | count", |search| {
        for operation in [Operation::Counts, Operation::Lines(1), Operation::Volume(MINUTE)] {
            assert!(!needs_mapping(search.request(operation).unwrap()), "{operation:?}");
        }
        assert!(needs_mapping(search.settings_check().unwrap()));
    });
}

#[test]
fn a_partial_or_foreign_response_is_a_failure_of_the_store() {
    let empty = json!({"data": {"resultType": "vector", "result": []}});
    for (dialect, complete, key, value) in [
        (Elasticsearch, &hits(0), "timed_out", json!(true)),
        (Elasticsearch, &hits(0), "_shards", json!({"total": 2, "successful": 1})),
        (Elasticsearch, &hits(0), "_shards", json!({"total": 0, "successful": 0})),
        (Elasticsearch, &hits(0), "_clusters", json!({"total": 2, "successful": 1})),
        (Loki, &empty, "warnings", json!(["maximum of series reached"])),
        (VictoriaLogs, &empty, "isPartial", json!(true)),
        (VictoriaLogs, &empty, "data", json!({})),
    ] {
        assert_eq!(counts(dialect, "* | count > 0", complete), Ok(Vec::new()));
        let mut body = complete.clone();
        body[key] = value;
        assert!(matches!(counts(dialect, "* | count > 0", &body), Err(Error::Store(_))), "{body}");
    }
    let interrupted = b"{\"_time\":\"2020-01-01T00:00:00Z\"}\ncannot execute query";
    assert!(with_search(VictoriaLogs, "*", |search| search.lines(interrupted)).is_err());
}

#[test]
fn the_streams_of_loki_are_merged_by_time() {
    let body = json!({"data": {"resultType": "streams", "result": [
        {"stream": {"pod": "a"}, "values": [["3000000", "third"], ["1000000", "first"]]},
        {"stream": {"pod": "b"}, "values": [["2000000", "second"]]}]}});
    let lines = with_search(Loki, "", |search| search.lines(body.to_string().as_bytes())).unwrap();
    let second =
        Line { at: WallTime(2), text: "second".to_owned(), fields: r#"pod="b""#.to_owned() };
    assert_eq!(lines[0].text, "third");
    assert_eq!(lines[1], second);
}

#[test]
fn a_volume_has_every_step() {
    let body = br#"{"data": {"resultType": "matrix", "result": [{"values": [[60, "7"]]}]}}"#;
    let volume = |dialect| with_search(dialect, "", |search| search.volume(body, MINUTE)).unwrap();
    assert_eq!(volume(VictoriaLogs), [0.0, 7.0]);
    assert_eq!(volume(Loki), [7.0, 0.0]);
}

#[test]
fn no_query_or_response_causes_a_panic() {
    mutate::short("log_query", 1_000, fuzzing::exchange);
}
