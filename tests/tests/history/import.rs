//! `bellwether history import`, with another node as the source.

mod real_servers;

use std::{
    collections::HashMap,
    fs,
    net::Ipv4Addr,
    process::Output,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
};

use anyhow::{Result, ensure};
use axum::{
    Router,
    extract::{Path, Query},
    http::{HeaderMap, StatusCode},
    routing::get,
};
use bellwether_tests::{
    Cluster, Config, Node, eventually,
    history::{Api, now, same},
    receiver::{Receiver, Reply},
};
use serde_json::{Value, json};
use series::{DAY, Datum, Histogram, Labels, NAME};
use tokio::net::TcpListener;
use wire::remote_write::Message;

use crate::support::{HOUR, WAIT_TIMEOUT, api, body, config, start, until};

/// Samples of each of the three series of [`history`], ten minutes apart.
const STEPS: i64 = 30;
const SAMPLES: i64 = 3 * STEPS;
const ALL: &str = r#"{job="old"}"#;

/// Returns five hours of two floats and a histogram, oldest first. Some are exactly on the edges of the windows.
fn history(age: i64) -> Vec<u8> {
    let start = (now() - age) / HOUR * HOUR;
    let labels = |name, team| Labels::of([(NAME, name), ("job", "old"), ("team", team)]);
    let mut message = Message::default();
    for step in 0..STEPS {
        let time = start + step * HOUR / 6;
        let count = step as f64 + 1.0;
        let positive = vec![(-2, count), (5, 1.0)];
        let histogram =
            Histogram { schema: 3, count: count + 1.0, sum: 0.1, positive, ..Histogram::default() };
        message.push(labels("up", "bank").view(), time - 1, &Datum::Float(1.0));
        message.push(labels("orders", "").view(), time, &Datum::Float(count / 8.0));
        message.push(labels("wait", "shop").view(), time, &Datum::Histogram(Box::new(histogram)));
    }
    message.body()
}

async fn start_source(age: i64) -> Result<(Node, Api)> {
    let (node, api) = start(&json!({"late": "29d"})).await?;
    api.write(&history(age)).await?;
    Ok((node, api))
}

fn import(node: &Node, url: &str, arguments: &[&str]) -> Result<Output> {
    node.cli(
        &[&["history", "import", url, "--state-dir", "state", "-o", "json"], arguments].concat(),
    )
}

/// Returns the number of samples of a successful import.
fn imported(output: &Output) -> Result<Value> {
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice::<Value>(&output.stdout)?["samples"].take())
}

fn fails_with(output: &Output, text: &str) -> Result<()> {
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.code() == Some(1) && errors.contains(text),
        "expected {text:?}: {errors}"
    );
    Ok(())
}

async fn has_same_samples(copy: &Api, source: &Api, selector: &str) -> Result<()> {
    let query = format!("{selector}[29d]");
    let expected = source.query(&query, now()).await?;
    ensure!(expected != json!([]), "the source has no {selector}");
    let compare = async || same(&copy.query(&query, now()).await?, &expected, 1e-15);
    eventually("the copy has the samples of the source", WAIT_TIMEOUT, compare).await
}

