//! Tests of the health collector against devices in memory.

mod hardware;
mod missing;

use model::HealthStatus;
use serde_json::{Value, from_value, json};

use super::*;
use crate::{
    mib::fake::FakeDevice,
    ports::{PollContext, Selection},
};

const STORAGE: &str = "1.3.6.1.2.1.25.2.3.1";
const CPU: &str = "1.3.6.1.2.1.25.3.3.1.2";
const SENSOR: &str = "1.3.6.1.2.1.99.1.1.1";
const BGP: &str = "1.3.6.1.2.1.15.3.1";
const OSPF: &str = "1.3.6.1.2.1.14.10.1";
/// The enterprise for examples (RFC 5612).
const EXAMPLE: &str = "1.3.6.1.4.1.32473";

struct Fixture {
    device: FakeDevice,
    health: Health,
    now: Instant,
    has_restarted: bool,
}

impl Fixture {
    fn new(enterprise: u32) -> Self {
        Self::with(enterprise, json!([]))
    }

    fn with(enterprise: u32, profiles: Value) -> Self {
        let system =
            format!("1.3.6.1.2.1.1.2.0|6|1.3.6.1.4.1.{enterprise}.1\n1.3.6.1.2.1.1.3.0|67|9000000");
        let health = Health::new(from_value(profiles).unwrap());
        Self { device: FakeDevice::of(&system), health, now: Instant::now(), has_restarted: false }
    }

    /// Sets cells of one row, written as `column=value,…`.
    fn row(&mut self, entry: &str, index: &str, cells: &str) {
        for (column, value) in cells.split(',').filter_map(|cell| cell.split_once('=')) {
            let tag = if value.parse::<i32>().is_ok() { 2 } else { 4 };
            self.device.set(&format!("{entry}.{column}.{index}|{tag}|{value}"));
        }
    }

    fn storage(&mut self, index: u32, kind: u32, name: &str, (used, size): (i64, i64)) {
        let cells = format!("2=1.3.6.1.2.1.25.2.1.{kind},3={name},4=1024,5={size},6={used}");
        self.row(STORAGE, &index.to_string(), &cells);
    }

    fn port(&mut self, index: u32, name: &str, is_up: bool) {
        let status = if is_up { 1 } else { 2 };
        self.row("1.3.6.1.2.1.2.2.1", &index.to_string(), &format!("2={name},3=6,7=1,8={status}"));
    }

    async fn poll_after(&mut self, minutes: u64) -> Findings {
        self.now += Duration::from_secs(60 * minutes);
        let mut system = System::read(&mut self.device, None, self.now).await.unwrap();
        system.has_restarted = std::mem::take(&mut self.has_restarted);
        let mut ports = Ports::default();
        let context = PollContext {
            selection: &Selection::default(),
            device_names: &[],
            has_restarted: false,
        };
        ports.poll(&mut self.device, context).await.unwrap();
        self.device.requested.clear();
        let _ = self.health.poll(&mut self.device, &system, self.now).await;
        self.health.findings(&ports, self.now)
    }

    async fn poll(&mut self) -> Findings {
        self.poll_after(1).await
    }
}

fn faults(findings: &Findings) -> Vec<String> {
    let level = |status| if status == HealthStatus::Critical { "CRITICAL" } else { "WARNING" };
    let all = findings.faults.iter();
    all.map(|fault| format!("{} {}", level(fault.steps[0].status), fault.reason)).collect()
}

#[tokio::test]
async fn missing_tables_yield_nothing_and_cost_nothing_until_the_next_inventory() {
    let mut fixture = Fixture::new(9);
    let findings = fixture.poll().await;
    assert_eq!((findings.metrics.iter().count(), findings.faults.len()), (0, 0));
    assert_eq!(findings.samples.text, "");
    fixture.device.set(&format!("{CPU}.1|2|95\n{CPU}.2|2|90"));
    fixture.poll().await;
    assert_eq!(fixture.device.requested.len(), 0);
    let findings = fixture.poll_after(60).await;
    assert_eq!(findings.metrics.cpu_usage_percent, Some(92.5));
    assert_eq!(faults(&findings), ["WARNING CPU usage is 90 % or more"]);
    assert!(findings.samples.text.contains("hrProcessorLoad{hrDeviceIndex=\"2\"} 90\n"));
    fixture.poll().await;
    assert_eq!(fixture.device.requested.len(), 2);
}

