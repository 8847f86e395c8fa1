//! Declarations, and the resources that follow from a sequence of polls.

mod returning;

use std::collections::BTreeSet;

use client::Client;
use kit::source::{DiscoveredResource, ResourceLookup};
use model::{
    HealthStatus, Kinds, Millis, ResourceSpec,
    decode::Problems,
    kind::{Kind, open},
    observation::Fault,
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::*;
use crate::{
    inventory::{Inventory, Polled, Target},
    mib::fake::FakeDevice,
    ports::{PollContext, Ports},
    sweep::Found,
    system::System,
    traps::Trap,
};

const KINDS: &[Kind] = &[Kind::of::<Declaration>()];
const PORT: &str = "port:lab:192.0.2.1:eth1";
const DEVICE: &str = "device:lab:192.0.2.1";

fn decode(keys: &Value, origin: Origin) -> Result<ResourceSpec, String> {
    let (defaults, problems) = (Defaults::default(), Problems::default());
    let (kinds, secrets) = (Kinds::new(KINDS), &BTreeSet::from(["key".to_owned()]));
    let decoder =
        SpecDecoder { kinds, defaults: &defaults, origin, node: "n1", region: None, secrets };
    let source =
        json!({"id": "source:lab", "type": "SERVICE", "name": "lab", "check": {"snmp": keys}});
    decoder.decode(&source, "", None, &problems).ok_or_else(|| format!("{:?}", problems.into_vec()))
}

fn settings_of(spec: &ResourceSpec) -> Settings {
    let shared = Shared::new(Client::unrestricted().unwrap());
    let context = CheckContext { spec, origin: Origin::Config };
    Settings::new(open(&spec.check).unwrap(), &shared, context).unwrap()
}

/// An inventory, and the collectors of its device 192.0.2.1.
struct Lab {
    settings: Settings,
    inventory: Inventory,
    device: FakeDevice,
    ports: Ports,
}

impl Lab {
    fn new() -> Self {
        let keys =
            json!({"targets": ["192.0.2.1"], "discover": ["192.0.2.0/24"], "community_file": "c"});
        let settings = settings_of(&decode(&keys, Origin::Config).unwrap());
        let device = FakeDevice::of(
            "1.3.6.1.2.1.1.5.0|4|core\n1.3.6.1.2.1.2.2.1.2.1|4|eth1\n\
             1.3.6.1.2.1.2.2.1.7.1|2|1\n1.3.6.1.2.1.2.2.1.8.1|2|1",
        );
        Self { inventory: Inventory::new(&settings), settings, device, ports: Ports::default() }
    }

    /// Records a poll, and returns the ids that have changed.
    async fn poll(&mut self, is_complete: bool) -> BTreeSet<String> {
        let (selection, started) = (&self.settings.declared.ports, Instant::now());
        let context = PollContext { selection, device_names: &[], has_restarted: false };
        self.ports.poll(&mut self.device, context).await.unwrap();
        let polled = Polled {
            system: System::read(&mut self.device, None, started).await.unwrap(),
            findings: Default::default(),
            ports: is_complete.then_some(&self.ports).ok_or_else(|| "a loop".to_owned()),
            report: Default::default(),
            started,
        };
        self.inventory.responded(&self.settings, &Target::from("192.0.2.1"), polled);
        self.inventory.changed.drain().map(|id| id.to_string()).collect()
    }

    fn get(&self, id: &str) -> DiscoveredResource {
        match self.inventory.lookup(&self.settings, &id.parse().unwrap()) {
            ResourceLookup::Present(found) => *found,
            other => panic!("{id}: {other:?}"),
        }
    }

    /// Returns the status and the cause of a resource's first fault that has an effect.
    fn fault(&self, id: &str) -> Option<(HealthStatus, Option<String>)> {
        self.get(id).sighting.faults.into_iter().find_map(|fault| {
            Some((
                fault.steps.first()?.status,
                fault.because.map(|cause| cause.resource.to_string()),
            ))
        })
    }
}

#[test]
fn the_default_interval_is_a_minute_and_only_the_file_may_name_files() {
    let keys =
        json!({"targets": ["sw1", "[2001:db8::1]:1161", "2001:db8::2"], "community_file": "c"});
    assert_eq!(decode(&keys, Origin::Config).unwrap().interval, Millis::from_secs(60));
    assert!(decode(&keys, Origin::Api).unwrap_err().contains("only the configuration file"));
}

#[test]
fn a_secret_is_paired_with_each_destination() {
    let keys =
        json!({"targets": ["sw1:1161"], "discover": ["192.0.2.0/24"], "community_secret": "key"});
    let used = Kinds::new(KINDS).secrets_used(&decode(&keys, Origin::Api).unwrap().check);
    let used: Vec<_> = used.iter().map(|(name, to)| format!("{name} {to}")).collect();
    assert!(used.iter().any(|one| one.starts_with("key") && one.ends_with("sw1:1161")), "{used:?}");
    assert!(used.iter().any(|one| one.ends_with("192.0.2.1:161")), "{used:?}");
}

#[test]
fn a_declaration_that_cannot_work_is_rejected_with_advice() {
    for (change, expected) in [
        (json!({"targets": null}), "list the devices"),
        (json!({"targets": ["192.0.2.0/24"]}), "under `discover`"),
        (json!({"targets": ["udp://sw1"]}), "host:port"),
        (json!({"targets": ["sw1:0"]}), "host:port"),
        (json!({"targets": ["sw1", "SW1:161"]}), "twice"),
        (json!({"targets": ["192.0.2.1-20"]}), "for a range"),
        (json!({"targets": ["192.0.2.300"]}), "not an IP address"),
        (json!({"community": "public"}), "put the community in a file"),
        (json!({"host": "sw1"}), "use `targets`"),
        (json!({"interval": "30s"}), "next to `snmp`"),
        (json!({"exclude": ["192.0.2.1"]}), "ports.exclude"),
        (json!({"community_file": null}), "is missing"),
        (json!({"community_secret": "key"}), "conflicts with community_file"),
        (json!({"user": "mon"}), "conflicts with `user`"),
        (json!({"version": "v3"}), "needs a `user`"),
        (
            json!({"community_file": null, "user": "mon", "privacy_password_file": "p"}),
            "auth_password",
        ),
        (json!({"traps": "162"}), "0.0.0.0:162"),
    ] {
        let mut keys = json!({"targets": ["sw1"], "community_file": "c"});
        keys.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        let problems = decode(&keys, Origin::Config).unwrap_err();
        assert!(problems.contains(expected), "{change}: {problems}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_port_is_not_announced_again() {
    let mut lab = Lab::new();
    assert!(lab.poll(true).await.contains(PORT));
    assert_eq!(lab.get(PORT).spec.name, "core eth1");
    lab.poll(true).await;
    assert_eq!(lab.poll(true).await, [DEVICE.to_owned()].into());
}

#[tokio::test]
async fn the_ports_of_a_dead_device_are_unknown_because_of_it_until_it_responds() {
    let mut lab = Lab::new();
    lab.poll(true).await;
    let down = Fault::new(Fault::DOWN, "silent").critical(Millis(0));
    lab.inventory.lost(&lab.settings, &Target::from("192.0.2.1"), down, Instant::now());
    assert!(lab.inventory.changed.drain().any(|id| id.as_str() == PORT));
    assert_eq!(lab.fault(DEVICE), Some((HealthStatus::Critical, None)));
    assert_eq!(lab.fault(PORT), Some((HealthStatus::Unknown, Some(DEVICE.to_owned()))));
    assert!(lab.poll(true).await.contains(PORT));
    assert_eq!((lab.fault(DEVICE), lab.fault(PORT)), (None, None));
}

#[tokio::test]
async fn failed_walks_remove_no_port_and_the_third_makes_it_unknown() {
    let mut lab = Lab::new();
    for is_complete in [true, false, false] {
        lab.poll(is_complete).await;
        assert_eq!(lab.fault(PORT), None);
    }
    assert!(lab.poll(false).await.contains(PORT));
    assert_eq!(lab.fault(PORT), Some((HealthStatus::Unknown, Some(DEVICE.to_owned()))));
    assert_eq!(lab.fault(DEVICE), Some((HealthStatus::Unknown, None)));
}

#[tokio::test(start_paused = true)]
async fn a_port_that_leaves_the_table_is_removed_unless_it_is_an_uplink() {
    let mut lab = Lab::new();
    lab.settings.declared.ports = serde_json::from_value(json!({"uplinks": ["wan*"]})).unwrap();
    let [card, wan, renamed] = ["card", "wan", "wan-old"].map(|name| PORT.replace("eth1", name));
    let is_gone = |lab: &Lab, id: &str| {
        lab.inventory.lookup(&lab.settings, &id.parse().unwrap()) == ResourceLookup::Gone
    };
    let row = |index, name, status| {
        format!("1.3.6.1.2.1.2.2.1.2.{index}|4|{name}\n1.3.6.1.2.1.2.2.1.8.{index}|2|{status}\n")
    };
    let without = lab.device.clone();
    lab.device.set(&[row(2, "card", 1), row(3, "wan", 1), row(4, "wan-old", 1)].concat());
    lab.poll(true).await;
    lab.device = without;
    lab.device.set(&row(4, "wan-new", 1));
    for _ in 0..4 {
        lab.poll(true).await;
    }
    assert!(is_gone(&lab, &card) && is_gone(&lab, &renamed));
    assert_eq!(lab.fault(&wan), Some((HealthStatus::Critical, None)));
    lab.device.set(&row(5, "card", 2));
    lab.poll(true).await;
    tokio::time::advance(std::time::Duration::from_secs(25 * 3_600)).await;
    lab.poll(true).await;
    assert_eq!(lab.fault(&card), Some((HealthStatus::Warning, None)));
    assert!(is_gone(&lab, &wan));
}

#[tokio::test(start_paused = true)]
async fn a_stored_fault_of_load_stays_until_there_are_rates() {
    let mut lab = Lab::new();
    lab.poll(true).await;
    let spec = lab.get(PORT).spec;
    for device in lab.inventory.devices.values_mut() {
        device.port_memory.inherit(&spec, ["load"].into_iter());
    }
    assert_eq!(lab.inventory.lookup(&lab.settings, &spec.id), ResourceLookup::Unknown);
    tokio::time::advance(std::time::Duration::from_secs(60)).await;
    assert!(lab.poll(true).await.contains(PORT));
    assert_eq!(lab.fault(PORT), None);
}

#[tokio::test]
async fn a_trap_explains_a_change_but_does_not_decide_it() {
    let mut lab = Lab::new();
    lab.poll(true).await;
    let (sender, explanation) = ([192, 0, 2, 1].into(), "linkDown trap".to_owned());
    let trap = Trap { sender, origin: None, if_index: Some(1), explanation };
    lab.inventory.devices.values_mut().for_each(|device| device.receive(&trap));
    lab.poll(true).await;
    assert_eq!(lab.fault(PORT), None);
    lab.device.set("1.3.6.1.2.1.2.2.1.8.1|2|2");
    lab.poll(true).await;
    assert!(lab.get(PORT).sighting.faults[0].reason.ends_with("(linkDown trap)"));
}

#[test]
fn a_trap_belongs_to_its_origin_or_its_sender_unless_several_devices_list_that_address() {
    let address = |last: u8| std::net::IpAddr::from([192, 0, 2, last]);
    // Each device is polled at N, and lists N + 10 and 99.
    let cases = [
        (2, Some(1), "1"),
        (2, Some(50), "2"),
        (50, Some(12), "2"),
        (11, None, "1"),
        (99, None, ""),
    ];
    for (sender, origin, expected) in cases {
        let Lab { settings, mut inventory, .. } = Lab::new();
        let found = Found { address: [192, 0, 2, 2].into(), identity: None, is_shared: false };
        inventory.discover(&settings, vec![found]);
        for (last, device) in (11..).zip(inventory.devices.values_mut()) {
            device.addresses = vec![address(last), address(99)];
        }
        let (sender, origin) = (address(sender), origin.map(address));
        let trap = Trap { sender, origin, if_index: None, explanation: String::new() };
        crate::traps::deliver(&mut inventory, &settings, &crate::traps::Arrival::Trap(trap));
        let reached = inventory.devices.iter().filter(|(_, device)| device.recent_trap().is_some());
        assert_eq!(reached.map(|(target, _)| &target[8..]).collect::<String>(), expected);
    }
}

#[test]
fn the_addresses_of_one_device_are_merged() {
    let Lab { settings, mut inventory, .. } = Lab::new();
    let found = |(last, identity): (u8, Option<&str>)| Found {
        address: [192, 0, 2, last].into(),
        identity: identity.map(|name| name.as_bytes()[0].into()),
        is_shared: false,
    };
    let first =
        [(1, Some("a")), (2, Some("a")), (3, Some("b")), (4, Some("b")), (5, None), (6, None)];
    inventory.discover(&settings, first.map(found).into());
    // The polled address of `b` is silent now.
    inventory.discover(&settings, vec![found((4, Some("b")))]);
    let targets: Vec<_> = inventory.devices.keys().map(|target| &**target).collect();
    assert_eq!(targets, ["192.0.2.1", "192.0.2.3", "192.0.2.5", "192.0.2.6"]);
    // A virtual address has moved from `a` to another router.
    inventory.discover(&settings, [(1, Some("b")), (2, Some("a"))].map(found).into());
    assert!(inventory.devices.contains_key("192.0.2.2"));
}
