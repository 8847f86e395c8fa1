//! Tests of the topology, on networks of devices with one-letter names.

use std::time::Duration;

use model::{Millis, ResourceSpec, ResourceType, observation::SourceObservation};

use super::*;

fn device_id(name: char) -> ResourceId {
    format!("device:s:{name}").parse().unwrap()
}

fn chassis(name: char) -> String {
    format!("02:00:00:00:00:{:02x}", u32::from(name))
}

/// A network in which cable `n` joins the ports named `n` of two devices.
struct Network {
    topology: Topology,
    cables: Vec<[char; 2]>,
    cut: Vec<usize>,
    dead: String,
    now: Instant,
}

impl Network {
    /// Takes cables such as `ab bc`, and polls every device.
    fn new(cables: &str, roots: &[String]) -> Self {
        let ends = |cable: &str| [0, 1].map(|n| cable.chars().nth(n).unwrap());
        let cables = cables.split(' ').map(ends).collect();
        let (topology, now) = (Topology::new(roots, "m"), Instant::now());
        let mut network = Self { topology, cables, cut: Vec::new(), dead: String::new(), now };
        network.poll_all();
        network
    }

    fn names(&self) -> BTreeSet<char> {
        self.cables.iter().flatten().copied().filter(|name| *name != 'm').collect()
    }

    fn report(&self, name: char) -> Report {
        let (mut ports, mut neighbors) = (Vec::new(), Vec::new());
        for (n, ends) in self.cables.iter().enumerate().filter(|(_, ends)| ends.contains(&name)) {
            let other = ends[usize::from(ends[0] == name)];
            let id: ResourceId = format!("port:s:{name}:{n}").parse().unwrap();
            let is_up = !self.cut.contains(&n) && !self.dead.contains(other);
            neighbors.extend(is_up.then(|| Neighbor {
                local_port: id.clone(),
                chassis: chassis(other),
                addresses: Vec::new(),
                name: other.to_string(),
                port_id: n.to_string(),
                port_description: String::new(),
            }));
            let state = if is_up { LinkState::Up } else { LinkState::Failed };
            let names = std::array::from_fn(|_| n.to_string().into());
            ports.push(PortRef { id, if_index: 0, names, mac: None, state });
        }
        let (names, chassis) = (vec![name.to_string()], chassis(name));
        Report { names, address: None, chassis, ports, neighbors: neighbors.into() }
    }

    fn poll(&mut self, name: char) -> Changes {
        self.now += Duration::from_millis(100);
        let is_dead = self.dead.contains(name);
        let outcome = if is_dead { Outcome::Down } else { Outcome::Responded(self.report(name)) };
        self.topology.update(&device_id(name), outcome, self.now, self.now)
    }

    fn poll_all(&mut self) {
        for name in self.names().into_iter().chain(self.names()) {
            self.poll(name);
        }
    }

    /// Returns a resource that is down, unless it waits.
    fn lookup(&self, id: &ResourceId) -> Option<DiscoveredResource> {
        self.lookup_with(id, Fault::DOWN, &[])
    }

    fn lookup_with(
        &self,
        id: &ResourceId,
        fault: &str,
        inherited: &[ResourceId],
    ) -> Option<DiscoveredResource> {
        let spec = ResourceSpec::fed(id.clone(), ResourceType::NetworkDevice, "n", "f");
        let found = DiscoveredResource {
            spec: ResourceSpec { depends_on_any: inherited.to_vec(), ..spec },
            sighting: SourceObservation::default().with(Fault::new(fault, "").critical(Millis(0))),
            recheck_after: None,
            settle_time: None,
            machine: None,
        };
        match self.topology.complete(found) {
            ResourceLookup::Present(found) => Some(*found),
            _ => None,
        }
    }

    /// Returns the devices and ports that are reported as down and are not suppressed.
    fn pages(&self) -> Vec<String> {
        let devices = &self.topology.devices;
        let is_down =
            |id: &ResourceId| reach(devices, id) == Reach::Down && self.lookup(id).is_some();
        let responding = devices.values().filter(|device| device.reach == Reach::Responding);
        let ports = responding.flat_map(|device| &device.report.ports);
        let ports = ports.filter(|port| port.state == LinkState::Failed).map(|port| &port.id);
        let down = devices.keys().filter(|id| is_down(id)).chain(ports);
        let pages = down.filter_map(|id| self.lookup(id)).filter(|found| {
            let parents = &found.spec.depends_on_any;
            found.sighting.faults[0].because.is_none()
                && (parents.is_empty() || !parents.iter().all(is_down))
        });
        pages.map(|found| found.spec.id.to_string()).collect()
    }