#[tokio::test]
async fn an_agent_that_has_just_started_gets_another_inventory_soon() {
    let mut fixture = Fixture::new(8072);
    fixture.device.set("1.3.6.1.2.1.1.3.0|67|500");
    fixture.poll().await;
    fixture.device.set(&format!("{CPU}.1|2|7"));
    assert_eq!(fixture.poll().await.metrics.cpu_usage_percent, Some(7.0));
}

#[tokio::test]
async fn reclaimable_memory_is_not_used_memory() {
    let mut fixture = Fixture::new(8072);
    fixture.storage(1, 2, "Physical memory", (980, 1_000));
    assert_eq!(faults(&fixture.poll().await), ["CRITICAL memory usage is 97 % or more"]);
    fixture.row("1.3.6.1.4.1.2021.4", "0", "5=1000,6=20,14=30,15=450");
    assert_eq!(fixture.poll_after(60).await.metrics.memory_usage_percent, Some(50.0));
    fixture.storage(6, 1, "Memory buffers", (80, 1_000));
    fixture.storage(7, 1, "Cached memory", (500, 500));
    assert_eq!(fixture.poll().await.metrics.memory_usage_percent, Some(40.0));
    fixture.storage(11, 1, "Available memory", (0, 750));
    let findings = fixture.poll().await;
    assert_eq!((findings.metrics.memory_usage_percent, findings.faults.len()), (Some(25.0), 0));
}

#[tokio::test]
async fn only_disks_that_can_fill_up_cause_faults() {
    let mut fixture = Fixture::new(8072);
    fixture.storage(1, 4, "/snap/core/1", (50, 50));
    fixture.storage(2, 4, "/image", (50, 50));
    fixture.row("1.3.6.1.2.1.25.3.8.1", "9", "5=2,7=2");
    fixture.storage(3, 4, "D:", (0, 0));
    fixture.storage(4, 7, "E:", (50, 50));
    fixture.storage(5, 9, "flash", (88, 100));
    fixture.storage(6, 4, "/large", (1 << 30, -(1 << 31)));
    let findings = fixture.poll().await;
    assert_eq!((findings.metrics.disk_usage_percent, findings.faults.len()), (Some(88.0), 0));
    fixture.storage(7, 4, "C: Label: Serial Number 1", (85, 100));
    fixture.storage(8, 4, "/var", (104, 100));
    let expected =
        ["CRITICAL disk /var is 95 % full or more", "WARNING disk C: is 85 % full or more"];
    assert_eq!(faults(&fixture.poll().await), expected);
}

#[tokio::test]
async fn a_vendors_objects_take_precedence_and_other_pools_are_ignored() {
    let mut fixture = Fixture::new(9);
    fixture.device.set(&format!("{CPU}.1|2|99\n1.3.6.1.4.1.9.9.109.1.1.1.1.8.1|66|11"));
    fixture.row("1.3.6.1.4.1.9.9.48.1.1.1", "1", "2=Processor,5=30,6=90");
    fixture.row("1.3.6.1.4.1.9.9.48.1.1.1", "2", "2=I/O,5=99,6=1");
    fixture.row("1.3.6.1.4.1.9.9.13.1.4.1", "1", "2=Rear,3=1");
    fixture.row("1.3.6.1.4.1.9.9.13.1.4.1", "2", "2=Spare,3=5");
    let Findings { metrics, faults: none, .. } = fixture.poll().await;
    assert_eq!((metrics.cpu_usage_percent, metrics.memory_usage_percent), (Some(11.0), Some(25.0)));
    assert_eq!(none, []);
    fixture.row("1.3.6.1.4.1.9.9.13.1.4.1", "1", "3=6");
    assert_eq!(faults(&fixture.poll().await), ["WARNING fan \"Rear\": not functioning"]);
}

