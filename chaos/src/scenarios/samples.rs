//! Row 1 with samples: a real Prometheus remote-writes a third of its series to each of three nodes, while leaders are
//! killed. After each round, every node must have every sample that Prometheus has, from the start.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::{
    cluster::leader_of_meta,
    component, control, eventually,
    history::{Api, Prometheus, now, same},
    ports::free_port,
};
use rand::RngExt;
use serde_json::{Value, json};

use super::leader_kill::kill_and_restart;
use crate::{
    mechanism::Mechanism,
    scenario::{Fault, Scenario},
    testbed::Testbed,
    workload::Workload,
};

pub(super) const SAMPLES: Scenario = Scenario {
    row: 1,
    name: "samples",
    fault: "Prometheus writes to all nodes, and the leader of the samples or of most shards is killed",
    nodes: 3,
    workload: Workload::LIGHT,
    needs: &[Mechanism {
        name: "prometheus",
        probe: || component::find_blocking("prometheus").map(drop).map_err(|why| why.to_string()),
    }],
    begin: |_| Ok(Box::new(RemoteWrite(None))),
    ..Scenario::DEFAULTS
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(90);

/// The running Prometheus, and the time since which all its queues are sending.
struct RemoteWrite(Option<(Prometheus, i64)>);

impl Fault for RemoteWrite {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let nodes: Vec<Api> =
                testbed.nodes().iter().map(|node| Api::at(&node.address())).collect();
            let (prometheus, since) = match &mut self.0 {
                Some(running) => running,
                none => none.insert(start(&nodes).await?),
            };
            let moment = testbed.random().random_range(500..3_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let victim = if testbed.round() % 4 == 3 {
                testbed.nodes_by_leader_count().await?[0]
            } else {
                leader_of_meta(&testbed.node().client()).await?
            };
            if testbed.round() % 3 == 2 {
                nodes[victim].post_form("admin/tsdb/compact", &[]).await?;
            }
            kill_and_restart(testbed, victim).await?;
            let count = compare(&prometheus.api, &nodes, *since).await?;
            control::note(&format!(
                "round {}: {count} samples are equal on Prometheus and on each node",
                testbed.round()
            ));
            Ok(())
        }
        .boxed()
    }
}

/// Starts a Prometheus that scrapes itself. One of its three queues uses remote write 2.0.
async fn start(nodes: &[Api]) -> Result<(Prometheus, i64)> {
    let port = free_port()?;
    let queue = |(third, node): (usize, &Api)| {
        let message =
            if third == 0 { "io.prometheus.write.v2.Request" } else { "prometheus.WriteRequest" };
        json!({"url": format!("{}/api/v1/write", node.url), "protobuf_message": message, "send_native_histograms": true,
            "queue_config": {"batch_send_deadline": "100ms", "max_backoff": "500ms"},
            "write_relabel_configs": [{"source_labels": ["third"], "regex": third.to_string(), "action": "keep"}]})
    };
    let job = json!({"job_name": "self", "scrape_interval": "250ms", "scrape_native_histograms": true,
    "static_configs": [{"targets": [format!("127.0.0.1:{port}")]}],
    "metric_relabel_configs": [
        {"source_labels": ["__name__"], "regex": "go_memstats.*|process_.*|prometheus_remote_storage_sent_batch.*", "action": "keep"},
        {"source_labels": ["__name__"], "modulus": 3, "target_label": "third", "action": "hashmod"},
    ]});
    let config = json!({"scrape_configs": [job], "remote_write": nodes.iter().enumerate().map(queue).collect::<Value>()});
    let prometheus =
        Prometheus::start(&component::find("prometheus").await?, port, &config).await?;
    eventually("all queues send", WAIT_TIMEOUT, async || {
        ensure!(nodes[0].value("count(count by (third) ({job='self'}))").await? == 3.0);
        Ok(())
    })
    .await?;
    Ok((prometheus, now()))
}

/// Waits until every node has the same samples as Prometheus, and returns their number.
async fn compare(prometheus: &Api, nodes: &[Api], since: i64) -> Result<usize> {
    let until = now();
    let all = format!("{{third=~'.+'}}[{}ms]", until - since);
    let mut theirs = Value::Null;
    for node in nodes {
        let equal = async || {
            let theirs = prometheus.query(&all, until).await?;
            // Go's bucket bounds can differ in the last bit.
            same(&node.query(&all, until).await?, &theirs, 1e-15).map(|()| theirs)
        };
        theirs =
            eventually(&format!("{} has the samples of Prometheus", node.url), WAIT_TIMEOUT, equal)
                .await?;
    }
    let lengths = theirs.as_array().into_iter().flatten().flat_map(|series| {
        ["values", "histograms"].map(|key| series[key].as_array().map_or(0, Vec::len))
    });
    Some(lengths.sum()).filter(|count| *count > 0).context("Prometheus has no samples")
}
