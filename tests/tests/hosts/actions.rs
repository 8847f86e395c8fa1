//! The `docker` action against real, private Docker and Podman daemons.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node, actions,
    containers::Engine,
    history::write_past,
    operations::{
        action, expect, expect_after_approval, expect_failure_after_approval, until_recommended,
        with, word,
    },
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{UnixListener, UnixStream},
};

use crate::{containers::start, sources::Monitor};

const WEB: &str = "container:local:shop:web:1";
/// With the labels of Compose, the resource remains while the container is renamed and replaced.
const RUN_WEB: &str = "run --detach --name web --label team=shop --stop-timeout 0 \
                       --label com.docker.compose.project=shop --label com.docker.compose.service=web \
                       --label com.docker.compose.container-number=1 busybox \
                       sh -c 'echo started; exec sleep 1000'";

/// Starts a proxy that forwards reads. It forbids changes, or loses their responses.
fn proxy(engine: &Engine, name: &str, forbids: bool) -> Result<PathBuf> {
    let (daemon, path) = (engine.socket(), engine.socket().with_file_name(name));
    let listener = UnixListener::bind(&path)?;
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(forward(client, daemon.clone(), forbids));
        }
    });
    Ok(path)
}

async fn forward(mut client: UnixStream, daemon: PathBuf, forbids: bool) -> Result<()> {
    let mut request = Vec::with_capacity(8_192);
    client.read_buf(&mut request).await?;
    let is_read = request.starts_with(b"GET");
    if forbids && !is_read {
        return Ok(client
            .write_all(b"HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n")
            .await?);
    }
    let mut daemon = UnixStream::connect(daemon).await?;
    daemon.write_all(&request).await?;
    // Of the two requests of `create`, the second loses its response.
    if is_read || String::from_utf8_lossy(&request).contains("/containers/create") {
        copy_bidirectional(&mut client, &mut daemon).await?;
    } else {
        daemon.read_u8().await?;
    }
    Ok(())
}

fn docker(name: &str, operation: &str, socket: &Path) -> Value {
    let mut keys = json!({"operation": operation});
    if operation == "create" {
        keys["template"] = json!({"Image": "busybox", "Cmd": ["sleep", "1000"], "StopSignal": "SIGKILL",
            "Labels": {"team": "shop"}, "HostConfig": {"NetworkMode": "none"}});
    }
    action(name, ("docker", &json!({"socket": socket})), keys)
}

async fn monitor(engine: &Engine) -> Result<Monitor> {
    let (socket, lossy) = (engine.socket(), proxy(engine, "lossy", false)?);
    let bounds = json!({"cpu": {"min": 0.1, "max": 2}, "memory": {"min": "128MiB", "max": "1GiB"}});
    let mut all = vec![
        with(
            docker("resize", "resize", &socket),
            &json!({"mode": "approve", "recommendation": bounds}),
        ),
        with(
            docker("heal", "restart", &socket),
            &json!({"when": "critical", "verify": "1m", "resources": [WEB]}),
        ),
        with(docker("approved", "stop", &socket), &json!({"mode": "approve"})),
        with(docker("slow", "restart", &socket), &json!({"timeout": "10s"})),
        docker("forbidden", "stop", &proxy(engine, "read-only", true)?),
    ];
    for operation in ["create", "stop", "start", "restart", "delete"] {
        all.push(docker(operation, operation, &socket));
        all.push(docker(&format!("lossy-{operation}"), operation, &lossy));
    }
    let source = json!({"docker": {"name": "local", "socket": socket}, "interval": "1s", "timeout": "900ms"});
    let analysis = "history: {late: 3d}\nanalysis: {interval: 1s, cpu_percent: 100}";
    let config = Config::new()
        .shards(2)
        .extra(&format!("sources: [{source}]\nactions: {}\n{analysis}", json!(all)));
    Ok(Monitor { agent: None, node: Node::start(&config).await? })
}

async fn restart_a_failed_container(engine: &Engine, monitor: &Monitor) -> Result<()> {
    let client = &monitor.node.client();
    engine.cli(RUN_WEB).await?;
    monitor.expect(WEB, "HEALTHY", "").await?;
    engine.cli("kill web").await?;
    let run = actions::wait_for(client, "heal", "succeeded").await?;
    ensure!(run["trigger"] == "alert", "{run}");
    monitor.expect(WEB, "HEALTHY", "").await.map(drop)
}

async fn perform_each_operation(
    engine: &Engine,
    monitor: &Monitor,
    prefix: &str,
    text: &str,
) -> Result<()> {
    let (client, create) = (&monitor.node.client(), format!("{prefix}create"));
    let name = word(&expect(client, &create, "", "succeeded", text).await?, &format!("{create}-"));
    let id = format!("container:local:{name}");
    monitor.expect(&id, "HEALTHY", "actions.bellwether.dev/cluster").await?;
    for (operation, status) in
        [("stop", "exited"), ("start", "running"), ("restart", "running"), ("delete", "")]
    {
        expect(client, &format!("{prefix}{operation}"), &id, "succeeded", text).await?;
        let found = engine.cli(&format!("inspect --format {{{{.State.Status}}}} {name}")).await;
        let found = found.unwrap_or_default().replace("stopped", "exited");
        ensure!(found == status, "{found} after {operation}");
    }
    Ok(())
}