#[tokio::test]
async fn a_percentage_is_found_inside_a_text() {
    let mut fixture = Fixture::new(4413);
    let text = "  5 Secs ( 99.9%)  60 Secs ( 50.0%)  300 Secs (  7.25%)";
    fixture.device.set(&format!("1.3.6.1.4.1.4413.1.1.1.1.4.9.0|4|{text}"));
    assert_eq!(fixture.poll().await.metrics.cpu_usage_percent, Some(7.25));
}

#[tokio::test]
async fn a_sensor_is_scaled_and_broken_only_if_it_has_worked() {
    let mut fixture = Fixture::new(8072);
    fixture.row(SENSOR, "1", "1=8,2=9,3=1,4=413,5=1");
    fixture.row(SENSOR, "2", "1=8,2=8,3=0,4=39000,5=1");
    fixture.row(SENSOR, "3", "1=8,2=9,3=0,4=150,5=2");
    fixture.row(SENSOR, "4", "1=4,2=9,3=0,4=0,5=3");
    let findings = fixture.poll().await;
    let metrics =
        [("sensors_total", 4.0), ("sensors_unavailable", 1.0), ("temperature_celsius", 41.3)];
    assert_eq!((findings.metrics.iter().collect(), findings.faults.len()), (metrics.to_vec(), 0));
    fixture.row(SENSOR, "1", "5=3");
    assert_eq!(faults(&fixture.poll().await), ["WARNING sensor 1 is not operational"]);
}

#[tokio::test]
async fn a_temperature_is_compared_with_the_devices_upper_limits() {
    let mut fixture = Fixture::new(9);
    fixture.row("1.3.6.1.4.1.9.9.91.1.1.1.1", "7", "1=8,2=9,3=1,4=550,5=1");
    fixture.row("1.3.6.1.2.1.47.1.1.1.1", "7", "7=Inlet");
    for (index, cells) in
        [("7.1", "2=10,3=4,4=600"), ("7.2", "2=30,3=4,4=700"), ("7.3", "2=30,3=1,4=400")]
    {
        fixture.row("1.3.6.1.4.1.9.9.91.1.2.1.1", index, cells);
    }
    assert_eq!(fixture.poll().await.faults, []);
    fixture.row("1.3.6.1.4.1.9.9.91.1.1.1.1", "7", "4=710");
    let expected = "CRITICAL temperature of \"Inlet\" is above its limit of 70 °C";
    assert_eq!(faults(&fixture.poll().await), [expected]);
}

#[tokio::test]
async fn a_ups_on_battery_is_a_fault_and_stray_objects_are_not() {
    let mut fixture = Fixture::new(32473);
    fixture.row("1.3.6.1.2.1.33.1", "0", "2.1=1,2.3=0,2.4=0");
    assert_eq!(fixture.poll().await.metrics.iter().count(), 0);
    fixture.row("1.3.6.1.2.1.33.1", "0", "2.1=3,2.3=4,2.4=12,4.1=5");
    let findings = fixture.poll_after(60).await;
    assert_eq!(faults(&findings), ["CRITICAL UPS battery: low", "WARNING UPS: on battery"]);
    assert_eq!(findings.metrics.get("battery_charge_percent"), Some(12.0));
}

#[tokio::test]
async fn a_bgp_peer_that_is_down_is_critical_unless_it_is_shut_down() {
    let mut fixture = Fixture::new(32473);
    for (address, cells) in
        [("192.0.2.1", "2=6,3=2"), ("192.0.2.2", "2=3,3=2"), ("192.0.2.3", "2=1,3=1")]
    {
        fixture.row(BGP, address, cells);
    }
    let findings = fixture.poll().await;
    assert_eq!(faults(&findings), ["CRITICAL BGP peer 192.0.2.2 is in state Active"]);
    let metrics: Vec<_> = findings.metrics.iter().collect();
    assert_eq!(metrics, [("bgp_peers_total", 2.0), ("bgp_peers_up", 1.0)]);
    fixture.device.remove(BGP);
    assert_eq!(faults(&fixture.poll().await), ["WARNING BGP peer 192.0.2.1 has disappeared"]);
}

