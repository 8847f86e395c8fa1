//! Sets up the nodes, targets and clients before the first round.

use std::{fs, net::Ipv4Addr, time::Instant};

use anyhow::{Context, Result};
use harness::{Cluster, Config, Node, cluster::name, config::ListenAddresses};
use rand::{SeedableRng, rngs::StdRng};

use super::Options;
use crate::{
    history::{History, ProcessStart},
    lag::{LagMonitor, prioritize_harness},
    mechanism::{Network, fail_points},
    scenario::{Scenario, Setup},
    testbed::{Testbed, five_nodes},
    workload::{Clients, TargetSet, since},
};

/// Builds the test bed, lets `begin` customise it, and starts the nodes.
///
/// # Errors
///
/// Fails if the nodes do not start or reject the targets.
pub(crate) async fn prepare<F>(
    scenario: &Scenario,
    options: &Options,
    begin: impl FnOnce(&mut Setup<'_>) -> Result<F>,
) -> Result<(Testbed, F)> {
    let network = scenario.network.then(|| Network::new(scenario.nodes)).transpose()?;
    let config = config(scenario);
    let mut cluster = nodes(scenario, options, &config, network.as_ref())?;
    prioritize_harness(&mut cluster.nodes);
    let host = network.as_ref().map_or(Ipv4Addr::LOCALHOST.into(), Network::host);
    let (seed, points) = (options.seed, options.points.clone());
    let mut setup = Setup { nodes: &mut cluster.nodes, config, host, seed, points, consumer: None };
    let fault = begin(&mut setup)?;
    let (config, consumer) = (setup.config, setup.consumer);
    cluster.configure(&config)?;
    for (n, region) in scenario.regions.iter().enumerate() {
        let regional = config.clone().region(region).member(cluster.membership(n, &name(n)));
        cluster.nodes[n].configure(&regional)?;
    }
    let started_at = Instant::now();
    let starts = start(&mut cluster).await?;
    let targets = TargetSet::start(scenario.workload, host).await?;
    let declared = targets.declare(&cluster.nodes[0].client()).await;
    let declared = declared.context("cannot declare the targets")?;
    let moments =
        |[requested, done]: [Instant; 2]| (since(started_at, requested), since(started_at, done));
    let clients = Clients::start(cluster.clients(), scenario.workload, options.seed, started_at);
    let history = History {
        scenario: scenario.name.to_owned(),
        seed: options.seed,
        invariants: scenario.invariants.to_owned(),
        bounds: scenario.bounds(),
        starts,
        declared: declared.into_iter().map(|(id, when)| (id, moments(when))).collect(),
        ..History::default()
    };
    let testbed = Testbed {
        cluster,
        network,
        saved_event_files: Vec::new(),
        consumer,
        targets,
        clients: Some(clients),
        history,
        started_at,
        lags: LagMonitor::start(started_at),
        round: 0,
        protected: None,
        random: StdRng::seed_from_u64(options.seed),
        verbose: options.verbose,
    };
    Ok((testbed, fault))
}

fn config(scenario: &Scenario) -> Config {
    let interval = scenario.workload.interval;
    Config::new().timing(&format!("{interval}ms"), &format!("{}ms", interval * 9 / 10))
}

/// Creates the nodes without starting them.
fn nodes(
    scenario: &Scenario,
    options: &Options,
    config: &Config,
    network: Option<&Network>,
) -> Result<Cluster> {
    let binary = match &options.binary {
        requested if scenario.fail_points => fail_points::binary(requested.as_deref())?,
        Some(binary) => binary.clone(),
        None => harness::binary::path()?,
    };
    let place = |n| {
        network.map_or_else(ListenAddresses::loopback, |net| {
            Ok(ListenAddresses::default_ports(net.node_address(n)))
        })
    };
    let mut cluster = if scenario.nodes == 1 {
        Cluster::single_node(config, binary)?
    } else {
        let places = (0..scenario.nodes).map(place).collect::<Result<_>>()?;
        Cluster::prepare_at(places, config, binary)?
    };
    for (n, node) in cluster.nodes.iter_mut().enumerate() {
        node.keep_quiet();
        // A target cannot tell the checks of a node without a quorum from slots, which invariant P counts.
        if scenario.invariants.contains('P') {
            // A file of its own, because scenarios replace the `alerts` section.
            let directory = node.dir().join("conf.d");
            fs::create_dir_all(&directory)?;
            fs::write(directory.join("slots.yaml"), "alerts: {without_quorum: false}\n")?;
        }
        if let Some(network) = network {
            network.confine(n, node.launcher());
        }
        if !options.points.is_empty() {
            fail_points::arm(node.launcher(), &options.points);
        }
    }
    Ok(cluster)
}

/// Starts all nodes for the first time.
async fn start(cluster: &mut Cluster) -> Result<Vec<ProcessStart>> {
    let started_at = Instant::now();
    if let [node] = &mut cluster.nodes[..] {
        node.launch().await?;
    } else {
        cluster.nodes.iter_mut().try_for_each(Node::start_process)?;
        cluster.bootstrap().await?;
        if cluster.nodes.len() == five_nodes::NODES {
            five_nodes::formed(cluster).await?;
        } else {
            cluster.formed().await?;
        }
    }
    let ready_after = u64::try_from(started_at.elapsed().as_millis()).ok();
    let start = |n| ProcessStart { node: name(n), at: 0, ready_after };
    Ok((0..cluster.nodes.len()).map(start).collect())
}
