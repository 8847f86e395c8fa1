//! Tests of the parts that disappear, and of those that cannot be monitored.

use model::observation::Fault;

use super::*;

const SUPPLY: &str = "1.3.6.1.4.1.9.9.13.1.5.1";
const UCD_DISK: &str = "1.3.6.1.4.1.2021.9.1";

impl Fixture {
    /// Polls as often as it takes to confirm that a part is missing.
    async fn confirm(&mut self) -> Findings {
        self.poll().await;
        self.poll().await;
        self.poll().await
    }

    /// Starts another run of the source, which finds this fault stored.
    fn fail_over(&mut self, fault: &Fault) {
        self.health = Self::new(0).health;
        self.health.inherit(fault, self.now);
    }
}

/// Returns the name of each fault, and true if it is unmeasured.
fn states(findings: &Findings) -> Vec<(&str, bool)> {
    findings.faults.iter().map(|fault| (&*fault.name, fault.is_unmeasured())).collect()
}

fn gaps(findings: &Findings) -> Vec<&str> {
    findings.not_monitored.iter().map(String::as_str).collect()
}

/// Returns a server that has just lost a volume and a temporary mount, and has renumbered the remaining one.
async fn without_volume(name: &str) -> Fixture {
    let mut fixture = Fixture::new(32473);
    for (index, name) in (1..).zip([name, "/run/user/1000", "/"]) {
        fixture.storage(index, 4, name, (1, 10));
    }
    fixture.poll().await;
    fixture.device.remove(STORAGE);
    fixture.storage(1, 4, "/", (1, 10));
    fixture
}

#[tokio::test]
async fn a_volume_that_goes_is_a_fault_from_the_third_poll_for_a_week() {
    let mut fixture = without_volume("/srv").await;
    fixture.poll().await;
    assert_eq!(fixture.poll().await.faults, []);
    assert_eq!(faults(&fixture.poll().await), ["WARNING disk /srv is no longer reported"]);
    assert_eq!(fixture.poll_after(6 * 24 * 60).await.faults.len(), 1);
    assert_eq!(fixture.poll_after(24 * 60).await.faults, []);
}

#[tokio::test]
async fn a_missing_volume_outlasts_a_failover_even_with_a_long_name() {
    let name = "/büro".repeat(30);
    let mut fixture = without_volume(&name).await;
    let missing = fixture.confirm().await.faults.remove(0);
    let stored = model::observation::SourceObservation::default().with(missing).sanitized();
    let mut next = Fixture { device: fixture.device, ..Fixture::new(32473) };
    next.health.inherit(&stored.faults[0], next.now);
    assert_eq!(next.poll().await.faults, stored.faults);
    next.storage(9, 4, &name, (1, 10));
    assert_eq!(next.poll().await.faults, []);
}

#[tokio::test]
async fn a_fault_can_be_ignored_on_one_device() {
    let mut findings = without_volume("/srv").await.confirm().await;
    let patterns = ["disk /srv *@nas1".to_owned()];
    findings.ignore(&patterns, &["nas2"]);
    assert_eq!(findings.faults.len(), 1);
    findings.ignore(&patterns, &["nas1"]);
    assert_eq!(findings.faults, []);
}

#[tokio::test]
async fn a_device_that_has_restarted_has_ten_minutes_to_list_its_parts() {
    let mut fixture = without_volume("/srv").await;
    fixture.has_restarted = true;
    assert_eq!(fixture.confirm().await.faults, []);
    fixture.poll_after(10).await;
    assert_eq!(fixture.poll().await.faults.len(), 1);
}

#[tokio::test]
async fn one_of_two_supplies_with_the_same_name_is_missed_until_the_poll_after_its_return() {
    let mut fixture = Fixture::new(9);
    fixture.row(SUPPLY, "1", "2=AC,3=1");
    fixture.row(SUPPLY, "2", "2=AC,3=1");
    fixture.row(SUPPLY, "3", "2=Empty,3=5");
    fixture.poll().await;
    fixture.device.remove(SUPPLY);
    fixture.row(SUPPLY, "1", "2=AC,3=1");
    assert_eq!(
        faults(&fixture.confirm().await),
        ["WARNING power supply \"AC\" #2 is no longer reported"]
    );
    fixture.row(SUPPLY, "7", "2=AC,3=1");
    assert_eq!(fixture.poll().await.faults, []);
}

#[tokio::test]
async fn a_renamed_part_is_not_missing() {
    let mut fixture = Fixture::new(9);
    fixture.row(SUPPLY, "1", "2=PS1 Faulty,3=3");
    fixture.poll().await;
    fixture.row(SUPPLY, "1", "2=PS1 Normal,3=1");
    fixture.poll_after(60).await;
    assert_eq!(fixture.confirm().await.faults, []);
}

