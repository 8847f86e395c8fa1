//! Reads hosts that are made of files.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use model::{
    Millis, Outcome,
    kind::Check,
    metrics::MAX_EXTRA,
    threshold::{Direction, Threshold},
};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::{
    host::{HostCheck, evaluate, sample::Sample, sampler::Collector, statvfs, subjects},
    machine::fake::FakeHost,
    testing::spec,
};

const STANDARD: [&str; 4] =
    ["cpu_usage_percent", "memory_usage_percent", "disk_usage_percent", "network_io_bytes_per_sec"];

pub(super) fn host() -> FakeHost {
    let host = FakeHost::new();
    host.write("/proc/stat", "cpu  9 0 0 9\ncpu0 150 0 0 900 50 0 0 0 0 0\nbtime 1700\n");
    host
}

pub(super) fn rows(sample: &Sample, table: &str) -> Value {
    json!(sample.tables.iter().find(|found| found.name == table).map(|table| &table.rows))
}

#[track_caller]
pub(super) fn assert_series(sample: &Sample, expected: &[&str]) {
    for line in expected {
        assert!(
            sample.series.text.lines().any(|found| found == *line),
            "{line}\n{}",
            sample.series.text
        );
    }
}

/// Evaluates a sample for a resource with a threshold of 0 on each of these metrics. The text names the worst subjects,
/// as it does for an older node.
pub(super) fn outcome(sample: &Sample, metrics: &[&str]) -> Outcome {
    let (warning, direction) = (Some(0.0), Direction::Above);
    let limit = Threshold {
        warning,
        critical: None,
        direction,
        hysteresis: 1.0,
        hold: Millis(0),
        ..Default::default()
    };
    let mut policy = spec(&json!({"host": {}})).policy;
    policy.thresholds = metrics.iter().map(|metric| ((*metric).to_owned(), limit)).collect();
    let mut outcome = evaluate(sample, sample.faults.clone());
    let mut metrics = sample.metrics.clone();
    metrics.facts_mut().subjects = subjects(sample, &policy);
    model::facts::for_rules(&mut outcome, &mut metrics, model::fault::FAULT_RULES - 1);
    outcome
}

pub(super) fn passed(message: &str) -> Outcome {
    Outcome::Passed { message: message.to_owned() }
}

/// Reads the counters as if 10 s had passed.
pub(super) fn read(collector: &mut Collector, host: &FakeHost) -> Sample {
    let (root, mut sample) = (host.root(), Sample::default());
    collector.read_counters(&root, &root.text("/proc/stat"), 10.0, &mut sample);
    sample.fill_metrics();
    sample
}

pub(super) fn mount(host: &FakeHost, points: &[&str]) {
    points.iter().for_each(|point| host.write(&format!("{point}/file"), ""));
    let line = |(n, point)| format!("{n} 1 8:{n} / {point} rw - ext4 /dev/sda{n} rw\n");
    host.write("/proc/1/mountinfo", &points.iter().enumerate().map(line).collect::<String>());
}

