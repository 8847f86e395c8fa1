//! The `docker` source against real, private Docker and Podman daemons.

use anyhow::{Result, ensure};
use bellwether_tests::{
    containers::Engine,
    control::skip,
    eventually,
    targets::{Protocol, Targets},
};
use serde_json::json;

use crate::sources::{Monitor, WAIT_TIMEOUT};

const WEB: &str = "container:local:shop:web:1";
const DB: &str = "container:local:shop:db:1";
const SECRET: &str = "correct-horse-battery";

pub(crate) async fn start(name: &str) -> Result<Option<Engine>> {
    if let Err(missing) = Engine::available().await {
        skip(name, &missing.to_string());
        return Ok(None);
    }
    Engine::start(name).await.map(Some)
}

/// Starts a service with the labels that Compose would set.
async fn deploy(engine: &Engine, service: &str, options: &str) -> Result<String> {
    let label = "--label com.docker.compose";
    let labels =
        format!("{label}.project=shop {label}.service={service} {label}.container-number=1");
    let options = format!("--name shop-{service}-1 {labels} --env PASSWORD={SECRET} {options}");
    engine.cli(&format!("run --detach {options} busybox sleep 1000")).await
}

/// The behaviour that both engines share.
async fn follow_a_deployment(engine: &Engine, monitor: &Monitor, is_podman: bool) -> Result<()> {
    // In the host's network, the check goes to the monitor's loopback, where this target listens.
    let target = Targets::start(Protocol::Tcp, 1).await?;
    // Podman may omit the `stop` event, and then only the restart policy shows that an exit was intended.
    let web = format!(
        "--restart always --network host --label com.docker.compose.depends_on=db:service_healthy:false \
         --label bellwether.dev/check=tcp:{} --label bellwether.dev/interval=1s",
        target.address(0).port()
    );
    let health = "--health-cmd 'test ! -f /full || { echo disk is full; false; }' \
                  --health-interval 1s --health-retries 1";
    deploy(engine, "db", &format!("--memory 32m --memory-swap 32m --cpus 0.5 {health}")).await?;
    deploy(engine, "web", &web).await?;
    engine.cli("run --detach --name worker busybox sleep 1000").await?;
    engine.cli("run --detach --name loop --restart on-failure:4 busybox sh -c 'exit 3'").await?;

    let db = monitor.expect(DB, "HEALTHY", r#""cpu_cores":0.5"#).await?;
    let usage = &db["metrics"];
    ensure!(
        db["resource_type"] == "CONTAINER" && usage["memory_usage_percent"].is_number(),
        "{db}"
    );
    let first = monitor.expect(WEB, "HEALTHY", DB).await?;
    monitor.expect("container:local:worker", "HEALTHY", "").await?;
    engine.cli("kill worker").await?;
    monitor.expect("container-check:local:shop:web:1", "HEALTHY", "").await?;
    monitor.expect_series(r#"container_memory_working_set_bytes{name="shop-db-1"} > 0"#).await?;

    engine.cli("stop --time 0 shop-web-1").await?;
    monitor.expect("container:local:worker", "CRITICAL", "exited with code 137").await?;
    monitor.expect("container:local:loop", "CRITICAL", "exited with code 3").await?;
    monitor.expect(WEB, "MAINTENANCE", "stopped").await?;
    engine.cli("rename shop-web-1 old").await?;
    deploy(engine, "web", &web).await?;
    engine.cli("rm old").await?;
    let second = monitor.expect(WEB, "HEALTHY", "").await?;
    ensure!(
        first["incarnation"].is_string() && first["incarnation"] == second["incarnation"],
        "{second}"
    );

    engine.cli("exec shop-db-1 touch /full").await?;
    if is_podman {
        // Podman leaves the schedule of health checks to systemd.
        ensure!(engine.cli("healthcheck run shop-db-1").await.is_err(), "the check has passed");
    }
    monitor.expect(DB, "CRITICAL", "the health check failed: disk is full").await?;
    let client = monitor.node.client();
    let stored = json!([client.list("").await?, client.events(WEB, 0).await?]).to_string();
    ensure!(!stored.contains(SECRET), "{stored}");
    roll_out(engine, monitor).await
}

/// Another image is a rollout, which the earlier replacement of `web` was not.
async fn roll_out(engine: &Engine, monitor: &Monitor) -> Result<()> {
    engine.cli("tag busybox localhost/cart:2").await?;
    engine.cli("run --detach --name cart --stop-timeout 0 busybox sleep 1000").await?;
    monitor.expect("container:local:cart", "HEALTHY", "").await?;
    engine.cli("rm --force cart").await?;
    engine.cli("run --detach --name cart localhost/cart:2 sleep 1000").await?;
    eventually("one rollout is recorded", WAIT_TIMEOUT, async || {
        let list = monitor.node.client().get("/api/v1/changes").await?.json();
        let title = list["items"][0]["title"].as_str().unwrap_or_default();
        ensure!(title.ends_with(" to localhost/cart:2") && list["items"][1].is_null(), "{list}");
        Ok(())
    })
    .await
}

async fn lose_the_daemon(engine: &mut Engine, monitor: &Monitor) -> Result<()> {
    engine.kill()?;
    monitor.expect(WEB, "UNKNOWN", "cannot list containers at").await?;
    monitor.expect("source:local", "CRITICAL", "cannot list containers at").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a container engine; run `make test-integration AREA=hosts`"]
async fn integration_hosts_an_agent_follows_the_containers_of_docker() -> Result<()> {
    let Some(mut engine) = start("docker").await? else { return Ok(()) };
    let socket = engine.socket();
    let monitor =
        Monitor::on_agent("docker", json!({"socket": socket}), ("sockets", &socket)).await?;
    follow_a_deployment(&engine, &monitor, false).await?;
    monitor.expect(WEB, "HEALTHY", "host:web1").await?;
    monitor
        .expect_series(r#"container_cpu_cfs_periods_total{name="shop-db-1",instance="web1"} > 0"#)
        .await?;
    monitor.expect_series(r#"container_network_receive_bytes_total{name="shop-db-1"}"#).await?;

    engine
        .cli("exec shop-db-1 sh -c 'rm /full; dd if=/dev/zero of=/dev/null bs=128M count=1; true'")
        .await?;
    monitor.expect(DB, "WARNING", "out of memory").await?;
    lose_the_daemon(&mut engine, &monitor).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a container engine; run `make test-integration AREA=hosts`"]
async fn integration_hosts_a_node_follows_the_containers_of_podman() -> Result<()> {
    let Some(mut engine) = start("podman").await? else { return Ok(()) };
    let monitor = Monitor::on_node("docker", json!({"socket": engine.socket()})).await?;
    follow_a_deployment(&engine, &monitor, true).await?;
    engine.cli("rm worker").await?;
    let client = monitor.node.client();
    eventually("the resource is deleted", WAIT_TIMEOUT, async || {
        let all = json!(client.list("").await?).to_string();
        ensure!(all.contains(WEB) && !all.contains("container:local:worker"), "{all}");
        Ok(())
    })
    .await?;
    lose_the_daemon(&mut engine, &monitor).await
}
