//! Derives links between services from the hosts' series and the declared resources, without any I/O.
//!
//! Invariant: accepting all suggestions creates no cycle, and makes no host depend on a service that it uses.

use std::{
    collections::{BTreeMap, HashSet},
    net::SocketAddr,
};

use api_types::dependencies::Status;
use model::{ResourceId, ResourceSpec};
use promql::Series;
use series::Labels;

use super::{
    cycles::Components,
    network::{CONNECTIONS, Machine, Network, Server, claim, parse_ip},
    processes::{Containers, Process},
    services::Services,
};

/// The connections of these programs are checks, or forward those of other clients.
const IGNORED_PROGRAMS: [&str; 3] = ["bellwether", "bellwether-agent", "docker-proxy"];

type PeerKey<'a> = (Machine<'a>, Process<'a>, SocketAddr);

/// One end of a link. Unknown parts are absent or empty.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct End<'a> {
    pub(super) service: Option<&'a ResourceSpec>,
    pub(super) host: Option<&'a ResourceSpec>,
    pub(super) process: &'a str,
}

impl<'a> End<'a> {
    /// Returns the most specific resource.
    pub(super) fn resource(&self) -> Option<&'a ResourceSpec> {
        self.service.or(self.host)
    }
}

/// The connections of one program to one address.
#[derive(Debug)]
pub(super) struct Link<'a> {
    pub(super) client: End<'a>,
    pub(super) server: End<'a>,
    /// `None` for requests that a profile has seen.
    pub(super) address: Option<SocketAddr>,
    pub(super) connections: u64,
    pub(super) status: Status,
}

impl<'a> Link<'a> {
    pub(super) fn involves(&self, id: &ResourceId) -> bool {
        let specs = [self.client, self.server].map(|end| [end.service, end.host]);
        specs.iter().flatten().flatten().any(|spec| spec.id == *id)
    }

    /// Removes hidden hosts with their processes. Returns false if the whole link is hidden.
    pub(super) fn restrict(&mut self, is_visible: impl Fn(&ResourceSpec) -> bool) -> bool {
        // An address that belongs to no resource is data of the client's host.
        let needed = [self.client.resource(), self.server.resource().or(self.client.host)];
        for end in [&mut self.client, &mut self.server] {
            if !end.host.is_some_and(&is_visible) {
                (end.host, end.process) = (None, "");
            }
        }
        needed.into_iter().all(|spec| spec.is_some_and(&is_visible))
    }

    /// Returns the dependent and its dependency, if the link can be expressed as `depends_on`.
    fn edge(&self) -> Option<(&'a ResourceSpec, &'a ResourceId)> {
        let (client, server) = (self.client.service?, self.server.resource()?);
        (client.id != server.id).then_some((client, &server.id))
    }
}

/// The connections of one process to one address.
#[derive(Default)]
struct Peer {
    connections: u64,
    is_current: bool,
    /// False if only closed connections were seen.
    was_open: bool,
}

/// Returns all links, suggestions first. Series of machines without a `host` check are ignored. `current` has the
/// labels of those series that have not ended.
pub(super) fn discover<'a>(
    series: &'a [Series],
    current: &HashSet<Labels>,
    specs: &[&'a ResourceSpec],
    only_node: Option<Machine<'a>>,
    calls: &[(ResourceId, ResourceId)],
) -> Vec<Link<'a>> {
    let (hosts, containers) = (Services::hosts_of(specs), Containers::of(series));
    let series = series.iter().filter(|one| hosts.contains_key(&Machine::of_series(&one.labels)));
    let series: Vec<&Series> = series.collect();
    // Addresses move between machines and containers. Only a current connection leads to the current owner.
    let labels = || series.iter().map(|one| &one.labels);
    let taken: HashSet<_> = current.iter().map(claim).collect();
    let is_valid = |labels: &&Labels| current.contains(*labels) || !taken.contains(&claim(labels));
    let now = Network::of(labels().filter(is_valid), &containers);
    let earlier = Network::of(labels(), &containers);
    let services = Services::new(hosts, specs, &now, only_node);
    let link = |(key, peer): (PeerKey<'a>, Peer)| {
        link(if peer.is_current { &now } else { &earlier }, &services, key, &peer)
    };
    let peers = peers(&series, current, &containers);
    let mut links: Vec<Link<'a>> = peers.into_iter().filter_map(link).collect();
    links.extend(of_calls(calls, specs));
    set_statuses(&mut links, specs);
    links.sort_by_key(|link| (link.status, link.client.resource().map(|spec| &spec.id)));
    links
}

