//! A thousand idle watches and a thousand idle observation streams use little memory, do not block other requests, and
//! do not leak.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use api_types::v1::{self, resource_service_client::ResourceServiceClient};
use bellwether_tests::{Config, Node, control::note, eventually, ports::free_port, process};
use futures_util::{StreamExt, stream};
use tokio::task::JoinSet;
use tonic::transport::Channel;

type Resources = ResourceServiceClient<Channel>;

const CONNECTIONS: usize = 10;
/// Streams of each kind per connection.
const STREAMS: usize = 100;
/// Maximum node memory per stream.
const MAX_BYTES_PER_STREAM: u64 = 48 << 10;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

async fn connect(port: u16) -> Result<Resources> {
    Ok(ResourceServiceClient::connect(format!("http://127.0.0.1:{port}")).await?)
}

/// Opens streams on one connection. They close on drop.
async fn open(mut resources: Resources, streams: &mut JoinSet<()>) -> Result<()> {
    for n in 0..STREAMS {
        let watch = resources.watch_resources(v1::WatchResourcesRequest::default()).await?;
        streams.spawn(watch.into_inner().for_each(async |_| ()));
        let mut pushing = resources.clone();
        let first = v1::PushObservationsRequest {
            resource_id: format!("svc:{n}"),
            outcome: v1::push_observations_request::Outcome::Ok.into(),
            ..Default::default()
        };
        let observations = stream::iter([first]).chain(stream::pending());
        streams.spawn(async move {
            // The stream never ends, so there is never a response.
            let _ = pushing.push_observations(observations).await;
        });
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_streams_use_little_memory_and_do_not_leak() -> Result<()> {
    let _serial = crate::serial_lock().await;
    let port = free_port()?;
    let mut node = Node::prepare(&Config::new().grpc(port))?;
    node.launch().await?;
    let pid = node.pid().context("the node is not running")?;
    let resident = || anyhow::Ok(process::resource_usage(pid)?.resident_bytes);
    let open_watches = async || {
        let text = node.client().get("/metrics").await?.success()?.text;
        let line = text.lines().find_map(|line| line.strip_prefix("bellwether_watches "));
        line.and_then(|count| count.parse::<usize>().ok())
            .context("the metric bellwether_watches is missing")
    };
    let before = resident()?;
    let mut streams = JoinSet::new();
    for _ in 0..CONNECTIONS {
        open(connect(port).await?, &mut streams).await?;
    }
    eventually("all watches are open", WAIT_TIMEOUT, async || {
        let open = open_watches().await?;
        ensure!(open == CONNECTIONS * STREAMS, "{open} are open");
        Ok(())
    })
    .await?;
    let cost = resident()?.saturating_sub(before) / (2 * CONNECTIONS * STREAMS) as u64;
    note(&format!("idle streams: {cost} bytes each"));
    ensure!(cost < MAX_BYTES_PER_STREAM, "each stream uses {cost} bytes");

    let get = v1::GetResourceRequest { resource_id: "svc:none".to_owned(), ..Default::default() };
    let none = tokio::time::timeout(WAIT_TIMEOUT, connect(port).await?.get_resource(get)).await?;
    ensure!(none.is_err_and(|status| status.code() == tonic::Code::NotFound), "expected NotFound");

    streams.shutdown().await;
    eventually("no watch is left", WAIT_TIMEOUT, async || {
        let open = open_watches().await?;
        ensure!(open == 0, "{open} are open");
        Ok(())
    })
    .await
}
