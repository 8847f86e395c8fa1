//! The targets of a run. Most flip between up and down, and some never change.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::Result;
use harness::{
    Client,
    targets::{Flipper, Protocol, Target, Targets},
};
use serde_json::{Value, json};

use super::{CustomTarget, Workload};
use crate::history::TargetLog;

/// Time limit for one declaration.
const DECLARE_TIMEOUT: Duration = Duration::from_secs(30);

/// All targets of a run.
pub struct TargetSet {
    http: Targets,
    tcp: Targets,
    workload: Workload,
    flipper: Option<Flipper>,
    extra: Vec<Arc<dyn CustomTarget>>,
}

impl TargetSet {
    /// Starts the targets on a local address.
    ///
    /// # Errors
    ///
    /// Fails if no ports are available.
    pub async fn start(workload: Workload, ip: IpAddr) -> Result<Self> {
        let count = workload.http + workload.always_up + workload.always_down;
        let http = Targets::start_at(ip, Protocol::Http, count).await?;
        for n in count - workload.always_down..count {
            http.target(n).set_up(false);
        }
        let tcp = Targets::start_at(ip, Protocol::Tcp, workload.tcp).await?;
        Ok(Self { http, tcp, workload, flipper: None, extra: Vec::new() })
    }

    /// Declares all targets on the node. Returns when each declaration was sent and acknowledged.
    ///
    /// # Errors
    ///
    /// Fails if one is rejected.
    pub async fn declare(&self, client: &Client) -> Result<BTreeMap<String, [Instant; 2]>> {
        let mut declared = BTreeMap::new();
        for (id, _, check) in self.all() {
            let body = json!({"type": "ENDPOINT", "name": id, "check": check});
            let sent = Instant::now();
            client.put_until_acknowledged(&id, &body, &id, DECLARE_TIMEOUT).await?;
            declared.insert(id, [sent, Instant::now()]);
        }
        Ok(declared)
    }

    /// Declares a target that a scenario provides.
    ///
    /// # Errors
    ///
    /// Fails if it is rejected.
    pub async fn add(&mut self, client: &Client, watched: Arc<dyn CustomTarget>) -> Result<()> {
        let (id, check) = (watched.id(), watched.check());
        let body = json!({"type": "ENDPOINT", "name": id, "check": check});
        client.put(&id, &body, &id).await?.success()?;
        self.extra.push(watched);
        Ok(())
    }

    /// Starts flipping the targets.
    pub fn start_flipping(&mut self, seed: u64) {
        let flipping: Vec<_> = (0..self.workload.http)
            .map(|n| Arc::clone(self.http.target(n)))
            .chain((0..self.workload.tcp).map(|n| Arc::clone(self.tcp.target(n))))
            .collect();
        if flipping.is_empty() {
            return;
        }
        let pause = Duration::from_millis(self.workload.flip_every);
        self.flipper = Some(Flipper::start(flipping, pause, seed));
    }

    /// Stops flipping the targets.
    pub async fn stop_flipping(&mut self) {
        if let Some(flipper) = self.flipper.take() {
            flipper.stop().await;
        }
    }

    /// Returns each target's resource id, handle and check.
    fn all(&self) -> impl Iterator<Item = (String, &Arc<Target>, Value)> {
        let http = (0..self.http.len())
            .map(|n| (format!("http:{n}"), self.http.target(n), self.http.check(n)));
        let tcp = (0..self.tcp.len())
            .map(|n| (format!("tcp:{n}"), self.tcp.target(n), self.tcp.check(n)));
        http.chain(tcp)
    }

    /// The ids of all targets.
    pub fn ids(&self) -> impl Iterator<Item = String> {
        self.all().map(|(id, ..)| id).chain(self.extra.iter().map(|watched| watched.id()))
    }

    /// Returns each target's actual current state.
    pub fn truth(&self) -> impl Iterator<Item = (String, bool)> {
        let extra = self.extra.iter().map(|watched| (watched.id(), watched.is_up()));
        self.all().map(|(id, target, _)| (id, target.is_up())).chain(extra)
    }

    /// Returns the probes that each target received, with times relative to `started_at`.
    #[must_use]
    pub fn logs(&self, started_at: Instant) -> Vec<TargetLog> {
        let log = |(n, (id, target, _)): (usize, (String, &Arc<Target>, Value))| TargetLog {
            id,
            always: self.always(n),
            probes: target.log().iter().map(|p| (since(started_at, p.at), p.up)).collect(),
            up: target.is_up(),
            hit: false,
        };
        let extra = self.extra.iter().map(|watched| watched.log(started_at));
        self.all().enumerate().map(log).chain(extra).collect()
    }

    fn always(&self, n: usize) -> Option<bool> {
        let Workload { http, always_up, always_down, .. } = self.workload;
        let steady = (http..http + always_up + always_down).contains(&n);
        steady.then_some(n < http + always_up)
    }
}

pub(crate) fn since(started_at: Instant, at: Instant) -> u64 {
    u64::try_from(at.saturating_duration_since(started_at).as_millis()).unwrap_or(u64::MAX)
}
