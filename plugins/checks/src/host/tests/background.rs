//! The readers that run in the background, on hosts that are made of files and scripts.

use std::{sync::Arc, time::Duration};

use serde_json::json;

use super::files::{assert_series, host, outcome, passed, rows};
use crate::{
    host::{
        clock::Clock, contention::Cgroups, periodic::Background, sample::Sample,
        sampler::Collector, smart::Smart, units::FailedUnits,
    },
    machine::fake::FakeHost,
};

async fn read<R: Background>(reader: R, host: &FakeHost) -> (R, Sample) {
    let (reader, mut sample) = reader.read(Arc::new(host.root())).await;
    sample.fill_metrics();
    (reader, sample)
}

#[tokio::test]
async fn smart_failure_outlasts_standby() {
    let host = host();
    for disk in ["sda", "sdb", "nvme0n1", "vda"] {
        host.write(&format!("/sys/block/{disk}/device/vendor"), "ATA     \n");
    }
    let ata = json!({"smart_status": {"passed": false}, "model_name": "Old", "ata_smart_attributes":
        {"table": [{"id": 1, "raw": {"value": 99}}, {"id": 5, "raw": {"value": 8}}, {"id": 197, "raw": {"value": 2}}]}});
    let nvme = json!({"smart_status": {"passed": true}, "temperature": {"current": 40},
        "nvme_smart_health_information_log": {"percentage_used": 3}});
    host.write("/dev/sda", &ata.to_string());
    host.write("/dev/nvme0n1", &nvme.to_string());
    assert!(read(Smart::default(), &host).await.1.not_monitored["SMART"].contains("not installed"));

    host.install("smartctl", r#"for device; do :; done; cat "$device"; exit 8"#);
    let (smart, sample) = read(Smart::default(), &host).await;
    let expected = json!([
        ["nvme0n1", null, "passed", 40.0, null, null, 3.0],
        ["sda", "Old", "failed", null, 8.0, 2.0, null]
    ]);
    assert_eq!(rows(&sample, "smart"), expected);
    assert_eq!(sample.metrics.get("smart_disks_worn"), Some(1.0));
    assert_eq!(sample.not_monitored["SMART of sdb"], "this user may not read the device");
    let calls = host.calls("smartctl");
    assert!(calls.len() == 2 && calls[1].contains("--nocheck=standby --device=sat"), "{calls:?}");

    host.write(
        "/dev/sda",
        r#"{"smartctl": {"messages": [{"string": "Device is in STANDBY mode"}]}}"#,
    );
    let sample = read(smart, &host).await.1;
    let message = "disk sda reports a SMART failure; smart_disks_failed concerns sda";
    assert_eq!(outcome(&sample, &["smart_disks_failed"]), passed(message));
}

#[tokio::test]
async fn smart_values_count_only_if_they_mean_damage() {
    let host = host();
    host.write("/sys/block/sda/size", "");
    host.install("smartctl", r#"for device; do :; done; cat "$device""#);
    let nvme = |warning: u8, used: u8, spare: u8, errors: u8| {
        json!({"smart_status": {"passed": false}, "nvme_smart_health_information_log": {
            "critical_warning": warning, "percentage_used": used, "available_spare": spare,
            "available_spare_threshold": 5, "media_errors": errors}})
    };
    let ata = |is_known: bool, rotation: u32, name: &str, raw: &str| {
        json!({"smart_status": {"passed": true}, "in_smartctl_database": is_known, "rotation_rate": rotation,
            "ata_smart_attributes": {"table": [{"id": 198, "name": name, "raw": {"value": 77, "string": raw}}]}})
    };
    for (report, failed_and_worn) in [
        (
            json!({"smart_status": {"passed": true}, "endurance_used": {"current_percent": 104}}),
            [0.0, 1.0],
        ),
        (
            json!({"smart_status": {"passed": true}, "endurance_used": {"current_percent": 60}}),
            [0.0, 0.0],
        ),
        (
            json!({"smart_status": {"passed": true}, "scsi_percentage_used_endurance_indicator": 100}),
            [0.0, 1.0],
        ),
        (nvme(4, 130, 90, 0), [0.0, 1.0]),
        (nvme(4, 130, 90, 3), [1.0, 1.0]),
        (nvme(4, 130, 5, 0), [1.0, 1.0]),
        (nvme(12, 130, 90, 0), [1.0, 1.0]),
        (nvme(4, 20, 90, 0), [1.0, 0.0]),
        (ata(false, 7_200, "Offline_Uncorrectable", "77"), [0.0, 1.0]),
        (ata(true, 0, "Uncorrectable_Error_Cnt", "77"), [0.0, 1.0]),
        (ata(false, 0, "Offline_Uncorrectable", "77"), [0.0, 0.0]),
        (ata(true, 0, "Host_Reads_GiB", "77"), [0.0, 0.0]),
        (ata(true, 0, "Uncorrectable_Error_Cnt", "0/77"), [0.0, 0.0]),
    ] {
        host.write("/dev/sda", &report.to_string());
        let metrics = read(Smart::default(), &host).await.1.metrics;
        let found = ["smart_disks_failed", "smart_disks_worn"].map(|name| metrics.get(name));
        assert_eq!(found, failed_and_worn.map(Some), "{report}");
    }
}

#[tokio::test]
async fn clock_is_read_from_chrony_or_else_from_systemd() {
    let host = host();
    host.install("chronyc", "echo C0000201,192.0.2.1,3,1.0,-0.25,0,0,0,0,0,0,0,64.2,Normal");
    host.install("timedatectl", r#"[ "$1" = show ] && echo no || echo '  Offset: +2s'"#);
    for (running, expected) in [
        (&[][..], [None, None]),
        (&["systemd/system", "systemd/timesync"], [Some(0.0), Some(2.0)]),
        (&["chrony"], [Some(1.0), Some(0.25)]),
    ] {
        running.iter().for_each(|dir| host.write(&format!("/run/{dir}/file"), ""));
        let metrics = read(Clock::default(), &host).await.1.metrics;
        assert_eq!(
            ["clock_synchronized", "clock_offset_seconds"].map(|name| metrics.get(name)),
            expected
        );
    }
}

#[tokio::test]
async fn failed_units_are_named_without_a_process_for_each_check() {
    let (host, mut collector) = (host(), Collector::default());
    host.write("/run/systemd/system/file", "");
    host.install(
        "systemctl",
        r"printf 'a.service loaded failed failed A\nb.mount loaded failed failed B\n'",
    );
    let (root, mut found) = (Arc::new(host.root()), 0);
    let collect = async {
        while found < 5 {
            let sample = collector.collect(&root).unwrap();
            if sample.metrics.get("systemd_units_failed") == Some(2.0) {
                assert_eq!(sample.facts[0].1, "a.service, b.mount");
                assert_eq!(outcome(&sample, &[]), passed(""), "it requires a threshold");
                let subjects = sample.subjects["systemd_units_failed"].iter().map(|one| &one.name);
                assert_eq!(
                    subjects.collect::<Vec<_>>(),
                    ["a.service, b.mount", "a.service", "b.mount"]
                );
                found += 1;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), collect).await.unwrap();
    assert_eq!(host.calls("systemctl").len(), 1);

    host.install("systemctl", "echo 'Failed to connect to bus' >&2; exit 1");
    let sample = read(FailedUnits::default(), &host).await.1;
    assert_eq!(sample.metrics.get("systemd_units_failed"), None);
    assert_eq!(sample.not_monitored["systemd units"], "Failed to connect to bus");
}

/// Returns the ranking after `/system.slice/b.service` has used 20 units in 10 s, and an older cgroup 10.
async fn ranking<const R: usize>(file: &str, content: impl Fn(u64) -> String) -> Sample {
    let (host, mut cgroups, mut sample) = (host(), Cgroups::<R>::default(), Sample::default());
    if file.starts_with('{') {
        host.write("/sys/fs/cgroup/cgroup.controllers", "");
    }
    for n in 0..2 {
        for (cgroup, value) in [
            ("/docker/a", 500 + 10 * n),
            ("/system.slice", 900 * n),
            ("/system.slice/b.service", 20 * n),
            ("/system.slice/b.service/worker", 20 * n),
        ] {
            host.write(&format!("/sys/fs/cgroup/{}", file.replace("{}", cgroup)), &content(value));
        }
        sample = Sample::default();
        cgroups.rank(&host.root(), &mut sample);
        tokio::time::advance(Duration::from_secs(10)).await;
    }
    sample
}

#[tokio::test(start_paused = true)]
async fn contention_names_the_top_cgroup_in_both_versions() {
    let rates = json!([["/system.slice/b.service", 2.0], ["/docker/a", 1.0]]);
    for (table, sample) in [
        ("cpu", ranking::<0>("{}/cpu.stat", |n| format!("usage_usec {n}0000\n")).await),
        ("cpu", ranking::<0>("cpuacct{}/cpuacct.usage", |n| format!("{n}0000000\n")).await),
        ("io", ranking::<2>("{}/io.stat", |n| format!("8:0 rbytes=0 wbytes={n} rios={n}\n")).await),
        (
            "io",
            ranking::<2>("blkio{}/blkio.throttle.io_service_bytes", |n| {
                format!("8:0 Total 1\nTotal {n}\n")
            })
            .await,
        ),
    ] {
        assert_eq!(rows(&sample, &format!("{table}_contention")), rates);
        assert_eq!(sample.facts[0].1, "/system.slice/b.service uses the most");
        let subject = &sample.subjects[&format!("pressure_{table}_some_percent")][0].name;
        assert_eq!(subject, "top cgroup: b.service");
    }
    for file in ["{}/memory.current", "memory{}/memory.usage_in_bytes"] {
        let sample = ranking::<1>(file, |n| format!("{n}\n")).await;
        assert_series(&sample, &[r#"node_contention_info{kind="memory",cgroup="/docker/a"} 1"#]);
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_run_of_a_contention_already_has_rates() {
    let host = host();
    let write = |nanos| host.write("/sys/fs/cgroup/cpuacct/a.service/cpuacct.usage", nanos);
    write("0");
    // The paused clock advances only after the first reading, which is a blocking task.
    let work = async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        write("500000000");
    };
    let ((_, sample), ()) = tokio::join!(read(Cgroups::<0>::default(), &host), work);
    assert_eq!(sample.subjects["cpu_usage_percent"][0].name, "top cgroup: a.service");
}

#[tokio::test]
async fn contention_is_reported_only_under_pressure() {
    let (host, mut collector) = (host(), Collector::default());
    host.write("/sys/fs/cgroup/memory/db.service/memory.usage_in_bytes", "7\n");
    host.write("/proc/pressure/memory", "some avg60=40.0\n");
    let root = Arc::new(host.root());
    let mut is_reported =
        || !rows(&collector.collect(&root).unwrap(), "memory_contention").is_null();
    let reported = async {
        while !is_reported() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), reported).await.unwrap();
    host.write("/proc/pressure/memory", "some avg60=1.0\n");
    assert!(!is_reported());
}