fn of_calls<'a>(calls: &[(ResourceId, ResourceId)], specs: &[&'a ResourceSpec]) -> Vec<Link<'a>> {
    let candidates = specs.iter().filter(|_| !calls.is_empty());
    let by_id: BTreeMap<_, _> = candidates.map(|spec| (&spec.id, *spec)).collect();
    let end = |id: &ResourceId| Some(End { service: Some(*by_id.get(id)?), ..End::default() });
    let links = calls.iter().filter_map(|(from, to)| {
        Some(Link {
            client: end(from)?,
            server: end(to)?,
            address: None,
            connections: 0,
            status: Status::Observed,
        })
    });
    links.collect()
}

fn peers<'a>(
    series: &[&'a Series],
    current: &HashSet<Labels>,
    containers: &Containers<'a>,
) -> BTreeMap<PeerKey<'a>, Peer> {
    let mut peers: BTreeMap<_, Peer> = BTreeMap::new();
    for Series { labels, samples } in series {
        let Some((address, (_, count))) = remote(labels).zip(samples.floats().next()) else {
            continue;
        };
        // A renamed host or a replaced container has reported the same connections in two series.
        let key = (Machine::of_series(labels), containers.process(labels), address);
        let peer = peers.entry(key).or_default();
        peer.connections = peer.connections.max(count as u64);
        peer.is_current |= current.contains(labels);
        peer.was_open |= labels.get("state") != "closed";
    }
    peers
}

fn remote(labels: &Labels) -> Option<SocketAddr> {
    if labels.name() != CONNECTIONS || IGNORED_PROGRAMS.contains(&labels.get("process")) {
        return None;
    }
    let (ip, port) = (parse_ip(labels.get("remote_address"))?, labels.get("remote_port"));
    Some(SocketAddr::new(ip, port.parse().ok()?))
}

fn link<'a>(
    network: &Network<'a>,
    services: &Services<'a>,
    (machine, process, address): PeerKey<'a>,
    peer: &Peer,
) -> Option<Link<'a>> {
    let (service, host) = (services.of_process(machine, process), services.host(machine));
    let client = End { service, host, process: process.name };
    let server = server(network, services, machine, address)?;
    // Checks leave closed connections too, and those have no process by which to recognize them.
    let agent = host.and_then(|host| host.probe_agent.as_deref());
    let may_be_check = server.resource().is_none_or(|spec| spec.probe_agent.as_deref() == agent);
    let (connections, status) = (peer.connections, Status::Observed);
    (peer.was_open || !process.name.is_empty() || !may_be_check).then_some(Link {
        client,
        server,
        address: Some(address),
        connections,
        status,
    })
}

/// Returns `None` if the address is that of a client.
fn server<'a>(
    network: &Network<'a>,
    services: &Services<'a>,
    from: Machine<'a>,
    to: SocketAddr,
) -> Option<End<'a>> {
    let server = network.resolve(Some(from), to);
    let mut service = services.of_server(server);
    if let Server::Listener { machine, process, .. } = server {
        return Some(End { service, host: services.host(machine), process: process.name });
    }
    if !network.is_local(from, to.ip()) {
        service = service.or_else(|| services.of_server(Server::Address(None, to)));
    }
    (service.is_some() || !network.is_client(from, to)).then_some(End { service, ..End::default() })
}

fn set_statuses(links: &mut [Link<'_>], specs: &[&ResourceSpec]) {
    let declared = specs.iter().flat_map(|spec| spec.parents().map(|id| (&spec.id, id)));
    let discovered = links.iter().filter_map(Link::edge).map(|(client, id)| (&client.id, id));
    let components = Components::of(declared.chain(discovered));
    for link in links {
        link.status = match link.edge() {
            None => Status::Observed,
            Some((client, id)) if client.parents().any(|parent| parent == id) => Status::Declared,
            Some((client, id)) if components.are_connected(&&client.id, &id) => Status::Cycle,
            Some(_) => Status::Suggested,
        };
    }
}