#[tokio::test]
async fn an_ospf_neighbour_that_vanishes_is_missed_across_a_failover_until_it_returns_or_expires() {
    let mut fixture = Fixture::new(32473);
    fixture.row(OSPF, "192.0.2.1.0", "6=4");
    assert_eq!(fixture.poll().await.faults, []);
    fixture.device.remove(OSPF);
    let findings = fixture.poll().await;
    assert_eq!(faults(&findings), ["WARNING OSPF neighbour 192.0.2.1 has disappeared"]);

    let mut next = Fixture::new(32473);
    next.health.inherit(&findings.faults[0], next.now);
    assert_eq!(next.poll().await.faults, findings.faults);
    next.row(OSPF, "192.0.2.1.0", "6=8");
    assert_eq!(next.poll().await.faults, []);
    assert_eq!(fixture.poll_after(24 * 60).await.faults, []);
}

#[tokio::test]
async fn an_unreadable_table_retains_its_faults_and_holds_back_no_other() {
    for error in [ReadError::Incomplete("loop".to_owned()), ReadError::Timeout] {
        let mut fixture = Fixture::new(8072);
        fixture.storage(1, 4, "/", (99, 100));
        fixture.row(OSPF, "192.0.2.1.0", "6=8");
        let before = fixture.poll().await;
        fixture.device.fail(STORAGE, error);
        fixture.poll().await;
        fixture.poll().await;
        let findings = fixture.poll().await;
        assert_eq!((&findings.faults, findings.metrics.disk_usage_percent), (&before.faults, None));
        assert!(findings.unread.is_some() && !findings.samples.text.contains("hrStorage"));
        assert_eq!(findings.metrics.get("ospf_neighbors_up"), Some(1.0));
        fixture.device.recover();
        let findings = fixture.poll_after(5).await;
        assert_eq!((findings.metrics, findings.unread), (before.metrics, None));
    }
}

#[tokio::test]
async fn a_users_profile_adds_usage_states_and_metrics() {
    let at = |arcs: &str| format!("{EXAMPLE}.{arcs}");
    let profile = json!([{
        "name": "own",
        "object_ids": [EXAMPLE],
        "cpu": [{"oid": at("1.5"), "idle": true}],
        "memory": [{"free": at("2.0"), "total": at("3")}],
        "states": [{"name": "pump", "oid": at("4"), "ok": ["running"]}],
        "metrics": [{"name": "flow", "oid": at("5"), "label": at("6"), "scale": 0.1, "metric": "flow", "critical_below": 1}],
    }]);
    let mut fixture = Fixture::with(32473, profile);
    fixture.row(EXAMPLE, "5", "1=80");
    fixture.row(EXAMPLE, "0", "2=10,3=40");
    fixture.row(EXAMPLE, "1", "4=Running,5=33,6=east");
    fixture.row(EXAMPLE, "2", "4=Jammed,5=7,6=west");
    for findings in [fixture.poll().await, fixture.poll().await] {
        let metrics = [("cpu_usage_percent", 20.0), ("memory_usage_percent", 75.0), ("flow", 3.3)];
        assert_eq!(findings.metrics.iter().collect::<Vec<_>>(), metrics);
        let expected = ["CRITICAL flow \"west\" is below 1", "WARNING pump 2: state Jammed"];
        assert_eq!(faults(&findings), expected);
        assert!(findings.samples.text.contains("flow{index=\"2\",descr=\"west\"} 0.7\n"));
    }
}

