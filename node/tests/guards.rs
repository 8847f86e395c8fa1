//! Tests of the binary with too few file descriptors, a full disk, a port in use or a hanging file.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use rustix::{
    fs::{CWD, Mode, OFlags, mkfifoat, open},
    process::{Pid, Resource, Rlimit, Signal, kill_process, prlimit},
};

const RESOURCES: &str = "/api/v1/infrastructure/resources";

/// A node process that is killed on drop.
struct Node {
    process: Child,
    address: SocketAddr,
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The gRPC port is ephemeral, because the quick start test, which runs in parallel, needs the default one.
fn write_config(directory: &Path, port: u16, node: &str, resources: &str) -> String {
    let file = directory.join("b.yaml");
    let text = format!(
        "cluster: {{name: home, shards: 2}}\nnode: {{name: n1, data_dir: ./data, {node}}}\n\
         listen: {{http: \"127.0.0.1:{port}\", grpc: \"127.0.0.1:0\"}}\nresources: [{resources}]\n"
    );
    std::fs::write(&file, text).unwrap();
    file.to_str().unwrap().to_owned()
}

fn free_port() -> u16 {
    TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port()
}

impl Node {
    fn begin(directory: &Path, port: u16) -> Self {
        let log = std::fs::File::create(directory.join("log")).unwrap();
        let process = Command::new(env!("CARGO_BIN_EXE_bellwether"))
            .args(["run", "--config"])
            .arg(directory.join("b.yaml"))
            .stderr(log)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        Self { process, address: SocketAddr::from(([127, 0, 0, 1], port)) }
    }

    fn start(directory: &Path, node: &str, resources: &str) -> Self {
        let port = free_port();
        write_config(directory, port, node, resources);
        let node = Self::begin(directory, port);
        let until = Instant::now() + Duration::from_secs(30);
        while node.call("GET", "/readyz", "").is_none_or(|response| response.0 != 200) {
            let log = std::fs::read_to_string(directory.join("log")).unwrap();
            assert!(Instant::now() < until, "not ready: {log}");
            std::thread::sleep(Duration::from_millis(50));
        }
        node
    }

    /// Waits for the process to exit.
    fn end(&mut self) -> ExitStatus {
        eventually(|| self.process.try_wait().unwrap())
    }

    /// Sends a request and returns the status and body, or `None` if the node does not respond.
    fn call(&self, method: &str, path: &str, body: &str) -> Option<(u16, String)> {
        let mut stream = TcpStream::connect_timeout(&self.address, Duration::from_secs(1)).ok()?;
        stream.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
        let length = body.len();
        write!(
            stream,
            "{method} {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n{body}"
        )
        .ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        Some((head.split(' ').nth(1)?.parse().ok()?, body.to_owned()))
    }

