//! Mounts and devices that disappear.

use std::fs;

use model::{WallTime, diagnosis::Diagnosis};

use super::files::{host, mount, read};
use crate::{
    host::{inventory::Inventory, mounts, parts, rules::Ignored, sampler::Collector},
    machine::fake::FakeHost,
};

/// A check whose process restarts before each run.
#[derive(Default)]
struct Restarting {
    machine: &'static str,
    stored: Option<Diagnosis>,
    hours: i64,
    thresholds: Vec<&'static str>,
    ignored: Ignored,
}

impl Restarting {
    fn missing(&mut self, host: &FakeHost) -> String {
        let mut sample = read(&mut Collector::default(), host);
        parts::read(&host.root(), &mounts::read(&host.root()), &mut sample);
        let mut inventory = Inventory::restore(self.machine, self.stored.as_ref());
        let now = WallTime(1_800_000_000_000 + self.hours * 3_600_000);
        let thresholds = self.thresholds.iter().map(|name| (*name).to_owned()).collect();
        let faults = inventory.update(&sample, now, &thresholds, &self.ignored);
        self.stored = Some(inventory.diagnosis());
        faults.into_iter().map(|fault| fault.part).collect::<Vec<_>>().join(" ")
    }
}

/// Returns a host that has lost `/srv`, and its check.
fn with_lost_mount() -> (FakeHost, Restarting) {
    let host = host();
    let mut check = Restarting::default();
    mount(&host, &["/", "/srv"]);
    assert_eq!(check.missing(&host), "");
    mount(&host, &["/", "/other"]);
    assert_eq!(check.missing(&host), "/srv");
    (host, check)
}

#[test]
fn a_mount_is_missing_until_it_is_ignored_once() {
    let (host, mut check) = with_lost_mount();
    check.hours = 9_000;
    assert_eq!(check.missing(&host), "/srv");
    check.ignored.0.push("/sr*".to_owned());
    assert_eq!(check.missing(&host), "");
    check.ignored.0.clear();
    assert_eq!(check.missing(&host), "");
}

#[test]
fn only_a_permanent_mount_that_is_gone_is_unmeasured_also_during_boot() {
    let (host, mut check) = with_lost_mount();
    mount(&host, &["/", "/other", "/var/lib/kubelet/pods/a"]);
    check.missing(&host);
    mount(&host, &["/"]);
    host.write("/proc/uptime", "20.5 1.0\n");
    let mut sample = read(&mut Collector::default(), &host);
    parts::read(&host.root(), &mounts::read(&host.root()), &mut sample);
    let inventory = Inventory::restore(check.machine, check.stored.as_ref());
    assert_eq!(inventory.absent(&sample), ["/srv"]);
}

#[test]
fn nothing_is_missing_during_boot_without_a_mount_table_or_on_another_machine() {
    let (host, mut check) = with_lost_mount();
    host.write("/proc/uptime", "20.5 1.0\n");
    assert_eq!(check.missing(&host), "");
    host.write("/proc/uptime", "200.5 1.0\n");
    mount(&host, &[]);
    assert_eq!(check.missing(&host), "");
    mount(&host, &["/"]);
    assert_eq!(check.missing(&host), "/srv");
    check.machine = "n2";
    assert_eq!(check.missing(&host), "");
}

#[test]
fn a_new_mount_is_expected_after_a_day_or_if_fstab_lists_it() {
    for (hours, expected) in [(5, "/listed"), (25, "/listed /new")] {
        let host = host();
        let mut check = Restarting::default();
        host.write(
            "/etc/fstab",
            "#a /new xfs rw\nb /listed/ xfs nofail 0 0\nc /manual xfs noauto\n",
        );
        mount(&host, &["/"]);
        assert_eq!(check.missing(&host), "");
        mount(
            &host,
            &["/", "/new", "/listed", "/manual", "/media/stick", "/var/lib/kubelet/pods/a"],
        );
        let automatic = "80 0 0:8 / /net rw - autofs map rw\n81 80 0:9 / /net/a rw - nfs a:/ rw\n";
        host.write("/proc/1/mountinfo", &(host.root().namespaced("mountinfo") + automatic));
        check.missing(&host);
        check.hours = hours;
        check.missing(&host);
        mount(&host, &["/"]);
        assert_eq!(check.missing(&host), expected);
    }
}

#[test]
fn a_part_that_a_threshold_names_is_missing_although_it_was_never_seen() {
    let (host, mut check) = with_lost_mount();
    host.write("/sys/class/net/wg0/operstate", "up");
    host.write("/sys/block/vda/size", "1");
    let absent = ["network_errors_per_sec:wg1", "disk_latency_ms:vdb", "disk_usage_percent:_x"];
    check.thresholds = vec![
        "disk_usage_percent:*",
        "disk_usage_percent:_srv",
        "disk_latency_ms:vda",
        "network_errors_per_sec:wg0",
    ];
    check.thresholds.extend(absent);
    assert_eq!(check.missing(&host), format!("{} {} /srv {}", absent[0], absent[1], absent[2]));
}

#[test]
fn a_built_in_device_is_missing_until_it_is_replaced() {
    let host = host();
    let mut check = Restarting::default();
    let devices = [
        ("/sys/block/md3", "md/array_state", "clean"),
        ("/proc/spl/kstat/zfs/vault", "state", "ONLINE"),
        ("/sys/class/net/eno2", "device/uevent", "DRIVER=igb"),
        ("/sys/class/net/ens6", "device/uevent", "DRIVER=ena"),
        ("/sys/block/sdb", "device/wwid", "naa.51"),
        ("/sys/block/nvme1n1", "device/model", "Amazon Elastic Block Store"),
    ];
    for (dir, file, content) in devices {
        host.write(&format!("{dir}/{file}"), content);
    }
    assert_eq!(check.missing(&host), "");
    for (dir, ..) in devices {
        fs::remove_dir_all(host.root().path(dir)).unwrap();
    }
    assert_eq!(check.missing(&host), "md3 vault eno2 naa.51");
    host.write("/sys/block/md127/md/array_state", "clean");
    host.write("/sys/block/sdc/device/wwid", "naa.52");
    assert_eq!(check.missing(&host), "vault eno2");
}

#[test]
fn a_link_is_missing_if_it_was_up_and_was_not_set_down() {
    let host = host();
    let mut check = Restarting::default();
    host.write("/sys/class/net/eno1/device/uevent", "DRIVER=igb");
    for (carrier, expected) in [("1", ""), ("0", "eno1"), ("", ""), ("0", "")] {
        host.write("/sys/class/net/eno1/carrier", carrier);
        assert_eq!(check.missing(&host), expected);
    }
}