    /// Starts another run of the source. Returns the stored ports, which it has yet to inherit.
    fn restart(&mut self) -> Vec<Arc<Resource>> {
        let rows = self.topology.links.iter().map(|(port, link)| {
            let mut spec = self.lookup(port).unwrap().spec;
            spec.labels.insert("device", link.device.as_str().into());
            Arc::new(Resource::detached(Arc::new(spec)))
        });
        let rows = rows.collect();
        self.topology = Topology::new(&[], "m");
        rows
    }

    fn inherit(&mut self, rows: &[Arc<Resource>]) -> Changes {
        self.now += Duration::from_millis(100);
        self.topology.inherit(rows, |_| true, self.now)
    }

    fn parents(&self, name: char) -> Vec<ResourceId> {
        self.lookup(&device_id(name)).unwrap().spec.depends_on_any
    }

    fn pages_without(&mut self, dead: &str) -> Vec<String> {
        self.dead = dead.to_owned();
        self.poll_all();
        self.pages()
    }
}

#[test]
fn dead_switch_is_one_page_in_every_order_of_polls() {
    for order in 0..4_usize.pow(4) {
        let mut network = Network::new("ma ab ab bc cd", &[]);
        network.dead = "bcd".to_owned();
        let first = (0..4).map(|position| ['a', 'b', 'c', 'd'][order >> (2 * position) & 3]);
        for name in first.chain("dcbaa".chars()) {
            network.poll(name);
            let pages = network.pages();
            assert!(pages.is_empty() || pages == ["device:s:b"], "order {order}: {pages:?}");
        }
        assert_eq!(network.pages(), ["device:s:b"], "order {order}");
    }
}

#[test]
fn one_of_two_uplinks_pages_at_its_near_end_and_suppresses_no_device() {
    let mut network = Network::new("mc cb cb", &[]);
    network.cut.push(1);
    assert_eq!(network.poll('b').devices_to_poll, BTreeSet::from([device_id('c')]));
    network.poll_all();
    assert_eq!(network.pages(), ["port:s:c:1"]);
    assert_eq!(network.pages_without("b"), ["device:s:b"]);
}

#[test]
fn device_that_another_path_reaches_pages_for_itself() {
    let ring = || Network::new("ma ab bc cd de ea", &[]);
    assert_eq!(ring().pages_without("bc"), ["device:s:b", "device:s:c"]);
    assert_eq!(ring().pages_without("bcd"), ["device:s:b", "device:s:d"]);
}

#[test]
fn root_is_configured_or_faces_the_monitor_or_has_the_most_neighbours() {
    assert_eq!(Network::new("ab bc cm", &["A".to_owned()]).pages_without("abc"), ["device:s:a"]);
    assert_eq!(Network::new("ab bc cm", &[]).pages_without("abc"), ["device:s:c"]);
    assert_eq!(Network::new("ab bc", &[]).pages_without("abc"), ["device:s:b"]);
    // The monitor is in fact attached to `a`.
    assert_eq!(Network::new("ab bc cd ce", &[]).pages_without("bcde"), ["device:s:b"]);
}

#[test]
fn any_outage_in_a_mesh_pages_and_creates_no_cycle() {
    for dead in 1..32 {
        let mut network = Network::new("ab bc cd de ea bd ac", &[]);
        network.dead =
            "abcde".char_indices().filter(|(n, _)| dead >> n & 1 == 1).map(|c| c.1).collect();
        network.poll_all();
        assert!(!network.pages().is_empty(), "{}", network.dead);
        let parents = &network.topology.orientation.parents;
        let mut ancestors: BTreeSet<_> = parents.keys().collect();
        for _ in 0..5 {
            ancestors = ancestors.iter().filter_map(|id| parents.get(*id)).flatten().collect();
        }
        assert!(ancestors.is_empty(), "{}: {parents:?}", network.dead);
    }
}

#[test]
fn links_are_restored_from_labels_while_their_devices_are_down() {
    let mut network = Network::new("ma ab bc", &[]);
    let rows = network.restart();
    network.inherit(&rows);
    assert_eq!(network.pages_without("bc"), ["device:s:b"]);
}

#[test]
fn lost_link_waits_for_its_neighbour_if_the_first_poll_precedes_the_stored_links() {
    let mut network = Network::new("ma ab ab", &[]);
    let rows = network.restart();
    network.dead = "b".to_owned();
    network.poll('a');
    network.inherit(&rows);
    assert_eq!(network.pages(), [""; 0]);
    network.poll('b');
    assert_eq!(network.pages(), [""; 0]);
    network.poll('a');
    assert_eq!(network.pages(), ["device:s:b"]);
}

