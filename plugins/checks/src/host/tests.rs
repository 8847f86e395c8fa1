//! Compares the host metrics with the output of system tools.

mod background;
mod connections;
mod faults;
mod files;
mod missing;
mod updates;
mod writing;

use std::{fs, process::Command};

use futures_util::future::join_all;
use model::Miss;
use serde_json::json;

use crate::testing::{
    TEST_TIMEOUT, assert_passed, metric, miss, probes, run_check, run_check_within,
};

fn meminfo(key: &str) -> f64 {
    let text = fs::read_to_string("/proc/meminfo").expect("this is Linux");
    let line = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'));
    let value = line.and_then(|rest| rest.split_whitespace().next()).expect("the key is there");
    value.parse().expect("a number")
}

#[tokio::test]
async fn memory_agrees_with_proc_meminfo_within_two_points() {
    let result = run_check(json!({"host": {"ignore": ["*"]}})).await;
    assert_passed(&result);
    let expected = 100.0 * (1.0 - meminfo("MemAvailable") / meminfo("MemTotal"));
    let measured = metric(&result, "memory_usage_percent").expect("it is measured");
    assert!((measured - expected).abs() < 2.0, "{measured} is not {expected}");
    assert_eq!(metric(&result, "memory_total_bytes"), Some(1024.0 * meminfo("MemTotal")));
}

#[tokio::test]
async fn disks_agree_with_df_within_two_points() {
    let output = Command::new("df").args(["--output=pcent", "/"]).output().expect("df is there");
    let text = String::from_utf8(output.stdout).expect("it is text");
    let percent = text.lines().nth(1).expect("a line").trim().trim_end_matches('%');
    let expected: f64 = percent.parse().expect("a number");
    let result = run_check(json!({"host": {}})).await;
    let root = metric(&result, "disk_usage_percent:_").expect("the root is measured");
    assert!((root - expected).abs() < 2.0, "{root} is not {expected}");
    assert!(metric(&result, "disk_usage_percent").is_some_and(|fullest| fullest >= root));
}

#[tokio::test]
async fn volumes_are_named_as_their_metrics() {
    let result = run_check(json!({"host": {}})).await;
    let volumes = super::volumes();
    assert!(volumes.iter().any(|volume| volume.metric == "disk_usage_percent:_"), "{volumes:?}");
    for volume in volumes.iter().filter(|volume| !volume.is_read_only).take(20) {
        let measured = metric(&result, &volume.metric).expect("it is measured");
        assert!((measured - volume.usage).abs() < 2.0 && volume.size > 0, "{volume:?}");
    }
}

#[tokio::test]
async fn inodes_agree_with_df_within_two_points() {
    let output = Command::new("df").args(["--output=ipcent", "/"]).output().expect("df is there");
    let text = String::from_utf8(output.stdout).expect("it is text");
    let percent = text.lines().nth(1).expect("a line").trim().trim_end_matches('%').to_owned();
    let result = run_check(json!({"host": {}})).await;
    let root = metric(&result, "inodes_usage_percent:_");
    match percent.parse::<f64>() {
        Ok(expected) => assert!(root.is_some_and(|root| (root - expected).abs() < 2.0), "{root:?}"),
        // `df` prints a dash if the file system has no fixed inode count.
        Err(_) => assert_eq!(root, None),
    }
    assert!(metric(&result, "inodes_usage_percent") >= root);
}

#[tokio::test]
async fn stall_metrics_are_present_if_the_kernel_tracks_them() {
    let result = run_check(json!({"host": {}})).await;
    for name in ["cpu_iowait_percent", "cpu_steal_percent"] {
        assert!(
            metric(&result, name).is_some_and(|share| (0.0..=100.0).contains(&share)),
            "{name}"
        );
    }
    let counted = fs::read_to_string("/proc/pressure/io").is_ok();
    assert_eq!(metric(&result, "pressure_io_full_percent").is_some(), counted);
    assert_eq!(metric(&result, "disks_read_only"), Some(0.0));
}

#[tokio::test]
async fn every_metric_is_present_and_in_range() {
    let result = run_check(json!({"host": {"node": "n1"}})).await;
    for name in ["cpu_usage_percent", "memory_usage_percent", "disk_usage_percent"] {
        let value = metric(&result, name).unwrap_or(-1.0);
        assert!((0.0..=100.0).contains(&value), "{name} is {value}");
    }
    for name in [
        "network_io_bytes_per_sec",
        "load1",
        "load5",
        "load15",
        "memory_used_bytes",
        "uptime_seconds",
    ] {
        assert!(metric(&result, name).is_some_and(|value| value >= 0.0), "{name}");
    }
    let cpus = std::thread::available_parallelism().expect("this is Linux").get();
    assert!(metric(&result, "cpu_count").is_some_and(|count| count >= cpus as f64));
    let swap = meminfo("SwapTotal") > 0.0;
    assert_eq!(metric(&result, "swap_usage_percent").is_some(), swap);
}

#[tokio::test]
async fn busy_cpu_is_detected() {
    let spinning = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(true));
    let spinners: Vec<_> = (0..std::thread::available_parallelism().expect("this is Linux").get())
        .map(|_| {
            let spinning = std::sync::Arc::clone(&spinning);
            std::thread::spawn(move || {
                while spinning.load(std::sync::atomic::Ordering::Relaxed) {
                    std::hint::spin_loop();
                }
            })
        })
        .collect();
    let result = run_check(json!({"host": {}})).await;
    spinning.store(false, std::sync::atomic::Ordering::Relaxed);
    for spinner in spinners {
        spinner.join().expect("it only spins");
    }
    let usage = metric(&result, "cpu_usage_percent").expect("it is measured");
    assert!(usage > 50.0, "{usage}");
}

#[tokio::test]
async fn checks_at_the_same_time_share_one_sample() {
    let probes = probes();
    let findings =
        join_all((0..5).map(|_| run_check_within(&probes, json!({"host": {}}), TEST_TIMEOUT)))
            .await;
    for result in &findings {
        assert_eq!(result, &findings[0]);
    }
}

#[tokio::test]
async fn host_of_another_node_is_a_miss() {
    let (reason, detail) = miss(run_check(json!({"host": {"node": "n2"}})).await);
    assert_eq!(
        (reason, detail.as_str()),
        (Miss::NoProber, "this host check can only run on node n2")
    );
}

#[tokio::test]
async fn a_push_check_has_no_probe() {
    assert_eq!(miss(run_check(json!({"push": {"ttl": "30s"}})).await).0, Miss::NoReport);
}