#[tokio::test]
async fn a_sensor_or_a_table_that_goes_is_a_fault_but_a_transceiver_is_not() {
    let mut fixture = Fixture::new(32473);
    fixture.device.set(&format!("{CPU}.1|2|5"));
    for (index, name) in [("1", "7=Inlet"), ("2", "7=SFP 4 temperature")] {
        fixture.row(SENSOR, index, "1=8,4=30,5=1");
        fixture.row("1.3.6.1.2.1.47.1.1.1.1", index, name);
    }
    fixture.poll().await;
    fixture.device.remove(CPU);
    fixture.row(SENSOR, "1", "4=0,5=2");
    fixture.row(SENSOR, "2", "4=0,5=2");
    let findings = fixture.confirm().await;
    let expected = [
        "WARNING CPU usage is no longer reported",
        "WARNING sensor \"Inlet\" is no longer reported",
    ];
    assert_eq!(faults(&findings), expected);
    assert_eq!(findings.metrics.get("temperature_celsius"), None);
}

#[tokio::test]
async fn an_unreadable_table_is_not_monitored_and_its_parts_are_not_missing() {
    let mut fixture = Fixture::new(9);
    fixture.row(SUPPLY, "1", "3=1");
    assert_eq!(gaps(&fixture.poll().await), [""; 0]);
    fixture.device.fail(SUPPLY, ReadError::Timeout);
    let findings = fixture.confirm().await;
    assert_eq!(gaps(&findings), ["some parts: a table cannot be read"]);
    assert_eq!(findings.faults, []);
}

#[tokio::test]
async fn a_temperature_without_a_limit_is_not_monitored() {
    let mut fixture = Fixture::new(32473);
    fixture.row(SENSOR, "1", "1=8,4=90,5=1");
    assert_eq!(gaps(&fixture.poll().await), ["some temperatures: the device reports no limits"]);
}

#[tokio::test]
async fn an_unknown_model_and_an_object_that_it_lacks_are_not_monitored() {
    let profile = json!([{"name": "own", "metrics": [{"name": "flow", "oid": EXAMPLE}]}]);
    let findings = Fixture::with(32473, profile).poll().await;
    let expected = [
        "flow: the device does not have this object",
        "hardware: no hardware profile for this model",
    ];
    assert_eq!(gaps(&findings), expected);
    assert_eq!(findings.ports_only, Some("no hardware profile for this model"));
}

#[tokio::test]
async fn a_volume_whose_size_has_overflowed_is_not_monitored_without_dsktable() {
    let mut fixture = Fixture::new(32473);
    fixture.storage(1, 4, "/tank", (900, 100));
    let findings = fixture.poll().await;
    assert_eq!(gaps(&findings)[0], "disk /tank: its size or usage has overflowed or is missing");
    assert_eq!(findings.metrics.disk_usage_percent, None);
    fixture.row(UCD_DISK, "4", "2=/tank,9=91");
    assert_eq!(faults(&fixture.poll_after(60).await), ["WARNING disk /tank is 85 % full or more"]);
}

#[tokio::test]
async fn dsktable_replaces_plausible_amounts_only_if_they_have_wrapped() {
    for (high, expected) in [(0, 10.0), (1, 70.0)] {
        let mut fixture = Fixture::new(32473);
        fixture.storage(1, 4, "/tank", (10, 100));
        fixture.row(UCD_DISK, "1", &format!("2=/tank,9=70,12={high}"));
        assert_eq!(fixture.poll().await.metrics.disk_usage_percent, Some(expected));
    }
}

#[tokio::test]
async fn a_disks_own_limit_counts_unless_it_is_from_the_sample_configuration() {
    let mut fixture = Fixture::new(32473);
    fixture.row(UCD_DISK, "1", "2=/,4=10000,9=70,100=1");
    fixture.row(UCD_DISK, "2", "2=/db,4=-1,9=70,100=1");
    assert_eq!(
        faults(&fixture.poll().await),
        ["WARNING disk /db has less free space than the device's own limit"]
    );
}

#[tokio::test]
async fn memory_with_a_cache_of_unknown_size_is_not_monitored() {
    for cells in ["3=Cached memory,5=70", "3=Real memory,5=20,6=10"] {
        let mut fixture = Fixture::new(32473);
        fixture.storage(1, 2, "Physical memory", (99, 100));
        fixture.row(STORAGE, "2", cells);
        let findings = fixture.poll().await;
        assert_eq!(findings.faults, []);
        assert!(gaps(&findings).contains(&"memory: the device counts its cache as used"));
    }
}