async fn restart_a_slow_container(engine: &Engine, monitor: &Monitor) -> Result<()> {
    let (client, id) = (&monitor.node.client(), "container:local:shop:slow:1");
    let run = RUN_WEB.replace("web", "slow").replace("--stop-timeout 0", "--stop-timeout 11");
    engine.cli(&run).await?;
    monitor.expect(id, "HEALTHY", "").await?;
    expect(client, "slow", id, "succeeded", "it took effect").await?;
    engine.cli("exec slow true").await.map(drop)
}

async fn preserve_a_container_with_rm(engine: &Engine, monitor: &Monitor) -> Result<()> {
    let (client, id) = (&monitor.node.client(), "container:local:shop:cache:1");
    engine.cli(&RUN_WEB.replace("web", "cache").replace("--detach", "--detach --rm")).await?;
    monitor.expect(id, "HEALTHY", "").await?;
    for operation in ["stop", "restart"] {
        expect(client, operation, id, "failed", &format!("a {operation} can delete it")).await?;
    }
    engine.cli("exec cache true").await.map(drop)
}

/// `limits` are options of `docker run`, and `expected` the resulting CPU, quota, memory, and memory with swap.
async fn resize(
    engine: &Engine,
    monitor: &Monitor,
    name: &str,
    limits: &str,
    expected: &str,
) -> Result<()> {
    let client = &monitor.node.client();
    let id = format!("container:local:shop:{name}:1");
    engine
        .cli(&RUN_WEB.replace("web", name).replace("--detach", &format!("--detach {limits}")))
        .await?;
    for (metric, value) in [("cpu_usage_percent", 10.0), ("memory_used_bytes", 1e7)] {
        let selector = format!("bellwether_resource_{metric},resource_id={id}");
        write_past(&monitor.node, &selector, 2, |_| value).await?;
    }
    until_recommended(client, &id, 2).await?;
    let run = expect(client, "resize", &id, "awaiting_approval", "from 1000m to 250m").await?;
    expect_after_approval(client, &run, "succeeded", "to 128Mi").await?;
    let format = "{{.HostConfig.NanoCpus}} {{.HostConfig.CpuQuota}} {{.HostConfig.Memory}} {{.HostConfig.MemorySwap}}";
    let found = engine.cli(&format!("inspect --format '{format}' {name}")).await?;
    ensure!(found == expected, "{found}");
    Ok(())
}

async fn reject_wrong_targets(engine: &Engine, monitor: &Monitor) -> Result<()> {
    let client = &monitor.node.client();
    expect(client, "delete", WEB, "failed", "was not created by an action").await?;
    expect(client, "forbidden", WEB, "failed", "permission denied").await?;
    let declared = json!({"name": "web", "type": "CONTAINER", "labels": {"team": "shop"}, "check": {"push": {"ttl": "1h"}}});
    client.put("container:other:web", &declared, "declared").await?.success()?;
    expect(client, "stop", "container:other:web", "failed", "was declared").await?;

    let run = expect(client, "approved", WEB, "awaiting_approval", "stop container web").await?;
    engine.cli("rename web old").await?;
    engine.cli(&RUN_WEB.replace("--detach", "--detach --label version=second")).await?;
    monitor.expect(WEB, "HEALTHY", r#""version":"second""#).await?;
    expect_failure_after_approval(client, &run, "was replaced").await?;
    engine.cli("exec web true").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a container engine; run `make test-integration AREA=hosts`"]
async fn integration_hosts_actions_restart_a_failed_container_once_and_change_no_other()
-> Result<()> {
    let Some(engine) = start("docker").await? else { return Ok(()) };
    let monitor = monitor(&engine).await?;
    tokio::try_join!(
        restart_a_failed_container(&engine, &monitor),
        restart_a_slow_container(&engine, &monitor),
        resize(
            &engine,
            &monitor,
            "large",
            "--cpus 1 --memory 1g --memory-swap 1g",
            "250000000 0 134217728 134217728"
        ),
        resize(&engine, &monitor, "quota", "--cpu-quota 100000", "0 25000 134217728 -1"),
        preserve_a_container_with_rm(&engine, &monitor),
        perform_each_operation(&engine, &monitor, "", "completed"),
        perform_each_operation(&engine, &monitor, "lossy-", "it took effect"),
    )?;
    reject_wrong_targets(&engine, &monitor).await?;
    let starts = engine.cli("logs old").await?;
    ensure!(starts == "started\nstarted", "{starts}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a container engine; run `make test-integration AREA=hosts`"]
async fn integration_hosts_actions_change_the_containers_of_podman() -> Result<()> {
    let Some(engine) = start("podman").await? else { return Ok(()) };
    let monitor = monitor(&engine).await?;
    preserve_a_container_with_rm(&engine, &monitor).await?;
    perform_each_operation(&engine, &monitor, "", "completed").await
}
