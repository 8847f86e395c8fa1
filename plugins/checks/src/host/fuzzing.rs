//! Fuzz target for the files and program output that describe a host.
//!
//! `make fuzz` runs it with coverage guidance; the test below runs it on the corpus and mutations of it.

use std::{fs, path::PathBuf};

use kit::{ProbeResult, conclude};
use model::Metrics;

use super::{
    clock::{chrony_state, timesyncd_offset},
    connections::Connections,
    contention::Cgroups,
    mounts::{candidates, escape},
    parts,
    programs::Program,
    sample::Sample,
    sampler::Collector,
    sensors,
    smart::Health,
    updates::apt_security_updates,
};
use crate::{machine::Root, process::script_name, systemd::UnitState};

const FILES: &[&str] = &[
    "proc/spl/kstat/zfs/arcstats",
    "proc/spl/kstat/zfs/a/state",
    "sys/fs/btrfs/a-b/devinfo/1/error_stats",
    "sys/class/hwmon/hwmon0/temp1_input",
    "sys/class/hwmon/hwmon0/temp1_crit",
    "etc/fstab",
    "proc/sys/kernel/pid_max",
    "proc/sys/net/ipv4/ip_local_port_range",
    "proc/loadavg",
    "proc/uptime",
    "proc/meminfo",
    "proc/vmstat",
    "proc/diskstats",
    "proc/pressure/io",
    "proc/1/net/dev",
    "proc/1/net/tcp",
    "sys/block/md0/md/array_state",
    "sys/block/md0/md/degraded",
    "sys/block/md0/md/raid_disks",
    "sys/block/sda/size",
    "sys/fs/cgroup/cgroup.controllers",
    "sys/fs/cgroup/a/cpu.stat",
    "sys/fs/cgroup/a/io.stat",
];

/// A root directory in which all [`FILES`] are links to one file.
struct Directory(PathBuf);

thread_local! {
    static DIRECTORY: Directory = Directory::create();
}

impl Directory {
    fn create() -> Self {
        let dir = std::env::temp_dir().join(format!("bellwether-fuzz-{:x}", rand::random::<u64>()));
        for file in FILES.iter().map(|file| dir.join(file)) {
            fs::create_dir_all(file.parent().unwrap_or(&dir)).expect("the directory is writable");
            std::os::unix::fs::symlink(dir.join("input"), file).expect("the directory is new");
        }
        Self(dir)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // Only a temporary directory would remain.
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Checks that any content yields finite metrics and samples. A NUL byte separates successive contents of the files.
///
/// # Panics
///
/// If the property is violated.
pub fn files(bytes: &[u8]) {
    let mut collector = Collector::default();
    for content in bytes.splitn(2, |byte| *byte == 0) {
        let (text, mut sample) = (String::from_utf8_lossy(content), Sample::default());
        DIRECTORY.with(|Directory(dir)| {
            fs::write(dir.join("input"), content).expect("the directory is writable");
            let root = Root::at(dir);
            collector.read_counters(&root, &text, 1.0, &mut sample);
            sensors::read(&root, &mut sample);
            parts::read(&root, &candidates("1 0 8:1 / / rw - ext4 /dev/a rw"), &mut sample);
            Connections::default().read_sockets(&root, &mut sample);
            Cgroups::<0>::default().rank(&root, &mut sample);
            Cgroups::<2>::default().rank(&root, &mut sample);
        });
        sample.fill_metrics();
        assert_eq!(sample.metrics, sample.metrics.clone().sanitized());
        for line in sample.series.text.lines() {
            let value = line.rsplit(' ').next().and_then(|value| value.parse::<f64>().ok());
            assert!(line.starts_with("node_") && value.is_some_and(f64::is_finite), "{line}");
        }
        assert!(candidates(&escape(content)).len() <= text.lines().count());
        assert!(apt_security_updates(&text).len() <= text.lines().count());
        parse_output(&text);
    }
}

fn parse_output(text: &str) {
    assert!(script_name(&text.replace(' ', "\0")).is_none_or(|name| !name.contains('/')));
    let program = Program::parse(&text.replace(' ', "\0"), text, text);
    assert!(program.labels().iter().all(|(_, value)| !value.contains(char::is_control)));
    let offsets = [timesyncd_offset(text), chrony_state(text).and_then(|(_, offset)| offset)];
    assert!(offsets.into_iter().flatten().all(f64::is_finite));
    if Health::parse(&serde_json::from_str(text).unwrap_or_default()).is_some() {
        assert!(text.contains("true") || text.contains("false"), "it has no verdict");
    }
    assert!(UnitState(text).triggers("a.service").iter().all(|name| !name.contains('*')));
    let result = conclude(UnitState(text).judge("a.service", 0.0), Metrics::default());
    assert!(matches!(result, ProbeResult::Missed { .. }) || text.contains("ActiveState="));
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_file_content_yields_finite_values() {
        mutate::short("host_files", 1_000, super::files);
    }
}
