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

use super::{leader_kill::kill_and_restart, partition::drop_packets_for};
use crate::{
    mechanism::faketime::{Clock, FAKETIME},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
    workload::Workload,
};

pub(super) const ALERTS: Scenario = Scenario {
    row: 1,
    name: "alerts",
    fault: "500 alerts fire and resolve while the node that notifies is killed, partitioned or has its clock changed",
    nodes: 3,
    network: true,
    clock_moves: true,
    workload: Workload::LIGHT,
    needs: &[FAKETIME],
    begin,
    ..Scenario::DEFAULTS
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
/// Number of alerts that come from failing resources. Clients post the rest.
const RESOURCES: usize = 50;
const ALERT_COUNT: usize = 500;

struct AlertFault {
    receiver: Receiver,
    is_down: Arc<AtomicBool>,
    clocks: Vec<Clock>,
    /// Number of times that all alerts have fired or resolved.
    phases: usize,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    let is_down = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&is_down);
    // Respond slowly, so that notifications are in flight when the fault is injected.
    let receiver = Receiver::listen(setup.host, move |call| match &*call.path {
        "/target" => Reply::of(if seen.load(Relaxed) { 503 } else { 200 }, ""),
        _ => Reply { delay: Duration::from_millis(60), ..Reply::of(200, "") },
    })?;
    let routes = json!({
        "route": {"receiver": "nobody", "group_by": ["..."], "group_wait": "0s", "group_interval": "500ms",
            "routes": [{"matchers": ["paged=yes"], "receiver": "counts"}]},
        "receivers": [{"name": "nobody"}, {"name": "counts", "webhook_configs": [{"url": format!("{}/page", receiver.url), "timeout": "3s"}]}],
    });
    for node in setup.nodes.iter() {
        std::fs::write(node.dir().join("routes.yml"), routes.to_string())?;
    }
    setup.config = setup.config.clone().extra("alerts: {alertmanager_config_file: routes.yml}");
    let clocks = setup.nodes.iter_mut().map(Clock::of).collect::<Result<_>>()?;
    Ok(Box::new(AlertFault { receiver, is_down, clocks, phases: 0 }))
}

impl Fault for AlertFault {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let client = testbed.node().client();
            for id in (0..RESOURCES).filter(|_| self.phases == 0).map(|n| format!("endpoint:paged-{n}")) {
                let check = json!({"http": {"url": format!("{}/target", self.receiver.url)}});
                let declaration = json!({"resource_type": "ENDPOINT", "name": id, "labels": {"paged": "yes"}, "check": check, "interval": "2s", "timeout": "2s", "failures": 2, "successes": 1});
                client.put_until_acknowledged(&id, &declaration, &id, WAIT_TIMEOUT).await?;
            }
            for fires in [true, false] {
                self.run_phase(testbed, fires).await?;
            }
            control::note(&format!("round {}: {}", testbed.round(), self.check_notifications()?));
            Ok(())
        }
        .boxed()
    }
}

impl AlertFault {
    async fn run_phase(&mut self, testbed: &mut Testbed, fires: bool) -> Result<()> {
        let (client, before) = (testbed.node().client(), self.receiver.calls("/page").len());
        let leader = leader_of_meta(&client).await?;
        self.is_down.store(fires, Relaxed);
        self.phases += 1;
        let ends = if fires { "2100-01-01T00:00:00Z" } else { "2000-01-01T00:00:00Z" };
        let alerts: Value = (RESOURCES..ALERT_COUNT).map(|n| json!({"labels": {"alertname": format!("A{}", n % 10), "n": n.to_string(), "paged": "yes"}, "endsAt": ends})).collect();
        let post = async || {
            client
                .send(Method::POST, "/api/v2/alerts", &[], Some(alerts.to_string()))
                .await?
                .success()
        };
        eventually("the alerts are accepted", WAIT_TIMEOUT, post).await?;
        let moment = before + testbed.random().random_range(0..ALERT_COUNT * 4 / 5);
        let has_arrived = async || {
            if self.receiver.calls("/page").len() >= moment { Ok(()) } else { Err("not yet") }
        };
        eventually("notifications are in flight", WAIT_TIMEOUT, has_arrived).await?;
        match testbed.random().random_range(0..3) {
            0 => kill_and_restart(testbed, leader).await?,
            1 => {
                let (others, span): (Vec<_>, _) = (
                    (0..3).filter(|n| *n != leader).collect(),
                    Duration::from_millis(testbed.random().random_range(1_000..5_000)),
                );
                testbed.record_fault(format!("{} is partitioned for {span:?}", name(leader)));
                drop_packets_for(testbed, span, |network| network.partition(leader, &others))
                    .await?;
            }
            _ => {
                let offset = testbed.random().random_range(-3_600_000..=3_600_000);
                testbed.record_fault(format!(
                    "the clock of {} is {} s off",
                    name(leader),
                    offset / 1_000
                ));
                self.clocks[leader].set(offset)?;
            }
        }
        eventually("all notifications are delivered", WAIT_TIMEOUT, async || {
            self.check_notifications()
        })
        .await
        .map(drop)
    }

    /// Checks that each alert's notifications alternate between firing and resolved, and that any duplicate is marked
    /// as a repeat and has the same id.
    fn check_notifications(&self) -> Result<String> {
        let (mut notified, mut repeats) = (BTreeMap::<String, Vec<_>>::new(), 0);
        for call in self.receiver.calls("/page") {
            let (earlier, id) = (
                notified.entry(call.body["groupKey"].to_string()).or_default(),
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
        let behind = notified.iter().find(|(_, all)| all.len() != self.phases);
        ensure!(
            notified.len() == ALERT_COUNT && behind.is_none(),
            "{} alerts were notified, each expected {} times; first mismatch: {behind:?}",
            notified.len(),
            self.phases
        );
        Ok(format!(
            "{} notifications, none lost; {repeats} repeats after an unknown outcome",
            ALERT_COUNT * self.phases
        ))
    }
}