    fn limit_open_files(&self, soft: Option<u64>) -> Option<u64> {
        let pid = Pid::from_child(&self.process);
        let maximum = prlimit_of(pid).maximum;
        let previous =
            prlimit(Some(pid), Resource::Nofile, Rlimit { current: soft, maximum }).unwrap();
        previous.current
    }
}

fn eventually<T>(mut poll: impl FnMut() -> Option<T>) -> T {
    let until = Instant::now() + Duration::from_secs(30);
    loop {
        if let Some(found) = poll() {
            return found;
        }
        assert!(Instant::now() < until, "timed out waiting for the condition");
        std::thread::sleep(Duration::from_millis(20));
    }
}

fn prlimit_of(pid: Pid) -> Rlimit {
    // `prlimit` returns the previous limit, so setting a limit also reads it.
    let own = rustix::process::getrlimit(Resource::Nofile);
    let present = prlimit(Some(pid), Resource::Nofile, Rlimit { current: own.maximum, ..own });
    present.unwrap()
}

/// Runs a node that must fail to start, and returns its exit code and standard error.
fn failed_start(directory: &Path, shell: &str, node: &str) -> (i32, String) {
    let file = write_config(directory, free_port(), node, "");
    let output = Command::new("sh")
        .args(["-c", &format!("{shell} exec \"$0\" run --config \"$1\"")])
        .args([env!("CARGO_BIN_EXE_bellwether"), &file])
        .output()
        .unwrap();
    let stderr = String::from_utf8(output.stderr).unwrap();
    let Some(code) = output.status.code() else { panic!("{}: {stderr}", output.status) };
    (code, stderr)
}

#[test]
fn low_descriptor_limit_fails_startup_with_a_remedy() {
    let directory = tempfile::tempdir().unwrap();
    let (code, stderr) = failed_start(directory.path(), "ulimit -n 100;", "zone: a");
    assert_eq!(code, 1, "{stderr}");
    assert!(stderr.contains("only 100 files") && stderr.contains("LimitNOFILE"), "{stderr}");
}

#[test]
fn without_descriptors_checks_are_missed_and_the_node_recovers() {
    let directory = tempfile::tempdir().unwrap();
    let target = TcpListener::bind("127.0.0.1:0").unwrap();
    let at = target.local_addr().unwrap();
    std::thread::spawn(move || target.incoming().for_each(drop));
    let resources = format!(
        "{{type: ENDPOINT, name: t, interval: 1s, timeout: 500ms, check: {{tcp: {{address: \"{at}\"}}}}}}"
    );
    let node = Node::start(directory.path(), "zone: a", &resources);
    let previous = node.limit_open_files(Some(10));
    assert!(node.call("GET", "/livez", "").is_none(), "there is no descriptor for a client");
    std::thread::sleep(Duration::from_secs(3));
    node.limit_open_files(previous);
    let until = Instant::now() + Duration::from_secs(20);
    let coverage = loop {
        let (_, text) = node.call("GET", "/api/v1/coverage?since=1h", "").unwrap_or_default();
        let coverage: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
        if coverage["missed"]["resources"].as_u64() > Some(0) && coverage["ok"].as_u64() > Some(2) {
            break coverage;
        }
        assert!(Instant::now() < until, "{coverage}");
        std::thread::sleep(Duration::from_millis(200));
    };
    assert_eq!(
        coverage["failed"], 0,
        "a local shortage must not count against the target: {coverage}"
    );
    let (status, row) = node.call("GET", &format!("{RESOURCES}/endpoint:t"), "").unwrap();
    assert!(status == 200 && row.contains("HEALTHY"), "{row}");
}

#[test]
fn below_the_reserve_a_node_only_reads() {
    // A reserve larger than any disk: an existing node is full at once, and a new one cannot bootstrap.
    let endless = "disk_reserve: 1000000000000000";
    for _ in 0..5 {
        // Repeat, because threads that still use the store crash an exiting process only some of the time.
        let directory = tempfile::tempdir().unwrap();
        let (code, stderr) = failed_start(directory.path(), "", endless);
        assert!(code == 1 && stderr.contains("the disk is full"), "{stderr}");
    }
    let directory = tempfile::tempdir().unwrap();
    drop(Node::start(directory.path(), "zone: a", ""));
    let node = Node::start(directory.path(), endless, "");
    let (status, text) = node
        .call("PUT", &format!("{RESOURCES}/a"), r#"{"type":"HOST","name":"a","check":{"host":{}}}"#)
        .unwrap();
    assert!(status == 507 && text.contains("free space there"), "{status} {text}");
    assert_eq!(node.call("GET", RESOURCES, "").unwrap().0, 200);
    let (status, text) = node.call("GET", "/readyz?verbose", "").unwrap();
    assert!(status == 200 && text.contains("[!] disk: writes are rejected"), "{status} {text}");
    let (_, metrics) = node.call("GET", "/metrics", "").unwrap();
    assert!(metrics.contains("bellwether_disk_full 1"), "{metrics}");
}

#[test]
fn hanging_configuration_file_does_not_block_shutdown() {
    let directory = tempfile::tempdir().unwrap();
    let mut node = Node::start(directory.path(), "zone: a", "");
    let file = directory.path().join("b.yaml");
    std::fs::remove_file(&file).unwrap();
    mkfifoat(CWD, &file, Mode::RUSR | Mode::WUSR).unwrap();
    let pid = Pid::from_child(&node.process);
    kill_process(pid, Signal::HUP).unwrap();
    // Opening the FIFO succeeds once the node reads it. The node then blocks, because nothing is written.
    let writing = OFlags::WRONLY | OFlags::NONBLOCK;
    let _silent = eventually(|| open(&file, writing, Mode::empty()).ok());
    kill_process(pid, Signal::TERM).unwrap();
    let status = node.end();
    assert!(status.success(), "{status}");
}

#[test]
fn port_conflict_fails_startup_before_bootstrap() {
    let directory = tempfile::tempdir().unwrap();
    let mut certs = Command::new(env!("CARGO_BIN_EXE_bellwether"));
    let made = certs.args(["certs", "n1", "--out"]).arg(directory.path()).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let text = format!(
        "node: {{name: n1, data_dir: ./data}}\n\
         listen: {{http: \"127.0.0.1:0\", peer: \"127.0.0.1:0\", grpc: \"{}\"}}\n\
         peers: [\"127.0.0.1:1\"]\ntls: {{ca_file: ca.pem, cert_file: n1.pem, key_file: n1.key}}\n",
        taken.local_addr().unwrap()
    );
    std::fs::write(directory.path().join("b.yaml"), text).unwrap();
    let status = Node::begin(directory.path(), 0).end();
    let stderr = std::fs::read_to_string(directory.path().join("log")).unwrap();
    assert!(status.code() == Some(1) && stderr.contains("set listen.grpc"), "{stderr}");
}
