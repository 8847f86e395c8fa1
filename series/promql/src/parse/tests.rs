use super::*;

fn error(query: &str) -> String {
    Query::parse(query).unwrap_err().to_string()
}

#[test]
fn errors_name_the_position_and_the_cause() {
    for (query, expected) in [
        ("", "1:1: unexpected end of input, expected an expression"),
        ("sum(a) by zone / 2", "1:11: unexpected \"zone\", expected \"(\""),
        (
            "a{b='ä'}\n  + rate(c)",
            "2:10: expected type range vector in call to rate(), got instant vector; add a range",
        ),
        ("a{b='ä'} c", "1:10: unexpected \"c\", expected an operator"),
        ("a{b=c}", "1:5: unexpected \"c\", expected a quoted string"),
        ("a{b='c' d='e'}", "1:9: unexpected \"d\", expected \",\" or \"}\""),
        (r#"a{b=~"c\.d"}"#, r"1:8: unknown escape sequence \.; double the backslash"),
        ("a{b=~'('}", "1:3: invalid regular expression"),
        ("a{b='c}", "1:5: unterminated string"),
        ("a{'b'}", "1:1: metric name must not be set twice"),
        (
            "rate(a[$__interval])",
            "1:8: unexpected \"$\", expected an expression; is this a dashboard variable",
        ),
        ("a[1.5h]", "1:3: bad number or duration \"1.5h\""),
        ("a[1m1h]", "1:3: bad number or duration"),
        ("a[0s]", "1:3: duration must be greater than 0"),
        ("a[time()]", "1:3: expected a duration"),
        ("(a)[5m]", "1:4: ranges are only allowed for vector selectors"),
        ("a offset 1m[5m]", "1:12: offset and @ must follow the range"),
        ("sum(a) offset 1m", "1:8: offset must directly follow a selector"),
        ("a @ 1 @ 2", "1:7: @ may not be set multiple times"),
        ("1 > 2", "1:3: comparisons between scalars"),
        ("a or 1", "1:3: set operators need two instant vectors"),
        ("a * on(b) group_left(b) c", "1:3: label \"b\" must not occur in both"),
        ("a * group_left c", "1:5: unexpected \"group_left\", expected on(…)"),
        ("topk(a)", "1:6: expected type scalar in call to topk(), got instant vector"),
        ("sum()", "1:1: expected 1 argument(s) in call to sum(), got 0"),
        ("round(a, 1, 2)", "1:1: expected at most 2 argument(s)"),
        ("abs(a,)", "1:7: unexpected \")\", expected an expression"),
        ("Rate(a[1m])", "1:1: unknown function \"Rate\"; did you mean rate?"),
        ("info(a, b)", "1:9: unexpected \"b\", expected \"{\""),
    ] {
        let found = error(query);
        assert!(found.starts_with(&format!("parse error at {expected}")), "{query}: {found}");
    }
}

#[test]
fn keywords_are_also_metric_and_label_names() {
    let words =
        "sum count group by without offset or and unless start end step range fill limitk atan2 on";
    for word in words.split(' ') {
        let query = format!("SUM BY ({word}) ({word}{{{word}='1'}} offset 1m) + ON({word}) {word}");
        let selectors = Query::parse(&query).unwrap().selectors();
        assert_eq!(
            [&selectors[0][0].value, &selectors[0][1].name, &selectors[1][0].value],
            [word; 3]
        );
    }
}

#[test]
fn the_functions_of_durations_are_keywords_in_any_case() {
    let query = "rate(a[MAX_OF(Step(), 1m):Min_Of(RANGE(), 5s)] @ END() offset STEP())";
    let tree = |text: &str| format!("{:?}", Query::parse(text).unwrap().root);
    assert_eq!(tree(query), tree(&query.to_lowercase()));
}

#[test]
fn strings_decode_escapes_except_between_backticks() {
    for (written, expected) in [
        (r"`C:\temp\`", r"C:\temp\"),
        (r#""\t\"\\ # ü""#, "\t\"\\ # ü"),
        (r"'\101\x42\u00e4\xc3\xa4\U0001F600'", "ABää😀"),
    ] {
        assert_eq!(selector(&format!("{{'a.b'={written}}} # note")).unwrap()[0].value, expected);
    }
}

#[test]
fn numbers_have_the_forms_of_go_and_of_durations() {
    for (written, expected) in [
        ("1_000", 1e3),
        ("0x1E", 30.0),
        ("017", 15.0),
        ("019", 19.0),
        (".5e+1", 5.0),
        ("5.", 5.0),
        ("1h2m3ms", 3_720.003),
    ] {
        assert!(
            matches!(*Query::parse(written).unwrap().root, Expr::Number(found) if found == expected),
            "{written}"
        );
    }
}

#[test]
fn every_prefix_of_a_query_parses_or_fails_with_a_position() {
    let query = r#"sum by ("ä") (rate({"a.b", c=~`ö`, d!="\u00e4"}[1m+step():5e-1] @ end() offset -(1h))) > bool 0x1"#;
    assert!(Query::parse(query).is_ok());
    for error in query.char_indices().filter_map(|(at, _)| Query::parse(&query[..at]).err()) {
        assert!(error.to_string().starts_with("parse error at 1:"), "{error}");
    }
}
