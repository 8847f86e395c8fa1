//! Uses what the scenarios leave off, so that its leaks show too: Pulsar, notifications, an objective, an action,
//! queries and backups.

use anyhow::Result;
use harness::{
    Node,
    broker::Broker,
    receiver::{Receiver, Reply},
};
use serde_json::json;

use super::pages::TEAM;
use crate::{scenario::Setup, scenarios::broker, workload::Pager};

/// Number of faults between two backups.
const BACKUP_EVERY: u32 = 15;

/// The servers that the nodes talk to besides their targets.
pub(super) struct Subsystems {
    pub(super) pager: Pager,
    /// `None` if Pulsar is not available on this machine.
    broker: Option<Broker>,
    _action_target: Receiver,
}

impl Subsystems {
    /// Starts the servers, and configures the nodes to use them.
    pub(super) fn begin(setup: &mut Setup<'_>, with_broker: bool) -> Result<Self> {
        let broker = with_broker.then(|| broker::begin(setup)).transpose()?;
        let pager = Pager::start(setup.host)?;
        let action_target = Receiver::listen(setup.host, |_| Reply::of(200, "done"))?;
        // The workload's own resources flip constantly, and their objective is never met. A long link fault rightly
        // causes a warning. Nothing else is muted.
        let routes = json!([
            {"matchers": [format!("team={TEAM}")], "receiver": TEAM},
            {"matchers": ["resource_id=~\"(http|push):.*\""], "receiver": "nobody"},
            {"matchers": ["team=workload"], "receiver": "nobody"},
            {"matchers": ["alertname=BellwetherLinkDown"], "receiver": "nobody"},
            {"matchers": ["alertname=BellwetherTargetsUnreachable"], "receiver": "nobody"},
        ]);
        let alerts = json!({
            "route": {
                "receiver": "unrouted", "routes": routes,
                "group_by": ["alertname", "resource_id"], "group_wait": "5s", "group_interval": "10s",
            },
            "receivers": [pager.receiver(TEAM), pager.receiver("unrouted"), {"name": "nobody"}],
            "objectives": [{"name": "workload", "target_percent": 99.9, "labels": {"team": "workload"}}],
        });
        let actions = json!([{
            "name": "diagnose", "selector": format!("team={TEAM}"), "when": "critical", "mode": "auto",
            "verify": "0s", "max_per_hour": 1_000, "max_share": "100%", "max_unhealthy": "100%",
            "webhook": {"url": action_target.url},
        }]);
        setup.config = setup.config.clone().extra(&format!("alerts: {alerts}\nactions: {actions}"));
        Ok(Self { pager, broker, _action_target: action_target })
    }

    /// Runs `bellwether events verify` on the topic, and describes its failure.
    pub(super) fn verify_topic(&self, node: &Node) -> Option<String> {
        let broker = self.broker.as_ref()?;
        let url = broker.url();
        let admin_url = broker.admin_url();
        run_command(node, &["events", "verify", "--pulsar", &url, "--admin-url", &admin_url])
    }
}

/// Runs the query and the backup that follow the fault with this number, and describes their failures.
pub(super) fn query_and_back_up(node: &Node, number: u32) -> Vec<String> {
    let query = ["query", "avg(bellwether_resource_duration_ms)", "--range", "1h"];
    let mut failures = Vec::from_iter(run_command(node, &query));
    if number % BACKUP_EVERY == 1 {
        failures.extend(run_command(node, &["backup", "create", "backups"]));
    }
    failures
}

/// Describes the failure of a command, if any.
fn run_command(node: &Node, arguments: &[&str]) -> Option<String> {
    let reason = match tokio::task::block_in_place(|| node.cli(arguments)) {
        Ok(output) if output.status.success() => return None,
        Ok(output) => {
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
        }
        Err(reason) => format!("{reason:#}"),
    };
    Some(format!("`bellwether {}` failed: {}", arguments.join(" "), reason.trim()))
}
