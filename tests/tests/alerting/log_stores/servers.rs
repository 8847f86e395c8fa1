//! The real VictoriaLogs and OpenSearch, and a cluster whose leader cannot query the store.

use std::process::Command;

use bellwether_tests::{
    Cluster, cluster::leader_of_meta, namespace::isolated, opensearch::OpenSearch,
    ports::free_port, process::Process,
};
use jiff::{SignedDuration, Timestamp};

use super::*;

/// The team's three errors of the cart, and lines that differ from them in one way each.
fn documents() -> Vec<Value> {
    let now = Timestamp::now();
    let document = |(seconds_ago, team, app, message): (i64, &str, &str, &str)| {
        let at = now - SignedDuration::from_secs(seconds_ago);
        json!({"@timestamp": at.to_string(), "owner": team, "app": app, "message": message})
    };
    let all = [
        (62, "shop", "cart", "error 2"),
        (61, "shop", "cart", "error 3 password=hunter2"),
        (63, "shop", "cart", "error 1"),
        (60, "shop-eu", "cart", "error of another team"),
        (60, "shop", "blog", "error of another app"),
        (60, "shop", "cart", "all is well"),
        (7_200, "shop", "cart", "error long ago"),
    ];
    all.map(document).into()
}

async fn check_incident(site: &Site, kind: &str, expr: &str) -> Result<()> {
    let alert = site.page_for(kind, expr).await?;
    assert_eq!(alert["labels"]["app"], "cart");
    assert_eq!(alert["annotations"]["summary"], "3");
    for client in [&site.shop, &site.admin] {
        let logs = read(client, "incidents/1/logs").await?;
        let lines = logs["results"][0]["lines"].as_array().context("no lines")?;
        let texts: Value = lines.iter().map(|line| line["text"].clone()).collect();
        assert_eq!(texts, json!(["error 3 password=***", "error 2", "error 1"]), "{logs}");
        let volume = read(client, "incidents/1/log-volume").await?;
        let counts: Vec<f64> = serde_json::from_value(volume["counts"].clone())?;
        assert_eq!(counts.iter().sum::<f64>(), 3.0, "{volume}");
    }
    Ok(())
}