#[tokio::test(flavor = "multi_thread")]
async fn weeks_old_samples_reach_three_nodes_beside_live_ones() -> Result<()> {
    let (_source, theirs) = start_source(20 * DAY).await?;
    let mut cluster = Cluster::start(3, &config(&json!({}))).await?;
    theirs.write(&body("live", &[("a", now() - 19 * DAY, 1.0)])).await?;
    api(&cluster.nodes[0]).write(&body("live", &[("a", now(), 2.0)])).await?;
    cluster.nodes[2].kill()?;

    let overlapping = ["--match", ALL, "--match", r#"{__name__=~"orders|live"}"#];
    assert_eq!(imported(&import(&cluster.nodes[1], &theirs.url, &overlapping)?)?, SAMPLES + 1);
    cluster.nodes[2].launch().await?;
    for node in &cluster.nodes {
        has_same_samples(&api(node), &theirs, ALL).await?;
        until(&api(node), "sum_over_time(live[29d])", 3.0).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_querier_that_has_lost_a_store_is_not_imported() -> Result<()> {
    let respond = async |Path(path): Path<String>| {
        let data = match path.as_str() {
            "stores" => json!({"store": [{"name": "archive:10901", "lastError": "refused"}]}),
            "query" => json!({"resultType": "matrix", "result": []}),
            _ => json!(["up", "orders"]),
        };
        json!({"status": "success", "data": data}).to_string()
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let url = format!("http://{}", listener.local_addr()?);
    let router = Router::new().route("/api/v1/{*path}", get(respond));
    tokio::spawn(async move { axum::serve(listener, router).await });
    let (node, _) = start(&json!({})).await?;
    fails_with(&import(&node, &url, &[])?, "cannot reach its store archive:10901")
}

/// Starts a proxy that needs a token, and returns at most five samples. Of the responses with samples, the second is
/// a 503, the fourth is partial, and the twentieth ends the import.
async fn start_unreliable_proxy(source: Api) -> Result<String> {
    let responses = Arc::new(AtomicUsize::new(0));
    let forward = async move |Path(path): Path<String>,
                              Query(query): Query<HashMap<String, String>>,
                              headers: HeaderMap| {
        if headers.get("authorization").is_none_or(|value| value != "Bearer sesame") {
            return (StatusCode::UNAUTHORIZED, String::new());
        }
        let query: Vec<_> = query.iter().map(|(name, value)| (&**name, &**value)).collect();
        let response = source.get(&path, &query).await.expect("the source is running");
        let json = response.json();
        let series = json["data"]["result"].as_array().into_iter().flatten();
        let lists = series.flat_map(|one| [&one["values"], &one["histograms"]]);
        let partial =
            r#"{"data":{"resultType":"matrix","result":[]},"warnings":["a store is down"]}"#;
        match lists.filter_map(Value::as_array).flatten().count() {
            0 => (response.status, response.text),
            6.. => (StatusCode::UNPROCESSABLE_ENTITY, r#"{"error":"too many samples"}"#.to_owned()),
            _ => match responses.fetch_add(1, Relaxed) + 1 {
                2 => (StatusCode::SERVICE_UNAVAILABLE, String::new()),
                4 => (StatusCode::OK, partial.to_owned()),
                20 => (StatusCode::FORBIDDEN, String::new()),
                _ => (response.status, response.text),
            },
        }
    };
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}", listener.local_addr()?);
    let router = Router::new().route("/api/v1/{*path}", get(forward));
    tokio::spawn(axum::serve(listener, router).into_future());
    Ok(url)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_splits_retries_and_resumes_without_gaps_or_duplicates() -> Result<()> {
    let (_source, theirs) = start_source(DAY).await?;
    let proxy = start_unreliable_proxy(theirs.clone()).await?;
    let (node, ours) = start(&json!({})).await?;
    fails_with(&import(&node, &proxy, &[])?, "--source-token-file")?;

    fs::write(node.dir().join("token"), "sesame\n")?;
    let arguments = ["--match", ALL, "--since", "2d", "--source-token-file", "token"];
    fails_with(&import(&node, &proxy, &arguments)?, "run the same command again")?;
    let received = async || node.client().metric("bellwether_history_samples_taken_total").await;
    let before = received().await?;
    assert_eq!(imported(&import(&node, &proxy, &arguments)?)?, SAMPLES);
    assert!(received().await? - before < SAMPLES as f64, "it has started from the beginning");
    assert_eq!(fs::read_dir(node.dir().join("state"))?.count(), 0);
    has_same_samples(&ours, &theirs, ALL).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_fails_with_the_remedy_unless_every_sample_is_kept() -> Result<()> {
    let (_source, theirs) = start_source(3 * DAY).await?;
    let store = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(409, "out of bounds"))?;
    let endpoint = json!({"url": store.url});
    let time = now() - DAY;
    theirs.write(&body("twins", &[("a", time, 1.0), ("b", time, 2.0)])).await?;
    for (settings, selector, remedy) in [
        (json!({"retention": "2d"}), ALL, "history.retention"),
        (json!({"disk": "1KiB"}), ALL, "history.disk"),
        (json!({"external": {"write": endpoint, "read": endpoint}}), ALL, "out-of-order window"),
        (json!({}), "misspelt", "has no such samples"),
        (json!({}), "twins", "would merge"),
    ] {
        let node = Node::start(&config(&settings)).await?;
        let arguments = ["--match", selector, "--since", "4d", "--drop-label", "id"];
        fails_with(&import(&node, &theirs.url, &arguments)?, remedy)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_imports_only_into_its_own_series() -> Result<()> {
    let (_source, theirs) = start_source(DAY).await?;
    let node = Node::start(&Config::new().shards(1).extra("auth: {}")).await?;
    let import_as = |role: &str, flag: &str| {
        let name = format!("{role}{flag}");
        fs::write(
            node.dir().join("token"),
            node.token(&[&name, "--role", role, "-l", "team=shop"])?,
        )?;
        import(
            &node,
            &theirs.url,
            &["--match", ALL, "--since", "2d", "--token-file", "token", flag],
        )
    };
    fails_with(&import_as("reporter", "--restart")?, "reporter")?;
    fails_with(&import_as("operator", "--restart")?, "outside the scope")?;
    fails_with(&import_as("operator", "--keep-going")?, &format!("{STEPS} of the samples"))?;

    let admin = node.client().with_token(&node.token(&["admin", "--role", "admin"])?)?;
    let series = admin.get(&format!("/api/v1/series?match[]={ALL}")).await?.json();
    let expected = ["orders", "wait"].map(|name| json!({NAME: name, "job": "old", "team": "shop"}));
    assert_eq!(series["data"], json!(expected));
    Ok(())
}
