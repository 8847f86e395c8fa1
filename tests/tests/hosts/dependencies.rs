//! Dependencies between real containers and hosts. The node shares the private namespaces of a Docker daemon, and an
//! agent runs in further ones, behind a virtual link.

use std::{fs, process::Command};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    binary, component, containers::Engine, control::skip, eventually, process::Process,
};
use tokio::net::UnixStream;

use crate::sources::WAIT_TIMEOUT;

const CONFIG: &str = r#"
node: { name: n1, data_dir: node }
listen: { http: "192.0.2.1:18000" }
cluster: { shards: 2 }
auth: {}
defaults: { interval: 1s, timeout: 900ms }
sources: [{ docker: { name: local, socket: "SOCKET" } }]
resources:
  - { type: HOST, name: n1, check: { host: {} } }
  - { type: HOST, name: db, check: { host: {} }, probe_agent: db }
  - { type: SERVICE, name: orders, check: { process: { name: nc } }, probe_agent: db }
"#;

/// Arguments: busybox, the node, the agent. Sockets are read once a minute, so the monitors start after the clients
/// have connected.
const HOSTS: &str = r#"
retry() { until "$@" >/dev/null 2>&1; do sleep 0.1; done; }
in_db() { nsenter --target="$db" --net --mount --pid="/proc/$db/ns/pid_for_children" --wd="$PWD" "$@"; }
ln -s "$0" ip && ln -s "$0" nc
unshare --net --pid --fork --mount-proc sh -c 'touch isolated && exec sleep 1000' &
db=$!
retry test -e isolated
./ip link add name near type veth
./ip link set veth0 netns "$db"
./ip address add 192.0.2.1/24 dev near
./ip link set near up
in_db ./ip link set veth0 name eth0
in_db ./ip address add 192.0.2.2/24 dev eth0
in_db ./ip link set eth0 up
in_db ./ip route add default via 192.0.2.1
in_db ./nc -ll -p 18001 -e sh -c 'touch accepted; exec sleep 1000' &
retry test -e accepted
"$1" run --insecure --config bellwether.yaml &
retry "$1" --server "unix:$PWD/node" agent list
"$1" --server "unix:$PWD/node" agent token create -o json | grep '"token"' | cut -d '"' -f 4 >token
in_db "$2" --server http://192.0.2.1:18000 --token-file token --name db --data-dir agent
"#;

/// Opens a connection to the cache, whose address is the argument, and then one to the other host.
const SHOP: &str = r#"
connect() { until busybox nc $1 $2 -e sh -c "touch /$2; exec sleep 1000"; do sleep 0.1; done; }
connect $0 18002 &
until test -e /18002; do sleep 0.1; done
connect 192.0.2.2 18001
"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a container engine; run `make test-integration AREA=hosts`"]
async fn integration_hosts_connections_of_a_container_lead_to_another_one_and_to_another_host()
-> Result<()> {
    if let Err(missing) = Engine::available().await {
        skip("dependencies", &missing.to_string());
        return Ok(());
    }
    let (dir, mut engine) = (tempfile::tempdir()?, Engine::start("docker").await?);
    engine.cli("run --detach --name cache busybox busybox nc -ll -p 18002 -e sleep 1000").await?;
    let cache = engine.cli("inspect --format {{.NetworkSettings.IPAddress}} cache").await?;
    engine.cli(&format!("run --detach --name shop busybox sh -c '{SHOP}' {cache}")).await?;
    let config = CONFIG.replace("SOCKET", &engine.socket().to_string_lossy());
    fs::write(dir.path().join("bellwether.yaml"), config)?;
    let busybox = component::find("containers").await?.join("bin/busybox");
    let daemon =
        UnixStream::connect(engine.socket()).await?.peer_cred()?.pid().context("no pid")?;
    let (node, mut script) = (binary::path()?, Command::new("nsenter"));
    script.args([format!("--target={daemon}"), format!("--wd={}", dir.path().display())]);
    script.args(["--net", "--mount", "--pid", "sh", "-ec", HOSTS]);
    script.args([&busybox, &node, &binary::agent_path()?]);
    // Its processes end with the engine's PID namespace.
    let mut script = Process::start("hosts", &mut script, &dir.path().join("log"))?;

    let expected = [
        format!(
            "container:local:shop (shop) container:local:cache (cache) {cache}:18002 1 suggested"
        ),
        "container:local:shop (shop) service:orders (nc) 192.0.2.2:18001 1 suggested".to_owned(),
    ];
    let server = format!("unix:{}/node", dir.path().display());
    eventually("both links are suggested", 2 * WAIT_TIMEOUT, async || {
        let arguments = ["--server", &server, "-o", "wide", "dependencies"];
        let table = String::from_utf8(Command::new(&node).args(arguments).output()?.stdout)?;
        let words = table.split_whitespace().collect::<Vec<_>>().join(" ");
        let log = fs::read_to_string(dir.path().join("log"))?;
        ensure!(expected.iter().all(|row| words.contains(row)), "{table}\n{log}");
        Ok(())
    })
    .await?;
    engine.kill()?;
    script.exited(WAIT_TIMEOUT).await.map(drop)
}
