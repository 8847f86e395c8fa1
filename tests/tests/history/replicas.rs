//! Each of three nodes ends up with every sample, even after missing or losing data.

use std::{
    collections::HashSet,
    fs,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use anyhow::{Context, Result, ensure};
use axum::{
    Router,
    body::Bytes,
    extract::{DefaultBodyLimit, State},
    http::StatusCode,
    routing::{get, post},
};
use bellwether_tests::{
    Cluster, Node,
    cluster::leader_of_meta,
    eventually,
    history::{now, same, seconds},
};
use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, distr::Alphanumeric, rngs::StdRng};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use wire::remote_write::{Version, decode};

use crate::support::{WAIT_TIMEOUT, api, body, config, until};

const ALL: &str = "sum(sum_over_time(m[1h]))";

/// Returns `scrape_configs` for six targets, whose series `visits` grows with each scrape.
async fn scrape_configs() -> Result<Value> {
    let (listener, visits) = (TcpListener::bind("127.0.0.1:0").await?, Arc::new(AtomicU32::new(0)));
    let address = listener.local_addr()?;
    let page = async move || format!("visits {}.25\n", visits.fetch_add(1, Ordering::Relaxed));
    tokio::spawn(async { axum::serve(listener, Router::new().route("/metrics", get(page))).await });
    let targets = Value::from_iter(
        (0..6).map(|n| json!({"targets": [address], "labels": {"n": n.to_string()}})),
    );
    Ok(json!([{"job_name": "app", "scrape_interval": "2s", "static_configs": targets}]))
}

/// Waits for another scrape of each target, and until all nodes have the same samples. Returns their end and number.
async fn agree_on_scrapes(cluster: &Cluster) -> Result<(i64, f64)> {
    let first = api(&cluster.nodes[0]);
    until(&first, &format!("count(timestamp(visits) * 1000 > {})", now()), 6.0).await?;
    let end = now();
    until(&first, &format!("count(timestamp(visits) * 1000 > {end})"), 6.0).await?;
    eventually("all nodes have the same scrapes", WAIT_TIMEOUT, async || {
        let expected = first.query("visits[1h]", end).await?;
        for node in &cluster.nodes[1..] {
            same(&api(node).query("visits[1h]", end).await?, &expected, 0.0)?;
        }
        anyhow::Ok((
            end,
            first.value(&format!("sum(count_over_time(visits[1h] @ {}))", seconds(end))).await?,
        ))
    })
    .await
}

async fn wait_for_log(node: &Node, words: &str) -> Result<()> {
    eventually(words, WAIT_TIMEOUT, async || {
        node.log(1 << 20).contains(words).then_some(()).context("it is not in the log")
    })
    .await
}

/// Stops a follower until the entries that it needs are purged from the Raft log, then restarts it. Returns its index
/// and the number of samples written, each with value 1.
async fn make_follower_fall_behind(cluster: &mut Cluster) -> Result<(usize, f64)> {
    let lagging = (leader_of_meta(&cluster.nodes[0].client()).await? + 1) % 3;
    let (writer, reader) = (api(&cluster.nodes[(lagging + 1) % 3]), api(&cluster.nodes[lagging]));
    writer.write(&body("m", &[("a", now() - 9_000, 1.0)])).await?;
    assert_eq!(reader.value(ALL).await?, 1.0, "an acknowledged write is visible on every node");

    cluster.nodes[lagging].kill()?;
    // An import goes further back than any other write, so the node must learn how much to copy.
    let old = body("imported", &[("a", now() - 20 * series::DAY, 1.0)]);
    eventually("the sample is imported", WAIT_TIMEOUT, async || {
        writer.post("/api/v1/history/import", &[], old.clone()).await?.success()
    })
    .await?;
    let mut random = StdRng::seed_from_u64(1);
    let ids: Vec<String> = (0..150)
        .map(|_| (0..3_000).map(|_| char::from(random.sample(Alphanumeric))).collect())
        .collect();
    let mut expected = 1.0;
    // The log is purged at most once per second, and only up to its position at the previous purge.
    for _ in 0..16 {
        writer
            .write(&body("m", &ids.iter().map(|id| (&**id, now(), 1.0)).collect::<Vec<_>>()))
            .await?;
        expected += ids.len() as f64;
        tokio::time::sleep(std::time::Duration::from_millis(400)).await;
    }
    let node = &mut cluster.nodes[lagging];
    node.launch().await?;
    wait_for_log(node, "copied the samples that this node had missed").await?;
    until(&reader, "count_over_time(imported[29d])", 1.0).await?;
    Ok((lagging, expected))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_copies_missed_damaged_and_deleted_samples_from_its_peers() -> Result<()> {
    // With this little memory, the log retains 1 MiB of samples.
    let history = json!({"memory": "16MiB", "scrape_configs": scrape_configs().await?});
    let mut cluster = Cluster::start(3, &config(&history)).await?;
    let (lagging, expected) = make_follower_fall_behind(&mut cluster).await?;
    // The keyframes of these scrapes came with the snapshot. Without them, the node would copy blocks again and again.
    let (end, scraped) = agree_on_scrapes(&cluster).await?;
    let node = &mut cluster.nodes[lagging];
    let reader = api(node);
    assert!(node.log(1 << 20).matches("copied the samples").count() <= 2);
    until(&reader, ALL, expected).await?;

    reader.post_form("admin/tsdb/compact", &[]).await?.success()?;
    node.kill()?;
    let directory = node.data_dir().join("history");
    for path in fs::read_dir(&directory)?
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|kind| kind == "part"))
    {
        let mut bytes = fs::read(&path)?;
        bytes[9] ^= 1;
        fs::write(&path, bytes)?;
    }
    node.launch().await?;
    let first = eventually("the query succeeds", WAIT_TIMEOUT, async || {
        reader.post_form("query", &[("query", ALL)]).await?.success()
    })
    .await?;
    ensure!(first.text.contains("damaged"), "{}", first.text);
    until(&reader, ALL, expected).await?;

    node.kill()?;
    fs::remove_dir_all(&directory)?;
    node.launch().await?;
    until(&reader, ALL, expected).await?;

    cluster.nodes.iter_mut().try_for_each(Node::kill)?;
    cluster.nodes.iter_mut().try_for_each(Node::start_process)?;
    for node in &cluster.nodes {
        until(&api(node), ALL, expected).await?;
        until(
            &api(node),
            &format!("sum(count_over_time(visits[1h] @ {})) >= bool {scraped}", seconds(end)),
            1.0,
        )
        .await?;
    }
    agree_on_scrapes(&cluster).await.map(drop)
}