#[tokio::test]
async fn a_mount_that_renumbers_the_storage_does_not_mix_up_the_disks() {
    const FILE_SYSTEMS: &str = "1.3.6.1.2.1.25.3.8.1";
    let mut fixture = Fixture::new(32473);
    for disks in [[("/image", 100, 2), ("/var", 30, 1)], [("/var", 30, 1), ("/image", 100, 2)]] {
        for (index, (name, used, access)) in (1..).zip(disks) {
            fixture.storage(index, 4, name, (used, 100));
            fixture.row(FILE_SYSTEMS, &index.to_string(), &format!("5={access},7={index}"));
        }
        let findings = fixture.poll().await;
        assert_eq!((findings.metrics.disk_usage_percent, findings.faults.len()), (Some(30.0), 0));
    }
}

#[tokio::test]
async fn memory_whose_cache_is_unknown_is_a_metric_but_no_fault() {
    let profile = json!([{"name": "own", "ignore_memory": true}]);
    let mut fixture = Fixture::with(32473, profile);
    fixture.storage(1, 2, "Physical memory", (99, 100));
    let findings = fixture.poll().await;
    assert_eq!((findings.metrics.memory_usage_percent, findings.faults.len()), (Some(99.0), 0));
}

#[tokio::test]
async fn an_empty_slot_is_a_fault_for_a_week_after_its_part_has_worked_even_across_a_failover() {
    const SUPPLY: &str = "1.3.6.1.4.1.9.9.13.1.5.1";
    let mut fixture = Fixture::new(9);
    fixture.row(SUPPLY, "1", "3=1");
    fixture.row(SUPPLY, "2", "3=5");
    assert_eq!(fixture.poll().await.faults, []);
    fixture.row(SUPPLY, "1", "3=5");
    let findings = fixture.poll().await;
    assert_eq!(faults(&findings), ["WARNING power supply 1: not present"]);

    let mut next = Fixture { device: fixture.device.clone(), ..Fixture::new(9) };
    next.health.inherit(&findings.faults[0], next.now);
    assert_eq!(next.poll().await.faults, findings.faults);
    assert_eq!(fixture.poll_after(6 * 24 * 60).await.faults, findings.faults);
    assert_eq!(fixture.poll_after(24 * 60).await.faults, []);
}

#[tokio::test]
async fn a_self_test_delays_the_faults_of_a_ups_except_for_a_low_battery() {
    const UPS: &str = "1.3.6.1.2.1.33.1";
    let holds = |findings: Findings| -> Vec<_> {
        findings.faults.iter().map(|fault| fault.steps[0].after.0 / 60_000).collect()
    };
    let mut fixture = Fixture::new(32473);
    fixture.row(UPS, "0", "2.1=2,4.1=3,6.1=0,7.3=1");
    assert_eq!(fixture.poll().await.faults, []);
    fixture.row(UPS, "0", "2.1=3,4.1=5,6.1=1,7.3=5");
    assert_eq!(holds(fixture.poll().await), [0, 10, 10]);
    fixture.row(UPS, "0", "7.3=1");
    assert_eq!(holds(fixture.poll().await), [0, 0, 0]);
}

#[tokio::test]
async fn a_vendors_bgp_table_replaces_the_standard_one_and_has_ipv6_peers() {
    const PEERS: &str = "1.3.6.1.4.1.9.9.187.1.2.5.1";
    let mut fixture = Fixture::new(9);
    fixture.row(BGP, "192.0.2.1", "2=6,3=2");
    fixture.poll().await;
    fixture.row(PEERS, "1.4.192.0.2.1", "3=6,4=2");
    fixture.row(PEERS, "2.16.32.1.13.184.0.0.0.0.0.0.0.0.0.0.0.7", "3=3,4=2");
    fixture.row(PEERS, "4.20.254.128.0.0.0.0.0.0.0.0.0.0.0.0.0.9.0.0.0.3", "3=1,4=2");
    let expected = [
        "CRITICAL BGP peer 2001:db8::7 is in state Active",
        "CRITICAL BGP peer fe80::9 is in state Idle",
    ];
    for findings in [fixture.poll_after(60).await, fixture.poll().await] {
        assert_eq!(faults(&findings), expected);
        assert_eq!(findings.metrics.get("bgp_peers_total"), Some(3.0));
    }
}
