//! An agent with the real logrotate, journalctl, rsyslog and logger.

use std::{
    fs::{self, File},
    io::Write,
    path::{Path, PathBuf},
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, UNIX_EPOCH},
};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node, component,
    control::{note, rounds, seeded, skip},
    ports::free_port,
    process::Process,
};
use rand::RngExt;
use serde_json::json;
use tokio::{net::TcpStream, time::interval};

use super::{LISTENER, append, counted, on_agent, start_agent};
use crate::simulated::{WAIT_TIMEOUT, declare, shows};

/// The name of a log, and its directives for logrotate.
const ROTATIONS: [(&str, &str); 5] = [
    ("create", "create"),
    ("compress", "create\ncompress"),
    ("delaycompress", "create\ncompress\ndelaycompress"),
    ("copytruncate", "copytruncate"),
    ("copytruncate-compress", "copytruncate\ncompress"),
];

/// Each line has one of these at random, and each has a check, so that lost and repeated lines are unlikely to cancel out.
const WORDS: [&str; 2] = ["error", "panic"];

struct Tools(PathBuf);

impl Tools {
    async fn find() -> Option<Self> {
        let found = component::find("log-tools").await;
        found.map(Self).map_err(|reason| skip("log-tools", &reason.to_string())).ok()
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(self.0.join(program));
        command.env("LD_LIBRARY_PATH", self.0.join("libraries"));
        command
    }
}