#[test]
fn series_have_the_names_and_units_of_node_exporter() {
    let (host, mut collector) = (host(), Collector::default());
    host.write(
        "/proc/meminfo",
        "MemTotal: 8 kB\nMemAvailable: 2 kB\nSwapCached: 1 kB\nCached: 3 kB\n",
    );
    host.write("/proc/loadavg", "0.50 0.25 0.10 1/100 7\n");
    host.write("/proc/pressure/io", "some avg60=1.5 total=2500000\nfull avg60=0 total=1000\n");
    host.write("/proc/pressure/irq", "full avg60=0 total=2000\n");
    host.write("/proc/vmstat", "oom_kill 4\n");
    let sample = read(&mut collector, &host);
    assert_series(
        &sample,
        &[
            r#"node_cpu_seconds_total{cpu="0",mode="user"} 1.5"#,
            "node_boot_time_seconds 1700",
            "node_load15 0.1",
            "node_pressure_irq_stalled_seconds_total 0.002",
            "node_memory_Cached_bytes 3072",
            "node_pressure_io_waiting_seconds_total 2.5",
            "node_pressure_io_stalled_seconds_total 0.001",
        ],
    );
    assert_eq!(sample.metrics.memory_usage_percent, Some(75.0));
    assert_eq!(sample.metrics.get("oom_kills"), Some(0.0), "their time is unknown");

    host.write("/proc/vmstat", "oom_kill 6\n");
    host.write("/proc/stat", "cpu0 150 0 0 900 49 0 0 0 0 0\n");
    let sample = read(&mut collector, &host);
    assert_eq!(sample.metrics.get("oom_kills"), Some(2.0));
    assert_series(&sample, &[r#"node_cpu_seconds_total{cpu="0",mode="iowait"} 0.5"#]);
}

#[test]
fn disks_have_latency_and_throughput() {
    let (host, mut collector) = (host(), Collector::default());
    for disk in ["sda", "sdb", "sdc", "dm-0", "loop0"] {
        host.write(&format!("/sys/block/{disk}/dm/name"), "vg-root\n");
    }
    let write = |busy: &str, replaced: &str| {
        let lines = ["sda", "sda1", "dm-0", "loop0"].map(|name| format!(" 8 0 {name} {busy}\n"));
        let others =
            format!("8 16 sdb 1 0 0 0 0 0 0 0 2 0 0\n8 32 sdc {replaced} 0 0 0 0 0 0 0 0 0 0\n");
        host.write("/proc/diskstats", &(lines.concat() + &others));
    };
    write("10 0 0 0 0 0 0 0 0 0 0", "9");
    assert_eq!(read(&mut collector, &host).metrics.get("disk_latency_ms"), None);
    write("40 0 200 900 10 0 400 300 0 5000 0 0 0 0 0", "1");
    let sample = read(&mut collector, &host);
    let expected = json!([
        ["dm-0 (vg-root)", 30.0, 4.0, 10_240.0, 20_480.0, 50.0],
        ["sda", 30.0, 4.0, 10_240.0, 20_480.0, 50.0],
        ["sdb", 10_000.0, 0.0, 0.0, 0.0, 0.0],
    ]);
    assert_eq!(rows(&sample, "disks"), expected);
    let metrics = ["disk_latency_ms", "disk_latency_ms:sda", "disk_io_bytes_per_sec"];
    assert_eq!(metrics.map(|name| sample.metrics.get(name)), [10_000.0, 30.0, 30_720.0].map(Some));
    assert_eq!(outcome(&sample, &["disk_latency_ms"]), passed("disk_latency_ms concerns sdb"));
    let slowest = sample.subjects["disk_latency_ms"].iter().map(|disk| (&*disk.name, disk.value));
    assert_eq!(
        slowest.collect::<Vec<_>>(),
        [("sdb", 10_000.0), ("sda", 30.0), ("dm-0 (vg-root)", 30.0)]
    );
    assert_series(&sample, &[r#"node_disk_write_time_seconds_total{device="sda"} 0.3"#]);
}

#[test]
fn traffic_is_counted_on_devices_only() {
    let (host, mut collector) = (host(), Collector::default());
    for (file, content) in [("device", ""), ("operstate", "up\n"), ("speed", "1000\n")] {
        host.write(&format!("/sys/class/net/eth0/{file}"), content);
    }
    let mut sample = Sample::default();
    for counters in ["0 ".repeat(16), "1000 1 20 10 0 0 0 0 500 1 10 0 0 0 0 0".to_owned()] {
        let lines = ["br0", "eth0", "veth1"].map(|name| format!("  {name}:{counters}\n"));
        host.write("/proc/1/net/dev", &lines.concat());
        sample = read(&mut collector, &host);
    }
    assert_eq!(sample.metrics.network_io_bytes_per_sec, Some(150.0));
    assert_eq!(sample.metrics.get("network_errors_per_sec:eth0"), Some(3.0));
    assert_eq!(sample.subjects["network_errors_per_sec"][0].name, "eth0");
    let expected =
        json!([["eth0", "up", 100.0, 50.0, 3.0, 1.0], ["br0", "", 100.0, 50.0, 3.0, 1.0]]);
    assert_eq!(rows(&sample, "interfaces"), expected);
    assert_series(&sample, &[r#"node_network_speed_bytes{device="eth0"} 125000000"#]);
}

#[test]
fn raid_problems_are_counted_and_named_but_do_not_fail_the_check() {
    const FILES: [&str; 6] =
        ["level", "raid_disks", "degraded", "array_state", "sync_action", "metadata_version"];
    // The values of the files, the states of the members, the arrays that are degraded and rebuilding, and the problem.
    for (values, members, counts, problem) in [
        ("raid1 2 0 clean check", "in_sync in_sync", Some([0.0, 0.0]), ""),
        ("raid1 3 1 clean idle", "in_sync in_sync", Some([1.0, 0.0]), "is missing 1 of 3 disks"),
        (
            "raid5 3 1 active recover",
            "",
            Some([0.0, 1.0]),
            "is missing 1 of 3 disks and is rebuilding",
        ),
        ("raid1 16 14 clean idle", "in_sync in_sync", Some([0.0, 0.0]), ""),
        (
            "raid1 16 14 clean idle",
            "in_sync in_sync faulty",
            Some([1.0, 0.0]),
            "is missing 14 of 16 disks",
        ),
        ("raid1 16 15 clean idle", "in_sync", Some([1.0, 0.0]), "is missing 15 of 16 disks"),
        ("raid6 8 1 clean idle", "in_sync in_sync", Some([1.0, 0.0]), "is missing 1 of 8 disks"),
        ("raid0 2 - clean", "", None, ""),
        ("raid0 2 - broken", "", Some([1.0, 0.0]), "is broken"),
        ("- 0 - inactive - 1.2", "", Some([1.0, 0.0]), "is inactive"),
        ("- 0 - inactive - external:ddf", "", None, ""),
    ] {
        let host = host();
        for (file, value) in FILES.iter().zip(values.split(' ')).filter(|(_, value)| *value != "-")
        {
            host.write(&format!("/sys/block/md0/md/{file}"), value);
        }
        for (n, state) in members.split_whitespace().enumerate() {
            host.write(&format!("/sys/block/md0/md/dev-sd{n}/state"), state);
        }
        let sample = read(&mut Collector::default(), &host);
        let found =
            ["raid_arrays_degraded", "raid_arrays_rebuilding"].map(|name| sample.metrics.get(name));
        assert_eq!(found, counts.map_or([None; 2], |counts| counts.map(Some)), "{values}");
        let message =
            if problem.is_empty() { String::new() } else { format!("RAID array md0 {problem}") };
        assert_eq!(outcome(&sample, &[]), passed(&message), "{values}");
    }
}

#[tokio::test]
async fn thresholds_on_disks_name_the_mount_points() {
    let host = host();
    mount(&host, &["/srv/my_data"]);
    let sample = Collector::default().collect(&Arc::new(host.root())).unwrap();
    assert_eq!(outcome(&sample, &["load1"]), passed(""));
    for (threshold, metric) in [
        ("disk_usage_percent", "disk_usage_percent"),
        ("disk_usage_percent:*", "disk_usage_percent:_srv_my_data"),
    ] {
        let expected = passed(&format!("{metric} concerns /srv/my_data"));
        assert_eq!(outcome(&sample, &[threshold]), expected);
    }
}

#[test]
fn many_disks_displace_no_metric_of_the_whole_host() {
    let (host, mut sample) = (host(), Sample::default());
    let points: Vec<String> = (0..50).map(|n| format!("/disk{n}")).collect();
    mount(&host, &points.iter().map(String::as_str).collect::<Vec<_>>());
    sample.offer("disk_latency_ms:sda", 1.0);
    let mounts = crate::host::mounts::read(&host.root());
    Collector::default().disks.read(&host.root(), &mounts, &[].into(), &mut sample);
    let declared = HostCheck::METRICS.unwrap().iter().map(|metric| metric.name);
    // The standard metrics have fields of their own.
    let own: Vec<&str> =
        declared.filter(|name| !name.contains(':') && !STANDARD.contains(name)).collect();
    own.iter().for_each(|name| sample.metrics.set(name, 1.0));
    sample.fill_metrics();
    let metrics = sample.metrics.sanitized();
    assert!(own.iter().all(|name| metrics.get(name).is_some()));
    let disks = metrics.iter().filter(|(name, _)| name.starts_with("disk_usage_percent:"));
    assert_eq!(
        (disks.count(), metrics.extra.len()),
        (34, MAX_EXTRA),
        "docs/reference/limits.md has this number"
    );
}

#[tokio::test]
async fn hung_mount_costs_its_own_metrics_and_one_thread() {
    let (host, mut collector) = (host(), Collector::default());
    mount(&host, &["/", "/hung", "/var/lib"]);
    let (attempts, gate) = (Arc::new(AtomicUsize::new(0)), Arc::new(Mutex::new(None)));
    let (release, released) = std::sync::mpsc::channel::<()>();
    *gate.lock() = Some(released);
    let counted = Arc::clone(&attempts);
    collector.disks.reader.stat = Arc::new(move |point: &Path| {
        if point.ends_with("hung") {
            counted.fetch_add(1, SeqCst);
            let released = gate.lock().take();
            released.inspect(|released| released.recv().unwrap_or_default());
        }
        statvfs::stat(point)
    });
    let root = Arc::new(host.root());
    for _ in 0..3 {
        let sample = collector.collect(&root).unwrap();
        let has = |disk| sample.metrics.get(&format!("disk_usage_percent:{disk}")).is_some();
        assert_eq!(["_", "_hung", "_var_lib"].map(has), [true, false, true]);
        assert_eq!(sample.metrics.get("mounts_unresponsive"), Some(1.0));
        let message = "file system does not respond, so its usage is unknown: /hung";
        assert_eq!(outcome(&sample, &[]), passed(message));
        let rows = rows(&sample, "file_systems");
        assert_eq!(
            json!([rows[0][0], rows[1][7], rows[2][0]]),
            json!(["/", "does not respond", "/var/lib"])
        );
    }
    assert_eq!(attempts.load(SeqCst), 1);

    drop(release);
    let recovered = async {
        while collector.collect(&root).unwrap().metrics.get("disk_usage_percent:_hung").is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), recovered).await.unwrap();
}
