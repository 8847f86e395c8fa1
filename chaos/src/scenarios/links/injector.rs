//! Runs the sites of a round, and applies its plan to them and to the nodes' firewalls.

use std::{net::SocketAddr, time::Duration};

use anyhow::{Result, ensure};
use harness::{
    Client, eventually,
    targets::{Protocol, Targets},
};
use serde_json::json;

use crate::{
    history::{LinkFault, LinkPlan, Outage, Remote},
    mechanism::{Network, Rule},
};

const API_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Injector {
    plan: LinkPlan,
    /// One server per site, because the firewall distinguishes sites by port.
    servers: Vec<Targets>,
    receiver: SocketAddr,
    /// The rules in force, by node.
    applied: Vec<Vec<Rule>>,
    has_outages: bool,
}

impl Injector {
    /// Starts and declares the sites, and waits until they are reported as healthy.
    pub(super) async fn start(
        plan: LinkPlan,
        receiver: SocketAddr,
        client: &Client,
    ) -> Result<Self> {
        let mut servers = Vec::new();
        for id in plan.sites.iter().map(|site| &site.id) {
            let server = Targets::start_at(receiver.ip(), Protocol::Http, 1).await?;
            let body =
                json!({"type": "ENDPOINT", "name": id, "check": server.check(0), "failures": 3});
            client.put_until_acknowledged(id, &body, id, API_TIMEOUT).await?;
            servers.push(server);
        }
        let applied = vec![Vec::new(); plan.nodes];
        let injector = Self { plan, servers, receiver, applied, has_outages: false };
        injector.wait_until_healthy(client).await?;
        Ok(injector)
    }

    pub(super) async fn wait_until_healthy(&self, client: &Client) -> Result<()> {
        for site in &self.plan.sites {
            eventually("the site is reported as healthy", API_TIMEOUT, async || {
                let row = client.resource(&site.id).await?;
                ensure!(row["health_status"] == "HEALTHY", "{row}");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    /// Starts or ends the outages. Those that need the firewall follow with the next [`Self::cut_links`].
    pub(super) fn set_outages(&mut self, active: bool) {
        self.has_outages = active;
        for (site, server) in self.plan.sites.iter().zip(&self.servers) {
            if site.outage == Some(Outage::ServerError) {
                server.target(0).set_up(!active);
            }
        }
    }

    /// Sets the links to their state at `elapsed` ms after they were first cut.
    pub(super) fn cut_links(&mut self, network: &Network, elapsed: u64) -> Result<()> {
        for node in 0..self.plan.nodes {
            let rules = self.rules(network, node, elapsed);
            if rules != self.applied[node] {
                network.set_rules(node, &rules)?;
                self.applied[node] = rules;
            }
        }
        Ok(())
    }

    /// Ends the outages and restores all links.
    pub(super) fn heal(&mut self, network: &Network) -> Result<()> {
        self.set_outages(false);
        self.applied.fill(Vec::new());
        (0..self.plan.nodes).try_for_each(|node| network.set_rules(node, &[]))
    }

    /// Deletes the sites' resources, and then stops their servers.
    pub(super) async fn remove_sites(self, client: &Client) -> Result<()> {
        for site in &self.plan.sites {
            eventually("the site is deleted", API_TIMEOUT, async || {
                let status = client.delete(&site.id, &format!("delete-{}", site.id)).await?.status;
                ensure!(status.is_success() || status == 404, "{}: status {status}", site.id);
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    fn rules(&self, network: &Network, node: usize, elapsed: u64) -> Vec<Rule> {
        let mut rules = Vec::new();
        for cut in self.plan.cuts.iter().filter(|cut| cut.node == node) {
            if cut.flaps_every.is_none_or(|period| elapsed % (2 * period) < period) {
                rules.push(self.rule(network, cut.remote, cut.fault));
            }
        }
        for (index, site) in self.plan.sites.iter().enumerate() {
            if self.has_outages
                && let Some(Outage::Unreachable(fault)) = site.outage
            {
                rules.push(self.rule(network, Remote::Site(index), fault));
            }
        }
        rules
    }

    fn rule(&self, network: &Network, remote: Remote, fault: LinkFault) -> Rule {
        let server = |at: SocketAddr| Rule { address: at.ip(), port: Some(at.port()), fault };
        match remote {
            Remote::Node(node) => Rule { address: network.node_address(node), port: None, fault },
            Remote::Site(site) => server(self.servers[site].address(0)),
            Remote::Receiver => server(self.receiver),
        }
    }
}