/// A remote write receiver that counts distinct samples, and returns 503 until it is opened.
#[derive(Default)]
struct Receiver {
    is_open: bool,
    samples: HashSet<(String, i64)>,
}

async fn receive(State(receiver): State<Arc<Mutex<Receiver>>>, body: Bytes) -> StatusCode {
    let mut receiver = receiver.lock();
    let Some(decoded) = decode(Version::V1, &body).ok().filter(|_| receiver.is_open) else {
        return StatusCode::SERVICE_UNAVAILABLE;
    };
    receiver
        .samples
        .extend(decoded.batch.entries().map(|entry| (entry.labels.to_string(), entry.time)));
    StatusCode::NO_CONTENT
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_missed_samples_forwards_them_from_the_journal_of_a_peer() -> Result<()> {
    let (listener, receiver) =
        (TcpListener::bind("127.0.0.1:0").await?, Arc::new(Mutex::new(Receiver::default())));
    let history = json!({"memory": "16MiB", "scrape_configs": scrape_configs().await?,
        "remote_write": [{"url": format!("http://{}/", listener.local_addr()?)}]});
    let routes = Router::new()
        .route("/", post(receive))
        .layer(DefaultBodyLimit::disable())
        .with_state(Arc::clone(&receiver));
    tokio::spawn(async { axum::serve(listener, routes).await });
    let mut cluster = Cluster::start(3, &config(&history)).await?;
    let (lagging, expected) = make_follower_fall_behind(&mut cluster).await?;
    // Pause any other leader until the lagging node wins an election.
    let client = cluster.nodes[lagging].client();
    eventually("the restarted node is the leader", 2 * WAIT_TIMEOUT, async || {
        let leader = leader_of_meta(&client).await?;
        if leader != lagging {
            cluster.nodes[leader].signal(Signal::STOP)?;
            let next = eventually("another node is the leader", WAIT_TIMEOUT, async || {
                leader_of_meta(&client).await.ok().filter(|next| *next != leader).context("not yet")
            })
            .await;
            cluster.nodes[leader].signal(Signal::CONT)?;
            ensure!(next? == lagging, "the third node became the leader");
        }
        Ok(())
    })
    .await?;
    receiver.lock().is_open = true;
    let (end, scraped) = agree_on_scrapes(&cluster).await?;
    eventually("all samples are sent", WAIT_TIMEOUT, async || {
        let [written, visits] = ["m{", "visits{"].map(|metric| {
            let samples = &receiver.lock().samples;
            samples
                .iter()
                .filter(|(series, time)| series.starts_with(metric) && *time <= end)
                .count() as f64
        });
        ensure!(
            written == expected && visits >= scraped,
            "{written} of {expected}, {visits} of {scraped}"
        );
        Ok(())
    })
    .await
}