fn run(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Writes 500 numbered lines per second until `stop`, and returns their number for each word.
async fn write_lines(path: PathBuf, stop: Arc<AtomicBool>) -> Result<[u64; 2]> {
    let mut ticks = interval(Duration::from_millis(2));
    let mut written = [0; 2];
    while !stop.load(Relaxed) {
        ticks.tick().await;
        // The file is absent for a moment during `create`.
        if let Ok(mut file) = File::options().append(true).open(&path) {
            let word = usize::from(rand::random::<bool>());
            written[word] += 1;
            file.write_all(format!("{} {:025}\n", WORDS[word], written[word]).as_bytes())?;
        }
    }
    Ok(written)
}

fn lines_on_disk(log: &Path, word: &str) -> Result<u64> {
    let all = run(Command::new("sh").args(["-c", r#"zcat -f "$0"*"#]).arg(log))?;
    Ok(all.matches(word).count() as u64)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs logrotate; run `make test-integration AREA=logs`"]
async fn integration_logs_numbered_lines_count_once_across_logrotate_and_kills() -> Result<()> {
    let Some(tools) = Tools::find().await else { return Ok(()) };
    let (_, mut random) = seeded("logrotate");
    let directory = tempfile::tempdir()?;
    let log = |name: &str| directory.path().join(format!("{name}.log"));
    let node = Node::start(&Config::new().shards(1)).await?;
    let client = node.client();
    let mut agent = start_agent(&node, &json!({"files": [directory.path()]}))?;
    let stop = Arc::new(AtomicBool::new(false));
    let settings = directory.path().join("logrotate.conf");
    let mut writers = Vec::new();
    for (name, directives) in ROTATIONS {
        append(&log(name), "")?;
        append(&settings, &format!("{:?} {{\nrotate 200\n{directives}\n}}\n", log(name)))?;
        for word in WORDS {
            let keys = json!({"files": [log(name)], "match": word, "window": "1d", "quote": true});
            declare(&client, &format!("service:{name}-{word}"), on_agent(&keys)).await?;
            counted(&client, &format!("service:{name}-{word}"), 0).await?;
        }
        writers.push(tokio::spawn(write_lines(log(name), Arc::clone(&stop))));
    }
    let mut logrotate = tools.command("bin/logrotate");
    logrotate.args(["--force", "--state"]).arg(directory.path().join("state")).arg(&settings);
    let mut seen = 0;
    for round in 0..rounds(20) {
        let is_killed = round % 2 == 1;
        if is_killed {
            agent.kill()?;
        }
        for _ in 0..random.random_range(1..=4) {
            run(&mut logrotate)?;
        }
        if is_killed {
            agent.start()?;
        }
        seen = counted(&client, "service:create-error", seen + random.random_range(1..500)).await?;
    }
    stop.store(true, Relaxed);
    for ((name, _), writer) in ROTATIONS.into_iter().zip(writers) {
        for (word, written) in WORDS.into_iter().zip(writer.await??) {
            let id = format!("service:{name}-{word}");
            let on_disk = lines_on_disk(&log(name), word)?;
            append(&log(name), &format!("{word} at the end\n"))?;
            shows(&client, &id, "CRITICAL", "at the end").await?;
            let count = counted(&client, &id, 1).await? - 1;
            note(&format!("{id}: {written} written, {on_disk} on disk, {count} counted"));
            // The agent may have read a line before the rotation lost it.
            ensure!((on_disk..=written).contains(&count), "{id}: lines were lost or repeated");
        }
    }
    Ok(())
}

#[tokio::test]
#[ignore = "needs journalctl; run `make test-integration AREA=logs`"]
async fn integration_logs_journal_entries_of_a_unit_count_once_whatever_their_form() -> Result<()> {
    let Some(tools) = Tools::find().await else { return Ok(()) };
    let directory = tempfile::tempdir()?;
    let journal = directory.path().join("test.journal");
    let write = |unit: &str, priority: u8, message: &str| -> Result<()> {
        let now = UNIX_EPOCH.elapsed()?.as_micros();
        let entry = format!(
            "__REALTIME_TIMESTAMP={now}\n__MONOTONIC_TIMESTAMP={now}\n_BOOT_ID={:032}\n\
             _SYSTEMD_UNIT={unit}.service\nPRIORITY={priority}\nMESSAGE={message}\n\n",
            1
        );
        let export = directory.path().join("export");
        fs::write(&export, entry)?;
        let mut import = tools.command("lib/systemd/systemd-journal-remote");
        run(import.arg("-o").arg(&journal).arg(export)).map(drop)
    };
    write("shop", 3, "ERROR old")?;
    // The first cursor is that of another unit.
    write("bank", 3, "ERROR old")?;
    let node = Node::start(&Config::new().shards(1)).await?;
    let client = node.client();
    let allow = json!({"journal": ["sh*"], "journal_directory": directory.path()});
    let mut agent = start_agent(&node, &allow)?;
    for (unit, status, reason) in
        [("shop", "HEALTHY", ""), ("shpo", "UNKNOWN", "no unit"), ("bank", "UNKNOWN", "not allow")]
    {
        let keys = json!({"journal": [unit], "match": "ERROR", "priority": "err", "quote": true});
        declare(&client, &format!("service:{unit}"), on_agent(&keys)).await?;
        shows(&client, &format!("service:{unit}"), status, reason).await?;
    }
    write("shop", 3, &format!("{} ERROR", "long ".repeat(2_000)))?;
    counted(&client, "service:shop", 1).await?;
    agent.kill()?;
    write("bank", 3, "ERROR of another unit")?;
    write("shop", 6, "ERROR of a low priority")?;
    write("shop", 2, "\x1b[31mERROR\x1b[0m in colour")?;
    agent.start()?;
    shows(&client, "service:shop", "CRITICAL", "ERROR in colour").await?;
    assert_eq!(counted(&client, "service:shop", 2).await?, 2);

    write("shop", 6, "Suppressed 900 messages from shop.service\nN_DROPPED=900")?;
    shows(&client, "service:shop", "CRITICAL", "journald dropped 900").await?;
    fs::remove_file(&journal)?;
    write("shop", 3, "ERROR after a vacuum")?;
    shows(&client, "service:shop", "CRITICAL", "others may be missing").await?;
    assert_eq!(counted(&client, "service:shop", 3).await?, 3);
    Ok(())
}

#[tokio::test]
#[ignore = "needs rsyslog; run `make test-integration AREA=logs`"]
async fn integration_logs_syslog_arrives_from_logger_and_through_an_rsyslog_relay() -> Result<()> {
    let Some(tools) = Tools::find().await else { return Ok(()) };
    let node = Node::start(&Config::new().shards(1)).await?;
    let client = node.client();
    let port = free_port()?;
    // A connection to any loopback address comes from 127.0.0.1, so `logger` counts as a relay too.
    let syslog = json!({"listen": format!("{LISTENER}:{port}"), "senders": ["*", "0.0.0.0/0"], "relays": ["127.0.0.1"]});
    let mut agent = start_agent(&node, &json!({ "syslog": syslog }))?;
    for (id, devices) in
        [("service:all", json!(["*", "0.0.0.0/0"])), ("service:sw1", json!(["sw1"]))]
    {
        declare(&client, id, on_agent(&json!({"syslog": devices, "match": "port down$"}))).await?;
        counted(&client, id, 0).await?;
    }
    for flags in ["--udp --rfc3164", "--udp --rfc5424", "--tcp --rfc3164", "--tcp --octet-count"] {
        let mut logger = Command::new("logger");
        logger.args(["--server", LISTENER, "--port", &port.to_string()]);
        run(logger.args(flags.split(' ')).arg("port down"))?;
    }
    assert_eq!(counted(&client, "service:all", 4).await?, 4);
    agent.kill()?;
    agent.start()?;

    let relay_port = free_port()?;
    let settings = agent.dir().join("rsyslog.conf");
    let forward = format!(
        r#"module(load="imtcp") input(type="imtcp" address="{LISTENER}" port="{relay_port}")
        action(type="omfwd" target="{LISTENER}" port="{port}" protocol="tcp")
        "#
    );
    fs::write(&settings, forward)?;
    let listens = async |port: u16| TcpStream::connect((LISTENER, port)).await.is_ok();
    agent.process()?.until_ready(WAIT_TIMEOUT, || listens(port)).await?;
    let mut command = tools.command("bin/rsyslogd");
    command
        .args(["-n", "-iNONE", "-f"])
        .arg(settings)
        .arg("-M")
        .arg(tools.0.join("libraries/rsyslog"));
    let mut relay = Process::start("rsyslogd", &mut command, &agent.dir().join("rsyslog.log"))?;
    relay.until_ready(WAIT_TIMEOUT, || listens(relay_port)).await?;
    let mut device = std::net::TcpStream::connect((LISTENER, relay_port))?;
    for number in 0..1_000 {
        writeln!(device, "<11>Mar  1 10:00:00 sw{} lacp: {number} port down", number % 2)?;
    }
    assert_eq!(counted(&client, "service:all", 1_004).await?, 1_004);
    assert_eq!(counted(&client, "service:sw1", 500).await?, 500);
    Ok(())
}
