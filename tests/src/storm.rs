//! Crash test: nodes are killed at random times while targets flap and clients write. Afterwards, no acknowledged write
//! or event may be missing, and the ledger must agree with the targets' logs.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant, SystemTime},
};

use anyhow::{Context, Result, ensure};
use model::WallTime;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use crate::{
    Client, Node, eventually,
    oracle::{self, Bounds, EventFile, within_bounds},
    targets::{Flipper, Protocol, Target, Targets},
};

const HTTP: usize = 150;
const TCP: usize = 50;
const WRITERS: u64 = 4;
const INTERVAL: Duration = Duration::from_secs(1);
/// Time limit for one write to be acknowledged while nodes are repeatedly killed.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The last acknowledged version of each resource.
pub type Acknowledged = BTreeMap<String, u64>;

/// A running crash test.
pub struct Storm {
    /// The running nodes of one cluster.
    pub nodes: Vec<Node>,
    http: Targets,
    tcp: Targets,
    flipper: Option<Flipper>,
    stop: Arc<AtomicBool>,
    writers: Vec<JoinHandle<Result<Acknowledged>>>,
    kills: Vec<Instant>,
    /// The duration of each restart.
    pub restarts: Vec<Duration>,
}

impl Storm {
    /// Declares the targets, then starts flipping them and writing. The declarations use the nodes' default `timing`,
    /// whose interval must be one second.
    ///
    /// # Errors
    ///
    /// Fails if a node does not accept a declaration.
    pub async fn start(nodes: Vec<Node>, seed: u64) -> Result<Self> {
        let http = Targets::start(Protocol::Http, HTTP).await?;
        let tcp = Targets::start(Protocol::Tcp, TCP).await?;
        let stop = Arc::new(AtomicBool::new(false));
        let mut run = Self {
            nodes,
            http,
            tcp,
            flipper: None,
            stop,
            writers: Vec::new(),
            kills: Vec::new(),
            restarts: Vec::new(),
        };
        run.declare_targets().await?;
        let targets = run.watched().map(|(_, target, _)| Arc::clone(target)).collect();
        run.flipper = Some(Flipper::start(targets, Duration::from_millis(10), seed));
        for writer in 0..WRITERS {
            let (clients, stop) = (run.clients(), Arc::clone(&run.stop));
            run.writers.push(tokio::spawn(write(clients, stop, seed, writer)));
        }
        Ok(run)
    }

    /// Every monitored target, as (resource id, target, check).
    fn watched(&self) -> impl Iterator<Item = (String, &Arc<Target>, Value)> {
        let http =
            (0..HTTP).map(|n| (format!("http:{n}"), self.http.target(n), self.http.check(n)));
        let tcp = (0..TCP).map(|n| (format!("tcp:{n}"), self.tcp.target(n), self.tcp.check(n)));
        http.chain(tcp)
    }

    async fn declare_targets(&self) -> Result<()> {
        let client = self.client();
        for (id, _, check) in self.watched() {
            let body = json!({"type": "ENDPOINT", "name": id, "check": check});
            client.put_until_acknowledged(&id, &body, &id, WRITE_TIMEOUT).await?;
        }
        Ok(())
    }

    fn clients(&self) -> Vec<Client> {
        self.nodes.iter().map(Node::client).collect()
    }

    fn client(&self) -> Client {
        self.nodes[0].client()
    }

    /// Kills a node after a delay.
    ///
    /// # Errors
    ///
    /// Fails if it is not running.
    pub async fn kill_after(&mut self, victim: usize, delay: Duration) -> Result<()> {
        tokio::time::sleep(delay).await;
        self.nodes[victim].kill()?;
        self.kills.push(Instant::now());
        Ok(())
    }

    /// Restarts a node and waits until it is ready.
    ///
    /// # Errors
    ///
    /// Fails with the tail of its log if it does not become ready.
    pub async fn launch(&mut self, victim: usize) -> Result<()> {
        self.restarts.push(self.nodes[victim].launch().await?);
        Ok(())
    }

    /// The duration of the slowest restart.
    #[must_use]
    pub fn slowest_restart(&self) -> Duration {
        self.restarts.iter().max().copied().unwrap_or_default()
    }

    /// Stops writing and flipping, and checks all invariants. Returns the number of acknowledged writes and the number
    /// of events in more than one node's file.
    ///
    /// # Errors
    ///
    /// Returns the violations.
    pub async fn verify(&mut self) -> Result<(usize, usize)> {
        let acknowledged = self.stop_writing().await?;
        self.verify_acknowledged_writes(&acknowledged).await?;
        self.verify_health().await?;
        let duplicates = self.verify_event_files().await?;
        self.verify_ledger().await?;
        Ok((acknowledged.len(), duplicates))
    }

    async fn stop_writing(&mut self) -> Result<Acknowledged> {
        self.stop.store(true, Ordering::SeqCst);
        let mut all = Acknowledged::new();
        for writer in self.writers.drain(..) {
            all.extend(writer.await??);
        }
        ensure!(!all.is_empty(), "no write was acknowledged at all");
        Ok(all)
    }

