//! Tests of link templates. Each URL is decoded layer by layer, as the system that it leads to would.

use bellwether_config::links::{QueryTemplate, Template, Values};
use model::{WallTime, event::Description};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use url::Url;

const AWKWARD: [&str; 6] =
    ["plain", r#"a"} or {b="\"#, "it's!'),x:!(", "#1 & 2+3=50%22?", "Büro\n🛰/..", "${id}"];

fn render(template: &str, name: &str) -> Option<String> {
    let labels = [("app.kubernetes.io/name", "shop".into()), ("empty", "".into())];
    let (namespace, labels) = (Some("web".to_owned()), labels.into_iter().collect());
    let description = Description { name: name.to_owned(), namespace, cluster_id: None, labels };
    let (from, to) = (WallTime(1_500), WallTime::MAX);
    let values = Values { id: "pod:a", description: &description, from, to };
    template.parse::<Template>().unwrap().render(&values)
}

/// Returns the decoded value of the last parameter.
fn parameter(template: &str, name: &str) -> String {
    let url = render(template, name).unwrap();
    let (_, value) = url.rsplit_once("&q=").unwrap();
    assert!(!value.contains(['&', '#', '+', ' ', '"']), "{url}");
    percent_decode_str(value).decode_utf8().unwrap().into_owned()
}

/// Decodes the double-quoted string between `before` and `after`.
fn string_in(text: &str, before: &str, after: &str) -> String {
    let quoted = text.strip_prefix(before).and_then(|rest| rest.strip_suffix(after));
    serde_json::from_str(quoted.unwrap_or_else(|| panic!("{text}"))).unwrap()
}

#[test]
fn values_stay_text_in_a_query_inside_json() {
    let readable = r#"https://g.example/explore?a=1&q={"expr":"{pod=\"${name}\"}","n":"${name}"}"#;
    let copied = "https://g.example/explore?a=1&q=%7B%22expr%22:%22%7Bpod%3D%5C%22${name}%5C%22%7D%22,\
        %22n%22:%22${name}%22%7D";
    for (template, name) in [readable, copied].into_iter().flat_map(|t| AWKWARD.map(|n| (t, n))) {
        let json: Value = serde_json::from_str(&parameter(template, name)).unwrap();
        assert_eq!(json["n"], name);
        assert_eq!(string_in(json["expr"].as_str().unwrap(), "{pod=", "}"), name);
    }
}

#[test]
fn values_stay_text_in_a_query_inside_rison() {
    let template = r#"https://k.example/app#/?_g=(a:'b')&q=(c:!('!!'),query:'pod:"${name}"')"#;
    for name in AWKWARD {
        let rison = parameter(template, name);
        let mut rest = rison.strip_prefix("(c:!('!!'),query:'").unwrap().chars();
        let query: String = std::iter::from_fn(|| match rest.next().unwrap() {
            '\'' => None,
            '!' => rest.next(),
            c => Some(c),
        })
        .collect();
        assert_eq!(rest.as_str(), ")");
        assert_eq!(string_in(&query, "pod:", ""), name);
    }
}

#[test]
fn delimiters_inside_a_string_of_the_template_are_text() {
    let template =
        r##"https://g.example/?a={"b":"c"}&q={"query":"{ok && pod=\"${name}\" && n=\"#1\"}"}"##;
    for name in AWKWARD {
        let json: Value = serde_json::from_str(&parameter(template, name)).unwrap();
        let query = json["query"].as_str().unwrap();
        assert_eq!(string_in(query, "{ok && pod=", " && n=\"#1\"}"), name);
    }
    let rison = parameter("https://k.example/#/?a=(b:'c')&q=(query:'R&D ${name}')", "it's");
    assert_eq!(rison, "(query:'R&D it!'s')");
}

#[test]
fn the_aws_console_gets_jsurl_escapes() {
    for start in ["#logs:detail=", "#logs$3Fdetail$3D"] {
        let start = format!("https://aws.example/?region=a{start}");
        let object = "~(start~'${from}~n~${from_s}~query~'pod*3d*22${name}*22~source~(~'${name}))";
        let expected = "~(start~'1970-01-01T00*3a00*3a01.500Z~n~1\
            ~query~'pod*3d*22*2fa*5c*22*7e*fc**20ac*22~source~(~'*2fa*22*7e*fc**20ac))";
        assert_eq!(render(&format!("{start}{object}"), "/a\"~ü€"), Some(start + expected));
    }
}

#[test]
fn each_kind_of_string_has_its_own_escapes() {
    for (query, name, expected) in [
        ("${name}", r#"a"\'"#, r#"a"\'"#),
        ("pod = '${name}'", r#"a"\'"#, r#"pod = 'a"\\\''"#),
        ("Tim's ${name}", "a'", "Tim's a'"),
        (r#"{a="x", pod=~"${name}-.*"}"#, "a.b|c", r#"{a="x", pod=~"a\\.b\\|c-.*"}"#),
        ("{pod=`${name}`}", r#"a"\"#, r#"{pod=`a"\`}"#),
        ("100%${name}", "22", "100%22"),
    ] {
        assert_eq!(parameter(&format!("http://a.example/?a&q={query}"), name), expected);
    }
}

#[test]
fn every_placeholder_has_its_value() {
    let template = "https://${namespace}.example/${id}/${labels.app.kubernetes.io/name}\
        ?t=${from},${from_s},${from_ms},${from_us},${to_ns}";
    assert_eq!(
        render(template, "a").unwrap(),
        "https://web.example/pod%3Aa/shop\
         ?t=1970-01-01T00%3A00%3A01.500Z,1,1500,1500000,253402300799999000000"
    );
}

#[test]
fn a_link_is_omitted_if_a_value_is_missing_or_cannot_be_escaped() {
    let long = format!("https://a.example/?q={}", "${name}".repeat(40));
    let long_name = "a".repeat(1_000);
    for (template, name) in [
        ("https://a.example/?q=${cluster}", "a"),
        ("https://a.example/?q=${labels.absent}", "a"),
        ("https://a.example/?q=${labels.empty}", "a"),
        ("https://a.example/?q=`${name}`", "a`b"),
        ("https://a.example/logs/${name}/all", ".."),
        ("https://${name}.example/", "other.example/"),
        ("https://${name}.example/", "a.b"),
        (long.as_str(), long_name.as_str()),
    ] {
        assert_eq!(render(template, name), None, "{template}");
    }
}

#[test]
fn invalid_templates_are_explained() {
    for (template, expected) in [
        ("javascript:alert(1)//https://a.example", "starts with https://"),
        ("${labels.url}", "starts with https://"),
        ("//a.example", "starts with https://"),
        ("https://a.example:${name}/", "not a valid URL"),
        ("https://me:secret@a.example/", "credentials"),
        ("https://a.example/${nmae}", "did you mean `name`?"),
        ("https://a.example/${name", "no closing"),
        ("https://a.example/#/?_a=(query:${name})", "must be in quotes"),
        ("https://a.example/?tags=%7B%22a%22:${from}%7D", "must be in quotes"),
        (r#"https://a.example/?q="\${name}""#, "escape character"),
    ] {
        let error = template.parse::<Template>().unwrap_err();
        assert!(error.contains(expected), "{template}: {error}");
    }
    let numbers = render(r#"https://a.example/?q={"from":${from_ms}}"#, "a").unwrap();
    assert_eq!(Url::parse(&numbers).unwrap().query(), Some("q=%7B%22from%22:1500%7D"));
}

#[test]
fn no_value_changes_the_structure_of_a_link() {
    mutate::short("link_template", 2_000, bellwether_config::fuzzing::link_template);
}

#[test]
fn a_value_stays_inside_the_string_of_a_log_query() {
    let description = Description::default();
    let values =
        Values { id: "a.\" OR \\", description: &description, from: WallTime(0), to: WallTime(0) };
    let render = |text: &str| text.parse::<QueryTemplate>().map(|query| query.render(&values));
    let rendered = render(r#"{a="${id}", b=~"${id}.*"}"#).unwrap().unwrap();
    assert_eq!(rendered, r#"{a="a.\" OR \\", b=~"a\\.\" OR \\\\.*"}"#);
    assert_eq!(render(r#"app:"${labels.app}""#), Ok(None));
    for invalid in ["app:${id}", "app:'${id}'", r#"app:"\${id}""#] {
        assert!(render(invalid).is_err(), "{invalid}");
    }
}
