//! The whole flow of a platform: from a `created` message, through a real container, to the index and the API.

use std::{
    os::fd::OwnedFd,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Node, containers::Engine, control::skip, eventually, opensearch::OpenSearch,
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, task::spawn_blocking};

use super::{Service, TIMEOUT, expect, id, uuid};

/// Connects each client to the container's web server, because the engine has a network namespace of its own.
async fn forward(listener: &TcpListener, engine: &Engine) -> Result<()> {
    loop {
        let stream = listener.accept().await?.0.into_std()?;
        stream.set_nonblocking(false)?;
        let socket = OwnedFd::from(stream);
        let mut command = Command::new(engine.socket().with_file_name("cli"));
        command.args(["exec", "--interactive", "web", "httpd", "-i", "-h", "/"]);
        command.stdin(socket.try_clone()?).stdout(socket).stderr(Stdio::null());
        spawn_blocking(move || command.status());
    }
}

async fn follow(service: &Service, engine: &Engine, search: &OpenSearch) -> Result<()> {
    // The check reports availability. The `docker` source adds usage, which the container's label links to it.
    let docker = json!({"docker": {"name": "local", "socket": engine.socket()}});
    let sink = format!("elasticsearch: {}", json!({"url": search.url(), "metrics_interval": "1s"}));
    let config = service.config(&[docker]).timing("2s", "2s").sink(&sink);
    let node = Node::start(&config).await?;
    let (client, label) = (node.client(), format!("--label infrastructure_id={}", uuid(1)));
    let serve = "sh -c 'busybox mkdir /t; echo ok >/t/0; sleep 1000'";
    engine.cli(&format!("run --detach --name web {label} busybox {serve}")).await?;
    service.send(&[(1, "created")]).await?;
    expect(&client, &[(1, "HEALTHY")]).await?;

    eventually("the index and the API have its metrics", TIMEOUT, async || {
        let mut all = search.documents("infra-metrics-*").await?;
        all.retain(|document| document["infrastructure_id"] == uuid(1));
        let is_check =
            |one: &Value| one["container_id"] == id(1) && one["health"]["status"] == "healthy";
        let is_usage = |one: &Value| one["memory"]["used_bytes"].as_u64() > Some(0);
        ensure!(all.iter().any(is_check) && all.iter().any(is_usage), "{}", json!(all));
        for (id, metric) in [(&*id(1), "duration_ms"), ("container:local:web", "memory_used_bytes")]
        {
            let row = client.resource(id).await?;
            row["metrics"]["extra"][metric].as_f64().with_context(|| row.to_string())?;
        }
        Ok(())
    })
    .await?;

    engine.cli("rm --force web").await?;
    expect(&client, &[(1, "CRITICAL")]).await?;
    service.send(&[(1, "deleted")]).await?;
    expect(&client, &[]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kafka and a container engine; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_container_is_monitored_from_created_to_deleted() -> Result<()> {
    if let Err(missing) = Engine::available().await {
        skip("container", &missing.to_string());
        return Ok(());
    }
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let service = Service::start("container", listener.local_addr()?.port());
    let (Some(search), Some(service)) = (OpenSearch::start().await?, service.await?) else {
        return Ok(());
    };
    let engine = Engine::start("docker").await?;
    tokio::select! {
        failed = forward(&listener, &engine) => failed,
        followed = Box::pin(follow(&service, &engine, &search)) => followed,
    }
}
