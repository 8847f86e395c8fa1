//! Invalid input gets a problem response that names the field; it never causes a 5xx or a crash.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Client, Config, HttpResponse, Node, oracle};
use reqwest::Method;
use serde_json::{Value, json};

const RESOURCE: &str = "/api/v1/infrastructure/resources/endpoint:shop";
const LIST: &str = "/api/v1/infrastructure/resources";
const WATCH: &str = "/api/v1/infrastructure/watch";

/// One invalid request and the expected response.
struct Case {
    what: &'static str,
    method: Method,
    path: String,
    body: Option<String>,
    status: &'static [u16],
    names: &'static str,
}

fn case(what: &'static str, method: Method, path: &str, names: &'static str) -> Case {
    Case { what, method, path: path.to_owned(), body: None, status: &[400], names }
}

impl Case {
    fn with(mut self, body: impl Into<String>) -> Self {
        self.body = Some(body.into());
        self
    }

    fn status(mut self, status: &'static [u16]) -> Self {
        self.status = status;
        self
    }

    async fn check(&self, client: &Client) -> Result<()> {
        let response = client.send(self.method.clone(), &self.path, &[], self.body.clone()).await?;
        ensure!(
            self.status.contains(&response.status.as_u16()),
            "{} instead of {:?}: {}",
            response.status,
            self.status,
            response.text
        );
        is_problem(&response)?;
        ensure!(
            response.text.contains(self.names),
            "the response does not mention {:?}: {}",
            self.names,
            response.text
        );
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_bad_request_gets_a_problem_that_names_what_is_wrong() -> Result<()> {
    let node = Node::start(&Config::new()).await?;
    let client = node.client();
    let mut invalid = Vec::new();
    let cases = [unreadable(), declarations(), queries(), paths(), other_bodies()];
    for case in cases.into_iter().flatten() {
        if let Err(reason) = case.check(&client).await {
            invalid.push(format!("{}: {reason:#}", case.what));
        }
    }
    oracle::none("bad requests", &invalid)?;
    ensure!(client.is_ready().await, "the node is no longer ready");
    let rows = client.list("").await?;
    ensure!(rows.is_empty(), "an invalid request declared a resource: {rows:?}");
    Ok(())
}

/// Bodies that cannot be parsed.
fn unreadable() -> Vec<Case> {
    let put = |what, body: &str| case(what, Method::PUT, RESOURCE, "detail").with(body);
    let not_finite = json!({"type": "ENDPOINT", "name": "x",
        "check": {"icmp": {"host": "a", "max_loss_percent": "N"}}});
    let huge = json!({"type": "ENDPOINT", "name": "x".repeat(1 << 20)});
    vec![
        put("malformed JSON", "{\"type\": "),
        put("not an object", "[1, 2]"),
        put("no body", ""),
        put("deep nesting", &"[".repeat(100_000)),
        put("half a surrogate", "{\"name\": \"\\ud800\"}"),
        put("duplicate key", r#"{"type":"ENDPOINT","name":"x","name":"y"}"#),
        put("number that is not finite", &not_finite.to_string().replace("\"N\"", "1e999")),
        put("oversized body", &huge.to_string()).status(&[413]),
    ]
}

/// Declarations with one error each; null stands for a missing field.
fn declarations() -> Vec<Case> {
    let valid = json!({"type": "ENDPOINT", "name": "x",
        "check": {"tcp": {"address": "127.0.0.1:1"}}});
    let put = |what, names, changes: Value| {
        let mut body = valid.clone();
        for (key, value) in changes.as_object().into_iter().flatten() {
            body[key] = value.clone();
        }
        case(what, Method::PUT, RESOURCE, names).with(body.to_string())
    };
    let ca_file = json!({"http": {"url": "https://127.0.0.1/", "ca_file": "/etc/hosts"}});
    vec![
        put("unknown field", "/nmae", json!({"nmae": "x"})),
        put("missing field", "`name`", json!({"name": null})),
        put("unknown type", "/type", json!({"type": "ENDPIONT"})),
        put("wrong value type", "/name", json!({"name": 7})),
        put("unknown check", "/check/htp", json!({"check": {"htp": {}}})),
        put("no unit", "/interval", json!({"interval": 5})),
        put("negative interval", "/interval", json!({"interval": "-5s"})),
        put("timeout longer than interval", "/timeout", json!({"interval": "1s", "timeout": "2s"})),
        put("bad label", "/labels", json!({"labels": {"a b": 7}})),
        put("path of a file on the node", "/check/http/ca_file", json!({"check": ca_file})),
        put("mismatched id", "/id", json!({"id": "endpoint:other"})),
    ]
}

fn queries() -> Vec<Case> {
    let get = |what, query: &str, names| case(what, Method::GET, &format!("{LIST}?{query}"), names);
    let watch =
        |what, query: &str, names| case(what, Method::GET, &format!("{WATCH}?{query}"), names);
    vec![
        get("unknown filter", "colour=red", "?colour"),
        get("duplicate filter", "limit=1&limit=2", "?limit"),
        get("bad selector", "labels=team%20in%20(", "?labels"),
        get("bad state", "health_status=ILL", "?health_status"),
        get("bad type", "resource_type=HOSTS", "?resource_type"),
        get("zero limit", "limit=0", "?limit"),
        get("limit too high", "limit=1000000", "?limit"),
        get("non-numeric limit", "limit=ten", "?limit"),
        get("bad page", "continue=%21%21", "?continue"),
        get("bad consistency", "consistency=maybe", "?consistency"),
        watch("bad cursor", "cursor=nonsense", "?cursor"),
        watch("watch with unknown filter", "colour=red", "?colour"),
        case("bad coverage period", Method::GET, "/api/v1/coverage?since=soon", "?since"),
    ]
}

fn paths() -> Vec<Case> {
    let get = |what, path: &str, names| case(what, Method::GET, path, names);
    let long = format!("{LIST}/{}", "x".repeat(10_000));
    let push = json!({"type": "ENDPOINT", "name": "x", "check": {"push": {"ttl": "1m"}}});
    vec![
        get("10,000-character id", &long, "{id}"),
        case("10,000-character id declared", Method::PUT, &long, "{id}").with(push.to_string()),
        get("id with a slash", &format!("{LIST}/a%2Fb"), "{id}"),
        get("id that is not UTF-8", &format!("{LIST}/%FF"), "{id}"),
        get("unknown resource", RESOURCE, "endpoint:shop").status(&[404]),
        get("unknown path", "/api/v1/nothing", "detail").status(&[404]),
        case("unsupported method", Method::PATCH, RESOURCE, "detail").status(&[405]),
        case("unsupported method on a list", Method::DELETE, LIST, "detail").status(&[405]),
    ]
}

fn other_bodies() -> Vec<Case> {
    let maintenance = |what, names, body: Value| {
        let path = "/api/v1/infrastructure/maintenance/upgrade";
        case(what, Method::PUT, path, names).with(body.to_string())
    };
    let end = "2035-01-01T00:00:00Z";
    let path = format!("{RESOURCE}/observations");
    let observation = |what, names, body: &str| {
        case(what, Method::POST, &path, names).with(body.replace("NOW", "2026-01-01T00:00:00Z"))
    };
    vec![
        maintenance("window without a target", "/selector", json!({"ends_at": end})),
        maintenance("window without an end", "`ends_at`", json!({"selector": "a=b"})),
        maintenance(
            "bad window selector",
            "/selector",
            json!({"selector": "a in (", "ends_at": end}),
        ),
        observation("unknown", "endpoint:shop", r#"{"outcome":"ok","observed_at":"NOW"}"#)
            .status(&[404]),
        observation("not finite", "detail", r#"{"outcome":"ok","metrics":{"load":1e999}}"#),
        observation("bad outcome", "/outcome", r#"{"outcome":"fine","observed_at":"NOW"}"#),
    ]
}

/// Checks that a response is an RFC 9457 problem with the fields of our contract.
fn is_problem(response: &HttpResponse) -> Result<()> {
    let content = response.header("content-type").unwrap_or_default();
    ensure!(content.starts_with("application/problem+json"), "content-type {content:?}");
    let problem = response.json();
    for field in ["type", "title", "detail", "request_id"] {
        let text = problem[field].as_str().with_context(|| format!("no {field}: {problem}"))?;
        ensure!(!text.is_empty(), "{field} is empty");
    }
    ensure!(problem["status"] == response.status.as_u16(), "status differs: {problem}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_headers_are_rejected() -> Result<()> {
    let node = Node::start(&Config::new()).await?;
    let client = node.client();
    let body = json!({"type": "ENDPOINT", "name": "shop", "check": {"push": {"ttl": "1m"}}});
    let long = "k".repeat(1_000);
    for (header, value) in [("idempotency-key", long.as_str()), ("if-match", "nonsense")] {
        let headers = [(header, value)];
        let response = client.send(Method::PUT, RESOURCE, &headers, Some(body.to_string())).await?;
        ensure!(
            response.status.is_client_error(),
            "{header}: {} {}",
            response.status,
            response.text
        );
        is_problem(&response)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_configuration_reports_all_errors_with_their_lines_and_starts_nothing()
-> Result<()> {
    let node = Node::prepare(&Config::new())?;
    std::fs::write(node.config_file(), INVALID_CONFIG.replace("ADDRESS", &node.address()))?;
    let file = node.config_file().display().to_string();
    for arguments in [["check", "config", &file], ["run", "--config", &file]] {
        let output = node.cli(&arguments)?;
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        ensure!(output.status.code() == Some(1), "{arguments:?} exited with {}", output.status);
        for (part, line) in problems() {
            let location = format!(":{line}: ");
            let displayed = text.lines().any(|l| l.contains(part) && l.contains(&location));
            ensure!(displayed, "{arguments:?} does not show {part:?} at line {line}:\n{text}");
        }
    }
    ensure!(!node.data_dir().exists(), "a node was started despite the errors");
    Ok(())
}

/// Each line with a comment is invalid, and its error message must contain the comment.
const INVALID_CONFIG: &str = "\
cluster: { name: test, shards: 16 }
node: { name: n1, data_dir: ./data, zoen: a } # did you mean `zone`?
listen: { http: \"ADDRESS\" }
secrets:
  token: { file: absent-secret } # absent-secret
resources:
  - { type: ENDPOINT, name: a, check: { push: { ttl: 1m } }, interval: 5 } # no unit
  - { type: ENDPOINT, name: b, check: { push: { ttl: 1m } }, interval: -5s } # interval
  - { type: ENDPOINT, name: c, check: { tcp: { address: \"h:1\" } }, interval: 1s, timeout: 2s } # longer
  - { type: HOST, name: d, check: { host: {} }, depends_on: [\"host:e\"] } # depends on itself
  - { type: HOST, name: e, check: { host: {} }, depends_on: [\"host:d\"] }
  - { type: HOST, name: e, check: { host: {} } } # declared twice
colour: red # colour
";

fn problems() -> impl Iterator<Item = (&'static str, usize)> {
    let numbered = INVALID_CONFIG.lines().enumerate();
    numbered.filter_map(|(n, line)| Some((line.split_once(" # ")?.1, n + 1)))
}
