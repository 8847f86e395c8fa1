//! Usage of the host's local disks, and detection of disks that have become read-only.

use std::{collections::BTreeSet, fs, path::Path};

use client::timings::put;
use model::{Metrics, metrics::MAX_NAME};
use rustix::fs::{StatVfs, statvfs};

use super::mounts::{Mount, disks};

pub(super) const MOUNTS: &str = "/proc/self/mountinfo";
/// Maximum number of per-disk metrics. The fullest disks come first.
const MAX_PER_DISK_METRICS: usize = 40;
pub(super) const SPACE: &str = "disk_usage_percent";
const INODES: &str = "inodes_usage_percent";

/// Tracks which disks have been writable.
#[derive(Debug, Default)]
pub(super) struct Disks {
    writable: BTreeSet<String>,
}

impl Disks {
    /// Adds the disk metrics and returns the mount points of disks that have become read-only.
    pub(super) fn read(&mut self, metrics: &mut Metrics) -> Vec<String> {
        // Without the mount table, omit the metrics instead of reporting 0.
        let Ok(mounts) = fs::read(MOUNTS) else { return Vec::new() };
        let disks = disks(&String::from_utf8_lossy(&mounts), Path::is_dir);
        usages(&disks, metrics);
        let broken = self.broken(&disks);
        put(metrics, "disks_read_only", f64::from(u32::try_from(broken.len()).unwrap_or(u32::MAX)));
        broken
    }

    /// Returns the mount points of disks that the kernel made read-only, or that were writable before.
    fn broken(&mut self, disks: &[Mount]) -> Vec<String> {
        let is_broken = |disk: &&Mount| {
            disk.is_forced_read_only || (disk.is_read_only && self.writable.contains(&disk.source))
        };
        let broken: Vec<&Mount> = disks.iter().filter(is_broken).collect();
        let points = broken.iter().map(|disk| disk.point.display().to_string()).collect();
        let writable = disks.iter().filter(|disk| !disk.is_read_only).chain(broken);
        self.writable = writable.map(|disk| disk.source.clone()).collect();
        points
    }
}

fn usages(disks: &[Mount], metrics: &mut Metrics) {
    let (mut spaces, mut inodes) = (Vec::new(), Vec::new());
    for disk in disks {
        let Ok(state) = statvfs(&disk.point) else { continue };
        spaces.extend(space_usage(&state).map(|usage| (metric_name(SPACE, &disk.point), usage)));
        inodes.extend(inode_usage(&state).map(|usage| (metric_name(INODES, &disk.point), usage)));
    }
    metrics.disk_usage_percent = fullest(&mut spaces);
    if let Some(usage) = fullest(&mut inodes) {
        put(metrics, INODES, usage);
    }
    for (name, usage) in spaces.into_iter().chain(inodes).take(MAX_PER_DISK_METRICS) {
        // If two mount points map to the same name, the fuller disk wins.
        if metrics.get(&name).is_none() {
            put(metrics, &name, usage);
        }
    }
}

/// Sorts by descending usage and returns the highest.
fn fullest(usages: &mut [(String, f64)]) -> Option<f64> {
    usages.sort_by(|a, b| b.1.total_cmp(&a.1));
    usages.first().map(|(_, usage)| *usage)
}

/// Returns space usage as `df` does: used / (used + available to unprivileged users).
pub(super) fn space_usage(state: &StatVfs) -> Option<f64> {
    percent(state.f_blocks, state.f_bfree, state.f_bavail)
}

/// Returns inode usage as `df -i` does, or `None` for file systems that allocate inodes dynamically.
fn inode_usage(state: &StatVfs) -> Option<f64> {
    percent(state.f_files, state.f_ffree, state.f_ffree)
}

#[expect(clippy::cast_precision_loss, reason = "blocks of a disk are far below 2^53")]
fn percent(all: u64, free: u64, usable: u64) -> Option<f64> {
    let used = all.saturating_sub(free);
    let whole = used.saturating_add(usable);
    (all > 0 && whole > 0).then(|| 100.0 * used as f64 / whole as f64)
}

/// Builds a per-disk metric name. Characters other than letters, digits and `_.:-` become `_`.
pub(super) fn metric_name(family: &str, mount: &Path) -> String {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | ':' | '-');
    let mount = mount.to_string_lossy();
    let mount = mount.chars().map(|c| if allowed(c) { c } else { '_' });
    family.chars().chain([':']).chain(mount).take(MAX_NAME).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_mount_point_becomes_a_name_that_thresholds_can_use() {
        for (mount, name) in [
            ("/", "disk_usage_percent:_"),
            ("/var/lib", "disk_usage_percent:_var_lib"),
            ("/mnt/my disk", "disk_usage_percent:_mnt_my_disk"),
        ] {
            assert_eq!(metric_name(SPACE, Path::new(mount)), name);
        }
    }

    #[test]
    fn read_only_disk_is_broken_until_it_is_writable_again() {
        let disk = |source: &str, is_read_only| Mount {
            source: source.to_owned(),
            point: Path::new("/").join(source),
            is_read_only,
            is_forced_read_only: false,
        };
        let mut known = Disks::default();
        for (data, broken) in
            [(false, &[][..]), (true, &["/data"]), (true, &["/data"]), (false, &[])]
        {
            assert_eq!(known.broken(&[disk("usr", true), disk("data", data)]), broken);
        }
        assert!(known.broken(&[]).is_empty());
        assert!(known.broken(&[disk("data", true)]).is_empty(), "it was newly mounted read-only");
        let given_up = Mount { is_forced_read_only: true, ..disk("var", true) };
        assert_eq!(Disks::default().broken(&[given_up]), ["/var"]);
    }

    #[test]
    fn file_system_without_inode_count_has_no_inode_usage() {
        assert_eq!(percent(0, 0, 0), None);
        assert_eq!(percent(1_000, 250, 250), Some(75.0));
        assert_eq!(percent(1_000, 500, 300), Some(62.5));
    }

    proptest! {
        #[test]
        fn any_mount_point_yields_a_valid_metric_name(mount in ".{0,300}") {
            let name = metric_name(INODES, Path::new(&mount));
            prop_assert!(name.len() <= MAX_NAME && name.is_ascii());
        }
    }
}
