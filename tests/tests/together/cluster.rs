//! Operating a three-node cluster: bootstrap, join, drain and removal, and the rejection of foreign nodes.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use api::v1::{self, resource_service_client::ResourceServiceClient};
use bellwether_tests::{
    Cluster, Config, Node,
    cluster::{self, status},
    eventually,
};
use futures_util::{StreamExt, stream};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::time::timeout;

const SOON: Duration = Duration::from_secs(60);

fn config() -> Config {
    Config::new().timing("1s", "500ms")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

async fn declare(node: &Node, count: usize) -> Result<()> {
    for n in 0..count {
        let id = format!("push:{n}");
        let body = json!({"type": "SERVICE", "name": id, "check": {"push": {"ttl": "1h"}}});
        node.client().put_until_acknowledged(&id, &body, &id, SOON).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_founder_founds_unasked_and_no_second_time_if_it_has_lost_its_disk() -> Result<()> {
    let mut cluster = Cluster::prepare(3, &config().founder("n2"))?;
    let waits = async |node: &Node, why: &str| {
        eventually("the founder logs why it is not bootstrapping", SOON, async || {
            let log = node.log(usize::MAX);
            ensure!(
                log.contains("is cluster.founder, but cannot create the cluster yet") && log.contains(why),
                "{log}"
            );
            Ok(())
        })
        .await
    };
    for node in &mut cluster.nodes[..2] {
        node.start_process()?;
    }
    waits(&cluster.nodes[1], "1 of 3 peers are unreachable").await?;
    cluster.nodes[2].start_process()?;
    cluster.formed().await?;
    let id = status(&cluster.nodes[0].client()).await?["id"].clone();
    cluster.nodes[1].kill()?;
    std::fs::remove_dir_all(cluster.nodes[1].data_dir())?;
    cluster.nodes[1].start_process()?;
    waits(&cluster.nodes[1], "is already a member of cluster").await?;
    ensure!(status(&cluster.nodes[0].client()).await?["id"] == id, "a second cluster was bootstrapped");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn semantics_21_the_host_of_each_node_is_watched_whoever_leads() -> Result<()> {
    let mut cluster = Cluster::start(3, &config()).await?;
    let client = cluster.nodes[0].client();
    // Declare several per node, so that no node leads all the resources about its own host.
    let ids: Vec<(String, String)> =
        (0..12).map(|n| (format!("host:{n}"), cluster::name(n % 3))).collect();
    for (id, node) in &ids {
        let body = json!({"type": "HOST", "name": id, "check": {"host": {"node": node}}});
        client.put_until_acknowledged(id, &body, id, SOON).await?;
    }
    let all = async |wanted: &dyn Fn(&str) -> &'static str| {
        eventually("all hosts have the expected health", SOON, async || {
            for (id, node) in &ids {
                let row = client.resource(id).await?;
                ensure!(row["health_status"] == wanted(node), "{row}");
            }
            Ok(())
        })
        .await
    };
    all(&|_| "HEALTHY").await?;
    let measured = client.resource(&ids[0].0).await?["metrics"].to_string();
    ensure!(measured.contains("cpu_count"), "{measured}");
    cluster.nodes[2].kill()?;
    all(&|node| if node == "n3" { "UNKNOWN" } else { "HEALTHY" }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_is_founded_once_and_answers_at_every_node() -> Result<()> {
    let mut cluster = Cluster::prepare(3, &config())?;
    cluster.nodes[0].start_process()?;
    let first = cluster.nodes[0].client();
    let waits = eventually("the waiting node reports that it is not ready", SOON, async || {
        let answer = first.get("/readyz").await?;
        ensure!(answer.status == StatusCode::SERVICE_UNAVAILABLE, "{}", answer.text);
        Ok(answer)
    })
    .await?;
    let detail = waits.json()["detail"].as_str().unwrap_or_default().to_owned();
    ensure!(detail.contains("is waiting to join") && detail.contains("cluster init"), "{detail}");
    ensure!(first.get("/livez").await?.status.is_success(), "a waiting node must be live");

    let early = cluster.nodes[0].cli(&["cluster", "init"])?;
    let said = text(&early.stderr);
    ensure!(
        early.status.code() == Some(1) && said.contains("2 of 3 peers are unreachable"),
        "{said}"
    );
    for node in &mut cluster.nodes[1..] {
        node.start_process()?;
    }
    cluster.found().await?;
    cluster.formed().await?;

    for node in &cluster.nodes {
        let again = node.cli(&["cluster", "init"])?;
        let said = text(&again.stderr);
        ensure!(again.status.code() == Some(1) && said.contains("which is already bootstrapped"), "{said}");
        let shown = node.cli(&["cluster", "status"])?;
        ensure!(shown.status.success(), "{}", text(&shown.stderr));
        let table = text(&shown.stdout);
        // Nodes are listed by id, which is the order in which they joined.
        let meta = table.lines().find(|line| line.starts_with("meta ")).context("no meta")?;
        ensure!(["n1", "n2", "n3"].iter().all(|name| meta.contains(name)), "{table}");
    }
    declare(&cluster.nodes[1], 40).await?;
    for client in cluster.clients() {
        ensure!(client.list("limit=500").await?.len() == 40, "a node returns a different list");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_the_same_name_or_with_anothers_certificate_does_not_get_in() -> Result<()> {
    let mut cluster = Cluster::start(3, &config()).await?;
    cluster.add()?;
    let twin = cluster.membership(3, "n2");
    let mut node = cluster.nodes.pop().context("a node was just added")?;
    node.configure(&config().member(twin))?;
    node.start_process()?;
    let client = node.client();
    eventually("the node with a duplicate name reports why it cannot join", SOON, async || {
        let said = client.get("/readyz").await?.text;
        ensure!(
            said.contains("node 2 is named n2 already")
                || said.contains("node 3 is named n2 already"),
            "{said}"
        );
        ensure!(said.contains("bellwether cluster replace n2"), "{said}");
        Ok(())
    })
    .await?;
    node.kill()?;

    let mut impostor = cluster.membership(3, "n4");
    impostor.name = "n9".to_owned();
    for (from, to) in [("n4.pem", "n9.pem"), ("n4.key", "n9.key")] {
        std::fs::copy(impostor.certificates.join(from), impostor.certificates.join(to))?;
    }
    node.configure(&config().member(impostor))?;
    node.start_process()?;
    eventually("the impostor logs the certificate mismatch", SOON, async || {
        ensure!(node.log_tail().contains("the certificate of tls.cert_file is for n4"), "not yet");
        Ok(())
    })
    .await?;
    let shown = status(&cluster.nodes[0].client()).await?;
    ensure!(shown["nodes"].as_array().map(Vec::len) == Some(3), "{shown}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_of_another_authority_is_refused_and_counted() -> Result<()> {
    let mut ours = Cluster::prepare(1, &config())?;
    let theirs = Cluster::prepare(1, &config())?;
    let mut stranger = theirs.membership(0, "n1");
    stranger.peer.set_port(bellwether_tests::ports::free_port()?);
    stranger.peers = ours.membership(0, "n1").peers;
    let mut alone = ours.membership(0, "n1");
    alone.peers.clear();
    ours.nodes[0].configure(&config().member(alone))?;
    ours.nodes[0].launch().await?;
    let mut node = Node::prepare(&config().member(stranger))?;
    node.start_process()?;
    let (client, first) = (node.client(), ours.nodes[0].client());
    eventually("both sides report the rejection", SOON, async || {
        let said = client.get("/readyz").await?.text;
        ensure!(said.contains("same cluster?"), "{said}");
        let shown = first.get("/metrics").await?.success()?.text;
        let counted = "bellwether_peer_connections_refused_total{reason=\"foreign_authority\"}";
        let count = shown.lines().find_map(|line| line.strip_prefix(counted));
        ensure!(count.is_some_and(|count| count != " 0"), "{counted} is {count:?}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drained_node_holds_nothing_and_one_that_was_removed_stays_out() -> Result<()> {
    let mut cluster = Cluster::start(3, &config()).await?;
    declare(&cluster.nodes[0], 20).await?;
    let blocked = cluster.nodes[0].cli(&["cluster", "drain", "n3"])?;
    let said = text(&blocked.stderr);
    ensure!(blocked.status.code() == Some(1) && said.contains("leads nothing"), "{said}");

    cluster.add()?.launch().await?;
    let drained = cluster.nodes[1].cli(&["cluster", "drain", "n3"])?;
    let said = text(&drained.stderr);
    ensure!(drained.status.success() && said.contains("is drained"), "{said}");
    let removed = cluster.nodes[0].cli(&["cluster", "remove", "n3"])?;
    ensure!(removed.status.success(), "{}", text(&removed.stderr));
    let shown = status(&cluster.nodes[0].client()).await?;
    let names: Vec<&str> = shown["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|n| n["name"].as_str())
        .collect();
    ensure!(names == ["n1", "n2", "n4"], "{names:?}");
    let mut gone = cluster.nodes.remove(2);
    eventually("the removed node logs its removal", SOON, async || {
        ensure!(gone.log_tail().contains("was removed from the cluster"), "not yet");
        Ok(())
    })
    .await?;
    gone.kill()?;
    cluster.formed().await?;
    stays_out_until_it_is_let_in(&mut gone).await?;

    cluster.nodes[2].kill()?;
    let remove = || cluster.nodes[0].cli(&["cluster", "remove", "n2"]);
    if cluster.leading_most().await? == 1 {
        let said = text(&remove()?.stderr);
        ensure!(said.contains("drain it first: bellwether cluster drain n2"), "{said}");
    }
    cluster.nodes[0].cli(&["cluster", "drain", "n2"])?;
    let last = remove()?;
    let said = text(&last.stderr);
    ensure!(last.status.code() == Some(1) && said.contains("would have no majority"), "{said}");
    let client = cluster.nodes[0].client();
    ensure!(client.list("limit=500").await?.len() == 20, "a resource is missing");

    let allowed = cluster.nodes[0].cli(&["cluster", "allow", "n3"])?;
    ensure!(allowed.status.success(), "{}", text(&allowed.stderr));
    eventually("n3 has joined as a new node", SOON, async || {
        let shown = status(&client).await?;
        let nodes = shown["nodes"].as_array().context("no nodes")?;
        ensure!(nodes.iter().any(|n| n["name"] == "n3" && n["node_id"] == 5), "{shown}");
        Ok(())
    })
    .await
}

/// Checks that a removed node with its certificate and an empty data directory cannot rejoin, and reports the command
/// that allows it.
async fn stays_out_until_it_is_let_in(gone: &mut Node) -> Result<()> {
    std::fs::remove_dir_all(gone.data_dir())?;
    gone.start_process()?;
    let client = gone.client();
    eventually("the node reports that it was removed", SOON, async || {
        let said = client.get("/readyz").await?.text;
        ensure!(said.contains("bellwether cluster allow n3"), "{said}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn renewed_certificates_are_shown_without_an_election() -> Result<()> {
    let cluster = Cluster::start(3, &config()).await?;
    let client = cluster.nodes[0].client();
    let terms = async || {
        let shown = status(&client).await?;
        let shards = shown["shards"].as_array().context("no shards")?;
        let groups = shards.iter().chain([&shown["meta"]]);
        Ok::<Vec<Value>, anyhow::Error>(groups.map(|group| group["term"].clone()).collect())
    };
    let before = terms().await?;
    for (n, node) in cluster.nodes.iter().enumerate() {
        let name = cluster::name(n);
        let mut certs = node.command();
        certs.args(["certs", "--renew", "--out"]).arg(cluster.membership(n, &name).certificates);
        let renewed = certs.arg(&name).output()?;
        ensure!(renewed.status.success(), "{}", text(&renewed.stderr));
    }
    eventually("every connection was reopened", SOON, async || {
        declare(&cluster.nodes[2], 1).await?;
        for node in &cluster.nodes {
            let log = node.log(1_000);
            ensure!(log.contains("this node's certificate was renewed"), "{log}");
            ensure!(log.matches("\"connected\"").count() >= 4, "{log}");
        }
        Ok(())
    })
    .await?;
    ensure!(terms().await? == before, "a group held a new election");
    Ok(())
}

/// Pushes one observation on a stream that the client never closes.
async fn push_and_wait(grpc: String, id: &str) -> Result<v1::PushObservationsResponse> {
    let observation = v1::PushObservationsRequest {
        resource_id: id.to_owned(),
        outcome: v1::push_observations_request::Outcome::Ok.into(),
        ..Default::default()
    };
    let observations = stream::iter([observation]).chain(stream::pending());
    let mut resources = ResourceServiceClient::connect(grpc).await?;
    Ok(resources.push_observations(observations).await?.into_inner())
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_a_node_says_that_it_is_unready_and_how_old_its_answers_are()
-> Result<()> {
    let mut cluster = Cluster::start(3, &config()).await?;
    declare(&cluster.nodes[0], 5).await?;
    cluster.nodes[1].kill()?;
    cluster.nodes[2].kill()?;
    let client = cluster.nodes[0].client();
    eventually("the node becomes unready", SOON, async || {
        let answer = client.get("/readyz").await?;
        ensure!(answer.status == StatusCode::SERVICE_UNAVAILABLE, "{}", answer.text);
        Ok(())
    })
    .await?;
    let stale =
        client.get("/api/v1/infrastructure/resources?consistency=stale").await?.success()?;
    let told = stale.header("bellwether-consistency").context("no consistency header")?;
    let age = told.strip_prefix("stale; age=").and_then(|age| age.strip_suffix("ms"));
    let age: u64 = age.with_context(|| told.to_owned())?.parse()?;
    ensure!(age >= 500, "{told}");
    ensure!(stale.json().as_array().map(Vec::len) == Some(5), "{}", stale.text);
    let synced = client.watch(None, "").await?.find(SOON, |told| told.kind == "synced").await?;
    ensure!(synced.data["age_ms"].as_u64() >= Some(500), "the watch does not report its staleness: {}", synced.data);
    let fresh = client.get("/api/v1/infrastructure/resources").await?;
    ensure!(fresh.status == StatusCode::SERVICE_UNAVAILABLE, "{}", fresh.text);
    let body = json!({"type": "SERVICE", "name": "x", "check": {"push": {"ttl": "1h"}}});
    let write = client.put("push:late", &body, "late").await?;
    ensure!(write.status == StatusCode::SERVICE_UNAVAILABLE, "{}", write.text);
    let told = timeout(SOON, push_and_wait(cluster.grpc(0), "push:0")).await??;
    ensure!((told.accepted, told.refused) == (0, 1), "the open stream did not report the rejection: {told:?}");

    cluster.nodes[1].start_process()?;
    eventually("two of three nodes form a quorum", SOON, async || {
        ensure!(client.is_ready().await, "unready");
        ensure!(client.list("limit=500").await?.len() >= 5, "too few resources");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_cluster_is_asked_wrongly_changes_nothing() -> Result<()> {
    let cluster = Cluster::start(3, &config()).await?;
    let client = cluster.nodes[2].client();
    let post = async |path: &str| client.send(Method::POST, path, &[], None).await;
    for (path, status) in [
        ("/api/v1/cluster/nodes/n7/drain", StatusCode::NOT_FOUND),
        ("/api/v1/cluster/nodes/n7/resume", StatusCode::NOT_FOUND),
        ("/api/v1/cluster/nodes/n2/allow", StatusCode::NOT_FOUND),
        ("/api/v1/cluster/init?alone=perhaps", StatusCode::BAD_REQUEST),
        ("/api/v1/cluster/init", StatusCode::CONFLICT),
    ] {
        let answer = post(path).await?;
        ensure!(answer.status == status, "{path}: {}", answer.text);
        ensure!(answer.json()["detail"].is_string(), "{path}: {}", answer.text);
    }
    let shown = status(&client).await?;
    ensure!(shown["nodes"].as_array().map(Vec::len) == Some(3), "{shown}");
    ensure!(shown["moves"] == Value::Array(Vec::new()), "{shown}");
    Ok(())
}
