//! Generated PromQL returns the same to team beta before and after team alpha has written samples.
//!
//! A comparison also finds leaks that carry no label, such as a sum that includes another team's series.

use anyhow::Result;
use bellwether_tests::{HttpResponse, Method};
use jiff::Timestamp;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};

use super::{
    Caller,
    observer::{ALPHA, Observer},
    team::Team,
    with_query,
};

const SEED: u64 = 1;
const EXPRESSIONS: usize = 50;
const SELECTORS: usize = 12;
const DEPTH: usize = 2;
const STEP_SECONDS: i64 = 30;
const SAMPLES: i64 = 7;

const NAMES: [&str; 6] = [
    r#"__name__="queue_length""#,
    r#"__name__="alpha_jobs""#,
    r#"__name__="target_info""#,
    r#"__name__=~"queue.*""#,
    r#"__name__=~".+_jobs""#,
    r#"__name__=~".+""#,
];
const MATCHERS: [&str; 10] = [
    r#"team="alpha""#,
    r#"team="beta""#,
    r#"team!="beta""#,
    r#"team!="""#,
    r#"team=~"alpha|beta""#,
    r#"team=~".*""#,
    r#"team!~"b.*""#,
    r#"alpha_label!="""#,
    r#"beta_label="""#,
    r#"job="app""#,
];
/// `<S>` is a selector, and `<E>` and `<F>` are expressions. No result depends on the order of series.
const FORMS: [&str; 18] = [
    "<S> offset 30s",
    "<S> @ end()",
    "sum(<E>)",
    "count by (team) (<E>)",
    "max without (team) (<E>)",
    "vector(scalar(count(<E>)))",
    "absent(<E>)",
    "absent_over_time(<S>[2m])",
    "sum(count_over_time(<S>[2m]))",
    "last_over_time(<S>[2m])",
    "max_over_time((<E>)[2m:30s])",
    "(<E>) or (<F>)",
    "(<E>) and on () (<F>)",
    "(<E>) unless on (job) (<F>)",
    r#"label_replace(<E>, "team", "beta", "team", ".*")"#,
    r#"count_values("team", <E>)"#,
    "info(<S>)",
    r#"info(<S>, {team=~".+"})"#,
];

fn pick(random: &mut StdRng, all: &[&'static str]) -> &'static str {
    all[random.random_range(0..all.len())]
}

fn selector(random: &mut StdRng) -> String {
    let mut matchers = vec![pick(random, &NAMES)];
    for _ in 0..random.random_range(0..3_usize) {
        matchers.push(pick(random, &MATCHERS));
    }
    format!("{{{}}}", matchers.join(","))
}

fn expression(random: &mut StdRng, form: &str, depth: usize) -> String {
    let mut text = form.replace("<S>", &selector(random));
    for placeholder in ["<E>", "<F>"] {
        let inner = if depth == 0 || random.random_bool(0.5) {
            selector(random)
        } else {
            let inner_form = pick(random, &FORMS);
            expression(random, inner_form, depth - 1)
        };
        text = text.replace(placeholder, &inner);
    }
    text
}

/// Returns the paths of all requests, for samples that end at `end` (Unix time).
fn generate(end: i64) -> Result<Vec<String>> {
    let start = (end - SAMPLES * STEP_SECONDS).to_string();
    let end = end.to_string();
    let step = STEP_SECONDS.to_string();
    let range = [("start", start.as_str()), ("end", end.as_str()), ("step", step.as_str())];
    let mut random = StdRng::seed_from_u64(SEED);
    let mut paths = vec!["/api/v1/metadata".to_owned()];
    for form in FORMS.into_iter().cycle().take(EXPRESSIONS) {
        let text = expression(&mut random, form, DEPTH);
        let query = ("query", text.as_str());
        paths.push(with_query("/api/v1/query", &[query, ("time", end.as_str())])?);
        paths.push(with_query("/api/v1/query_range", &[query, range[0], range[1], range[2]])?);
    }
    for _ in 0..SELECTORS {
        let first = selector(&mut random);
        let second = selector(&mut random);
        let matches = [("match[]", first.as_str()), ("match[]", second.as_str())];
        for path in ["/api/v1/series", "/api/v1/labels", "/api/v1/label/team/values", "/federate"] {
            paths.push(with_query(path, &matches)?);
        }
    }
    Ok(paths)
}

/// Writes series over OTLP. Most have the same name, job and instance as the other team's.
async fn write_samples(team: &Team, end: i64) -> Result<()> {
    let name = team.name;
    let attribute = |key: &str, value: &str| json!({"key": key, "value": {"stringValue": value}});
    let labels = [attribute("team", name), attribute(&format!("{name}_label"), name)];
    let point = |age: i64| {
        let nanoseconds = format!("{}000000000", end - age * STEP_SECONDS);
        json!({"timeUnixNano": nanoseconds, "asDouble": 1.0, "attributes": labels})
    };
    let points: Vec<Value> = (0..SAMPLES).rev().map(point).collect();
    let jobs = format!("{name}_jobs");
    let metrics = ["queue_length", "target_info", jobs.as_str()].map(
        |metric| json!({"name": metric, "description": name, "gauge": {"dataPoints": points}}),
    );
    let source = [attribute("service.name", "app"), attribute("service.instance.id", "one")];
    let batch = json!({"resource": {"attributes": source}, "scopeMetrics": [{"metrics": metrics}]});
    let request = json!({"resourceMetrics": [batch]});
    team.caller.post("/api/v1/otlp/v1/metrics", &request).await.map(drop)
}

/// Returns the result of a query, without what may differ between two runs: the order of series, and an error's text.
fn outcome(response: &HttpResponse) -> String {
    if !response.status.is_success() {
        return format!("{} {}", response.status, response.text.matches(ALPHA).count());
    }
    let json = response.json();
    let data = json["data"].get("result").unwrap_or(&json["data"]);
    let mut rows: Vec<String> = match data {
        Value::Null => response.text.lines().map(str::to_owned).collect(),
        Value::Array(rows) => rows.iter().map(Value::to_string).collect(),
        _ => vec![data.to_string()],
    };
    rows.sort();
    rows.join("\n")
}

/// Must run on a node without rules or resources, which would add series.
pub(super) async fn check(
    observer: &mut Observer<'_>,
    (alpha, beta): (&Team, &Team),
    admin: &Caller,
) -> Result<()> {
    let run = async |caller: &Caller, path: &str| -> Result<String> {
        Ok(outcome(&caller.send(&Method::GET, path, &Value::Null).await?))
    };
    // Past times that are multiples of the step can be cached.
    let end = (Timestamp::now().as_second() / STEP_SECONDS - 1) * STEP_SECONDS;
    let paths = generate(end)?;
    write_samples(beta, end).await?;
    let mut alone = Vec::new();
    for path in &paths {
        alone.push(run(&beta.caller, path).await?);
    }

    write_samples(alpha, end).await?;
    let mut sensitive = 0_usize;
    for (path, expected) in paths.iter().zip(&alone) {
        // These two fill the cache.
        let unscoped = run(admin, path).await?;
        run(&alpha.caller, path).await?;
        sensitive += usize::from(unscoped != *expected);
        let found = run(&beta.caller, path).await?;
        if found != *expected {
            observer.report(&format!("{path} returned {expected:.300}, and now {found:.300}"));
        }
    }
    if sensitive < paths.len() / 4 {
        observer.report(&format!("only {sensitive} queries would notice another team's series"));
    }
    Ok(())
}