    async fn verify_acknowledged_writes(&self, acknowledged: &Acknowledged) -> Result<()> {
        let rows = self.client().list("limit=5000").await?;
        let listed: BTreeMap<&str, Option<&str>> = rows
            .iter()
            .filter_map(|row| {
                Some((row["resource_id"].as_str()?, row["labels"]["version"].as_str()))
            })
            .collect();
        let missing: Vec<String> = acknowledged
            .iter()
            .filter(|(id, version)| {
                listed.get(id.as_str()) != Some(&Some(version.to_string().as_str()))
            })
            .map(|(id, version)| {
                format!(
                    "{id}: version {version} was acknowledged, found {:?}",
                    listed.get(id.as_str())
                )
            })
            .collect();
        oracle::none("acknowledged writes", &missing)
    }

    /// Stops flipping, and checks that every resource's health converges to its target's state.
    async fn verify_health(&mut self) -> Result<()> {
        self.flipper.take().context("the flipper is not running")?.stop().await;
        let client = self.client();
        eventually("every resource's health matches its target", SETTLE_TIMEOUT, async || {
            let rows = client.list("resource_type=ENDPOINT&limit=5000").await?;
            let listed: BTreeMap<&str, &Value> = rows
                .iter()
                .filter_map(|row| Some((row["resource_id"].as_str()?, &row["health_status"])))
                .collect();
            for (id, target, _) in self.watched() {
                let wanted = if target.is_up() { "HEALTHY" } else { "CRITICAL" };
                let found = listed.get(id.as_str()).context("a target is not listed")?;
                ensure!(**found == wanted, "{id} is {found}, its target is {wanted}");
            }
            Ok(())
        })
        .await
    }

    async fn verify_event_files(&self) -> Result<usize> {
        let client = self.client();
        let (published, duplicates) =
            eventually("the files have every event", SETTLE_TIMEOUT, async || {
                let rows = client.list("limit=5000").await?;
                let files = self.nodes.iter().map(|node| EventFile::read(&node.events_file()));
                let (file, duplicates) = EventFile::merge(&files.collect::<Result<Vec<_>>>()?)?;
                let published = file.last_sequences();
                for row in &rows {
                    let text = |name: &str| row[name].as_str().unwrap_or_default().to_owned();
                    let life = (text("resource_id"), text("incarnation"));
                    let last = published.get(&life).copied();
                    ensure!(last == row["sequence"].as_u64(), "{life:?} ends at {last:?}: {row}");
                }
                Ok((file, duplicates))
            })
            .await?;
        oracle::none("the event files", &published.violations())?;
        let paths = self.nodes.iter().map(|node| node.events_file().display().to_string());
        let arguments: Vec<String> =
            ["events", "verify"].map(str::to_owned).into_iter().chain(paths).collect();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let verify = self.nodes[0].cli(&arguments)?;
        ensure!(verify.status.success(), "events verify: {verify:?}");
        Ok(duplicates)
    }

    async fn verify_ledger(&self) -> Result<()> {
        let client = self.client();
        oracle::adds_up(&client.coverage(None).await?)?;
        let bounds =
            Bounds { kills: self.kills.clone(), in_flight: INTERVAL, settled: Instant::now() };
        let settled = now_millis();
        let mut violations = Vec::new();
        for (id, target, _) in self.watched() {
            let ledger = eventually("all past slots have ended", SETTLE_TIMEOUT, async || {
                let ledger = oracle::adds_up(&client.coverage(Some(&id)).await?)?;
                let to = WallTime::parse_rfc3339(&ledger.to).context("`to` is not a timestamp")?;
                ensure!(to.0 >= settled, "{id}: the watermark is {}", ledger.to);
                Ok(ledger)
            })
            .await?;
            violations.extend(within_bounds(&id, &ledger, &target.log(), &bounds));
        }
        oracle::none("probes and ledger", &violations)
    }
}

fn now_millis() -> i64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    i64::try_from(now).unwrap_or(i64::MAX)
}

/// Creates and updates resources while nodes are killed, and returns the acknowledged versions.
async fn write(
    clients: Vec<Client>,
    stop: Arc<AtomicBool>,
    seed: u64,
    writer: u64,
) -> Result<Acknowledged> {
    let mut random = StdRng::seed_from_u64(seed ^ (writer + 1));
    let mut acknowledged = Acknowledged::new();
    let mut version = 0_u64;
    while !stop.load(Ordering::SeqCst) {
        version += 1;
        let known = acknowledged.len() as u64;
        let n = if known == 0 || random.random_bool(0.3) {
            known
        } else {
            random.random_range(0..known)
        };
        let id = format!("push:{writer}-{n}");
        let body = json!({
            "type": "SERVICE", "name": id, "labels": {"version": version.to_string()},
            "check": {"push": {"ttl": "1h"}},
        });
        let key = format!("{seed}-{writer}-{version}");
        put(&clients, &mut random, &id, &body, &key).await?;
        acknowledged.insert(id, version);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(acknowledged)
}

/// Retries a write on random nodes, any of which may be down.
async fn put(
    clients: &[Client],
    random: &mut StdRng,
    id: &str,
    body: &Value,
    key: &str,
) -> Result<()> {
    let started = Instant::now();
    loop {
        let client = &clients[random.random_range(0..clients.len())];
        let timeout = Duration::from_millis(500);
        match client.put_until_acknowledged(id, body, key, timeout).await {
            Ok(_) => return Ok(()),
            Err(reason) => ensure!(started.elapsed() < WRITE_TIMEOUT, "{reason:#}"),
        }
    }
}