#[tokio::test]
async fn a_full_volume_that_goes_has_not_recovered() {
    let mut fixture = Fixture::new(32473);
    fixture.storage(1, 4, "/", (1, 100));
    fixture.storage(2, 4, "/srv", (99, 100));
    let full = fixture.poll().await.faults.remove(0);
    assert_eq!((full.subject(), full.is_unmeasured()), (Some("disk /srv"), false));
    fixture.device.remove(STORAGE);
    fixture.storage(1, 4, "/", (1, 100));
    assert_eq!(fixture.poll().await.faults, [full.unmeasured()]);
    fixture.storage(2, 4, "/srv", (1, 100));
    assert_eq!(fixture.poll().await.faults, []);
}

#[tokio::test]
async fn a_failed_supply_that_has_left_the_table_has_not_recovered_after_a_failover() {
    let mut fixture = Fixture::new(9);
    fixture.row(SUPPLY, "1", "2=PS1,3=1");
    fixture.row(SUPPLY, "2", "2=PS2,3=3");
    let failed = fixture.poll().await.faults.remove(0);
    fixture.device.remove(SUPPLY);
    fixture.row(SUPPLY, "1", "2=PS1,3=1");
    let stored = fixture.confirm().await.faults;
    assert!(stored.contains(&failed.unmeasured()), "{stored:?}");

    let mut next = Fixture { device: fixture.device, ..Fixture::new(9) };
    for fault in &stored {
        next.health.inherit(fault, next.now);
    }
    assert_eq!(next.poll().await.faults, stored);
    next.row(SUPPLY, "2", "2=PS2,3=1");
    assert_eq!(next.poll_after(5).await.faults, []);
}

#[tokio::test]
async fn after_a_failover_only_a_reading_ends_the_fault_of_a_volume() {
    let mut fixture = Fixture::new(32473);
    fixture.storage(2, 4, "/srv", (99, 100));
    let full = fixture.poll().await.faults.remove(0);
    fixture.device.remove(STORAGE);
    fixture.storage(1, 4, "/", (1, 100));
    fixture.fail_over(&full);
    assert_eq!(states(&fixture.confirm().await), [("disk:2", true)]);
    fixture.storage(2, 4, "/srv", (900, 100));
    assert_eq!(states(&fixture.poll().await), [("disk:2", true)], "its usage has overflowed");
    fixture.storage(2, 4, "/srv", (1, 100));
    assert_eq!(fixture.poll().await.faults, []);
}

#[tokio::test]
async fn a_table_that_cannot_be_read_after_a_failover_ends_no_fault() {
    let mut fixture = Fixture::new(32473);
    fixture.device.set(&format!("{CPU}.1|2|95"));
    let busy = fixture.poll().await.faults.remove(0);
    fixture.device.fail(CPU, ReadError::Timeout);
    fixture.fail_over(&busy);
    assert_eq!(states(&fixture.poll().await), [("cpu", true)]);
}

#[tokio::test]
async fn a_part_that_is_renamed_during_a_failover_keeps_its_fault_or_recovers() {
    for (cells, expected) in [("2=PS1 Faulty,3=3", 1), ("2=PS1 Replaced,3=1", 0)] {
        let mut fixture = Fixture::new(9);
        fixture.row(SUPPLY, "1", "2=PS1 Normal,3=3");
        let before = fixture.poll().await.faults.remove(0);
        fixture.row(SUPPLY, "1", cells);
        fixture.fail_over(&before);
        let after = fixture.poll().await.faults;
        assert_eq!(after.len(), expected, "{after:?}");
        assert!(after.iter().all(|fault| fault.id() == before.id() && !fault.is_unmeasured()));
    }
}

#[tokio::test]
async fn a_faulty_part_that_is_renamed_has_the_same_fault() {
    let mut fixture = Fixture::new(9);
    fixture.row(SUPPLY, "1", "2=PS1 Normal,3=3");
    let before = fixture.poll().await.faults.remove(0);
    fixture.row(SUPPLY, "1", "2=PS1 Faulty,3=3");
    let after = fixture.poll_after(60).await.faults.remove(0);
    assert!(after.reason.contains("PS1 Faulty"), "{}", after.reason);
    assert_eq!(after.subject(), before.subject());
}

#[tokio::test]
async fn a_battery_value_that_the_device_does_not_know_is_absent() {
    for (value, expected) in [(-1, None), (0, Some(0.0))] {
        let mut fixture = Fixture::new(32473);
        fixture.row("1.3.6.1.2.1.33.1.2", "0", &format!("1=2,3={value},4={value}"));
        let metrics = fixture.poll().await.metrics;
        assert_eq!(metrics.get("battery_charge_percent"), expected);
        assert_eq!(metrics.get("battery_runtime_minutes"), expected);
    }
}