#[test]
fn stored_link_identifies_a_dead_neighbour_whose_entry_has_not_expired() {
    let mut network = Network::new("ma ab", &[]);
    let (rows, neighbors) = (network.restart(), network.report('a').neighbors);
    network.dead = "b".to_owned();
    let outcome = Outcome::Responded(Report { neighbors, ..network.report('a') });
    network.topology.update(&device_id('a'), outcome, network.now, network.now);
    network.inherit(&rows);
    assert_eq!(network.pages(), [""; 0]);
    assert_eq!(network.pages_without("b"), ["device:s:b"]);
}

#[test]
fn cut_cable_pages_after_the_poll_that_its_stored_link_requests() {
    let mut network = Network::new("ma ab ab", &[]);
    let rows = network.restart();
    network.cut = vec![1];
    network.poll('a');
    assert_eq!(network.inherit(&rows).devices_to_poll, BTreeSet::from([device_id('b')]));
    network.poll('b');
    network.poll('a');
    assert_eq!(network.pages(), ["port:s:a:1"]);
}

#[test]
fn wait_for_a_neighbour_that_is_never_polled_ends() {
    let mut network = Network::new("ab", &[]);
    network.dead = "b".to_owned();
    network.poll('b');
    assert!(network.pages().is_empty());
    network.now += Duration::from_secs(60);
    assert!(network.poll('b').resources.contains(&device_id('b')));
    assert_eq!(network.pages(), ["device:s:b"]);
}

#[test]
fn neighbour_is_matched_by_chassis_then_address_then_name() {
    let address = IpAddr::from([192, 0, 2, 3]);
    for (chassis, addresses, name, expected) in [
        (&*chassis('b'), vec![address], "d", Some('b')),
        ("", vec![address], "d", Some('c')),
        ("", vec![], "D.example.com", Some('d')),
        ("serial number", vec![address], "d", Some('c')),
        ("02:00:00:00:00:01", vec![address], "d", Some('c')),
        (&*chassis('z'), vec![address], "d", None),
    ] {
        let mut network = Network::new("ab bc cd", &[]);
        let (mut a, now) = (network.report('a'), network.now);
        let (chassis, name) = (chassis.to_owned(), name.to_owned());
        a.neighbors = [Neighbor { chassis, addresses, name, ..a.neighbors[0].clone() }].into();
        let (port, mut c) =
            (a.ports[0].id.clone(), Report { address: Some(address), ..network.report('c') });
        c.ports[0].mac = Some([2, 0, 0, 0, 0, 1]);
        network.topology.update(&device_id('c'), Outcome::Responded(c), now, now);
        network.topology.update(&device_id('a'), Outcome::Responded(a), now, now);
        assert_eq!(network.topology.links[&port].neighbor, expected.map(device_id));
    }
}

#[test]
fn device_that_has_outlasted_its_parent_pages_for_itself() {
    // The monitor also reaches `c` through a switch that it does not poll.
    let mut network = Network::new("ma ab bc cd de df dg", &[]);
    assert_eq!(network.pages_without("b"), ["device:s:b"]);
    assert_eq!(network.pages_without("bcdefg"), ["device:s:b", "device:s:c"]);
    assert!(network.pages_without("").is_empty());
    assert_eq!(network.pages_without("bcdefg"), ["device:s:b"]);
}

#[test]
fn maintenance_of_a_parent_hides_neither_a_full_disk_nor_an_outage_beside_another_path() {
    let mut network = Network::new("ma ab bc cd de ea", &[]);
    assert_eq!(network.parents('c'), [device_id('b')]);
    assert!(
        network.lookup_with(&device_id('c'), "disk", &[]).unwrap().spec.depends_on_any.is_empty()
    );
    network.pages_without("c");
    assert!(network.parents('c').is_empty());
}

#[test]
fn device_without_derived_parents_has_those_of_its_source() {
    let (network, routers) = (Network::new("ma ab", &[]), [device_id('x'), device_id('y')]);
    let parents = |name| {
        network.lookup_with(&device_id(name), Fault::DOWN, &routers).unwrap().spec.depends_on_any
    };
    assert_eq!((parents('a'), parents('b')), (routers.to_vec(), vec![device_id('a')]));
}

#[test]
fn device_is_not_its_own_neighbour() {
    assert!(Network::new("aa", &[]).topology.links.is_empty());
}

#[test]
fn large_network_batches_changes_and_reports_no_outage_before_its_cause() {
    let mut network = Network::new("ma ab bc", &[]);
    for n in 0..MIN_DEVICES_TO_BATCH {
        network
            .topology
            .devices
            .insert(format!("device:s:{n}").parse().unwrap(), Device::default());
    }
    network.dead = "bc".to_owned();
    network.topology.next_derivation = Some(network.now + BATCH_INTERVAL);
    network.poll_all();
    assert!(network.pages().is_empty());
    network.now += BATCH_INTERVAL;
    assert!(network.poll('a').resources.contains(&device_id('b')));
    assert_eq!(network.pages(), ["device:s:b"]);
}
