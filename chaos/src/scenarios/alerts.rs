//! Row 1 with alerts. In each round, 500 alerts fire and resolve, each in its own group, while the node that sends the
//! notifications is killed, partitioned or has its clock changed. A receiver counts the notifications.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::{
    Method,
    cluster::{leader_of_meta, name},
    control, eventually,
    receiver::{Receiver, Reply},
};
use rand::RngExt;
use serde_json::{Value, json};

use super::{leader_kill::kill_for_a_while, partition::hurt};
use crate::{
    arena::Arena,
    mechanism::faketime::{Clock, FAKETIME},
    scenario::{Fault, Scenario, Site},
    workload::Workload,
};

pub(super) const ALERTS: Scenario = Scenario {
    row: 1,
    name: "alerts",
    fault: "500 alerts fire and resolve while the node that notifies is killed, partitioned or has its clock changed",
    nodes: 3,
    network: true,
    clock_moves: true,
    workload: Workload::LITTLE,
    needs: &[FAKETIME],
    begin,
    ..Scenario::USUAL
};

const PATIENCE: Duration = Duration::from_secs(120);
/// Number of alerts that come from failing resources. Clients post the rest.
const RESOURCES: usize = 50;
const ALL: usize = 500;

struct Paged {
    receiver: Receiver,
    is_down: Arc<AtomicBool>,
    clocks: Vec<Clock>,
    /// Number of times that all alerts have fired or resolved.
    turns: usize,
}

fn begin(site: &mut Site<'_>) -> Result<Box<dyn Fault>> {
    let is_down = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&is_down);
    // Respond slowly, so that notifications are in flight when the fault is injected.
    let receiver = Receiver::listen(site.host, move |call| match &*call.path {
        "/target" => Reply::of(if seen.load(Relaxed) { 503 } else { 200 }, ""),
        _ => Reply { delay: Duration::from_millis(60), ..Reply::of(200, "") },
    })?;
    let routes = json!({
        "route": {"receiver": "nobody", "group_by": ["..."], "group_wait": "0s", "group_interval": "500ms",
            "routes": [{"matchers": ["paged=yes"], "receiver": "counts"}]},
        "receivers": [{"name": "nobody"}, {"name": "counts", "webhook_configs": [{"url": format!("{}/page", receiver.url), "timeout": "3s"}]}],
    });
    for node in site.nodes.iter() {
        std::fs::write(node.dir().join("routes.yml"), routes.to_string())?;
    }
    site.config = site.config.clone().extra("alerts: {alertmanager_config_file: routes.yml}");
    let clocks = site.nodes.iter_mut().map(Clock::of).collect::<Result<_>>()?;
    Ok(Box::new(Paged { receiver, is_down, clocks, turns: 0 }))
}

impl Fault for Paged {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            let client = arena.node().client();
            for id in (0..RESOURCES).filter(|_| self.turns == 0).map(|n| format!("endpoint:paged-{n}")) {
                let check = json!({"http": {"url": format!("{}/target", self.receiver.url)}});
                let declaration = json!({"resource_type": "ENDPOINT", "name": id, "labels": {"paged": "yes"}, "check": check, "interval": "2s", "timeout": "2s", "failures": 2, "successes": 1});
                client.put_until_acknowledged(&id, &declaration, &id, PATIENCE).await?;
            }
            for fires in [true, false] {
                self.turn(arena, fires).await?;
            }
            control::note(&format!("round {}: {}", arena.round(), self.judge()?));
            Ok(())
        }
        .boxed()
    }
}

impl Paged {
    async fn turn(&mut self, arena: &mut Arena, fires: bool) -> Result<()> {
        let (client, before) = (arena.node().client(), self.receiver.calls("/page").len());
        let leader = leader_of_meta(&client).await?;
        self.is_down.store(fires, Relaxed);
        self.turns += 1;
        let ends = if fires { "2100-01-01T00:00:00Z" } else { "2000-01-01T00:00:00Z" };
        let alerts: Value = (RESOURCES..ALL).map(|n| json!({"labels": {"alertname": format!("A{}", n % 10), "n": n.to_string(), "paged": "yes"}, "endsAt": ends})).collect();
        let post = async || {
            client
                .send(Method::POST, "/api/v2/alerts", &[], Some(alerts.to_string()))
                .await?
                .success()
        };
        eventually("the alerts are accepted", PATIENCE, post).await?;
        let moment = before + arena.random().random_range(0..ALL * 4 / 5);
        let has_come = async || {
            if self.receiver.calls("/page").len() >= moment { Ok(()) } else { Err("not yet") }
        };
        eventually("notifications are in flight", PATIENCE, has_come).await?;
        match arena.random().random_range(0..3) {
            0 => kill_for_a_while(arena, leader).await?,
            1 => {
                let (others, span): (Vec<_>, _) = (
                    (0..3).filter(|n| *n != leader).collect(),
                    Duration::from_millis(arena.random().random_range(1_000..5_000)),
                );
                arena.fault(format!("{} is partitioned for {span:?}", name(leader)));
                hurt(arena, span, |network| network.part(leader, &others)).await?;
            }
            _ => {
                let offset = arena.random().random_range(-3_600_000..=3_600_000);
                arena.fault(format!("the clock of {} is {} s off", name(leader), offset / 1_000));
                self.clocks[leader].set(offset)?;
            }
        }
        eventually("all notifications are delivered", PATIENCE, async || self.judge()).await.map(drop)
    }

    /// Checks that each alert's notifications alternate between firing and resolved, and that any duplicate is marked
    /// as a repeat and has the same id.
    fn judge(&self) -> Result<String> {
        let (mut told, mut repeats) = (BTreeMap::<String, Vec<_>>::new(), 0);
        for call in self.receiver.calls("/page") {
            let (earlier, id) = (
                told.entry(call.body["groupKey"].to_string()).or_default(),
                call.headers["webhook-id"].clone(),
            );
            if call.body["status"] == ["firing", "resolved"][earlier.len() % 2] {
                earlier.push(id);
            } else {
                ensure!(
                    call.body["mayBeRepeat"] == true && earlier.last() == Some(&id),
                    "duplicate or out-of-order notification: {}",
                    call.body
                );
                repeats += 1;
            }
        }
        let behind = told.iter().find(|(_, all)| all.len() != self.turns);
        ensure!(
            told.len() == ALL && behind.is_none(),
            "{} alerts were notified, each expected {} times; first mismatch: {behind:?}",
            told.len(),
            self.turns
        );
        Ok(format!(
            "{} notifications, none lost; {repeats} repeats after an unknown outcome",
            ALL * self.turns
        ))
    }
}