/// Returns the first value of a query with an interval of 30 minutes.
async fn count(client: &Client, store: &str, query: &str) -> Result<Value> {
    let url = Url::parse_with_params("form:", [("query", query), ("interval", "30m")])?;
    let path = format!("log-stores/{store}/counts?{}", url.query().unwrap_or_default());
    Ok(read(client, &path).await?[0]["value"].clone())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs VictoriaLogs; run `make test-integration AREA=logs`"]
async fn integration_logs_victorialogs_counts_a_teams_lines_and_its_outage_pages_once() -> Result<()>
{
    let Some(binary) = program("victoria-logs").await else { return Ok(()) };
    let directory = tempfile::tempdir()?;
    let address = format!("127.0.0.1:{}", free_port()?);
    let mut command = Command::new(binary);
    command.current_dir(&directory).arg(format!("-httpListenAddr={address}"));
    let mut server = Process::start("victoria-logs", &mut command, &directory.path().join("log"))?;
    let url = format!("http://{address}");
    let store = Client::new(&url);
    server.until_ready(WAIT_TIMEOUT, async || store.get("/health").await.is_ok()).await?;
    let lines = documents().iter().map(|line| line.to_string() + "\n").collect();
    let insert = "/insert/jsonline?_time_field=@timestamp&_msg_field=message&_stream_fields=app";
    store.send(Method::POST, insert, &[], Some(lines)).await?.success()?;

    let stores =
        json!([{"name": "main", "type": "vlogs", "url": url, "fields": {"team": "owner"}}]);
    let other = json!([{"name": "other", "type": "vlogs", "rules": [{"record": "lines", "expr": "* | count()"}]}]);
    let site = Site::start(&stores, &other).await?;
    check_incident(&site, "vlogs", "_time:30m error | stats by (app) count() n | filter n:>2")
        .await?;
    assert_eq!(count(&site.admin, "main", "error | count()").await?, "5");
    assert_eq!(count(&site.shop, "main", "nothing | union (error) | count()").await?, "4");

    server.kill()?;
    let pages = calls(&site.pages, "/ops", 2).await?;
    assert_eq!(pages[1].body["commonLabels"]["alertname"], STORE_ALERT);
    until_alerts(&site.admin, &[STORE_ALERT, "Errors"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs OpenSearch; run `make test-integration AREA=logs`"]
async fn integration_logs_opensearch_counts_a_teams_lines_and_a_mistake_is_not_zero() -> Result<()>
{
    let Some(server) = OpenSearch::start().await? else { return Ok(()) };
    for document in documents() {
        server.request(Method::POST, "/logs-1/_doc?refresh=true", document).await?;
    }
    // As after a rollover, the newest index has no mapping yet.
    server.request(Method::PUT, "/logs-2", json!({})).await?;
    let valid = json!({"name": "main", "type": "elasticsearch", "url": server.url(), "index": "logs-*",
        "fields": {"team": "owner.keyword"}});
    let site = Site::start(&json!([valid]), &json!([])).await?;
    check_incident(&site, "elasticsearch", "message:error | count by (app.keyword) over 30m > 2")
        .await?;
    assert_eq!(count(&site.admin, "main", "error | count").await?, "5");
    assert_eq!(count(&site.shop, "main", "nothing | count == 0").await?, "0");
    assert_eq!(count(&site.shop, "main", "* | count by (app.keyword) over 1s").await?, Value::Null);

    for (key, value, expected) in [
        ("index", json!("typo-*"), "no index matches"),
        ("time_field", json!("typo"), "`time_field`"),
        ("fields", json!({"team": "owner"}), "keyword"),
    ] {
        let mut store = valid.clone();
        store[key] = value;
        let site = Site::start(&json!([store]), &json!([])).await?;
        let outcome = format!("{:?}", count(&site.shop, "main", "error | count").await);
        ensure!(outcome.contains(expected), "{key}: {outcome}");
    }

    let mapping = json!({"properties": {"owner": {"type": "text", "fielddata": true}}});
    server.request(Method::PUT, "/logs-1/_mapping", mapping).await?;
    let mut store = valid;
    store["fields"] = json!({"team": "owner"});
    let site = Site::start(&json!([store]), &json!([])).await?;
    let outcome = format!("{:?}", count(&site.shop, "main", "error | count").await);
    ensure!(outcome.contains("has the type `text`"), "{outcome}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs network namespaces; run `make test-integration AREA=logs`"]
async fn integration_logs_another_node_queries_the_store_if_the_leader_cannot() -> Result<()> {
    isolated(async |network| {
        // A request for a loopback address never moves.
        network.run("ip address add 192.0.2.1/32 dev lo")?;
        let mock = Receiver::listen("192.0.2.1".parse()?, |_| seven_errors())?;
        let store = json!({"name": "main", "type": "loki", "url": mock.url, "bearer_token_file": "logs.token"});
        let group = json!({"name": "a", "type": "loki", "interval": "1s", "rules": [{"alert": "Errors", "expr": LOGQL}]});
        let yaml = format!("history: {{log_stores: [{store}]}}\nalerts: {{rule_groups: [{group}]}}");
        let cluster = Cluster::start(3, &Config::new().shards(1).extra(&yaml)).await?;
        let client = cluster.nodes[0].client();
        let follower = (leader_of_meta(&client).await? + 1) % 3;
        std::fs::write(cluster.nodes[follower].dir().join("logs.token"), "key")?;
        eventually("the rule fires", WAIT_TIMEOUT, async || {
            let rules = read(&client, "rules").await?;
            ensure!(rules["data"]["groups"][0]["rules"][0]["state"] == "firing", "{rules}");
            Ok(())
        })
        .await?;
        for client in cluster.clients() {
            assert_eq!(count(&client, "main", LOGQL).await?, "7");
        }
        Ok(())
    })
    .await
}
