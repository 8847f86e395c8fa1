//! The state of software RAID arrays, from sysfs (the kernel's Documentation/admin-guide/md.rst).

use model::details::Table;
use serde_json::json;

use super::sample::Sample;
use crate::machine::{Root, numbers};

const MAX_ARRAYS: usize = 64;
/// A mirror with more slots than this has one per drive bay, as the system partitions of NAS devices do.
const MAX_MIRROR_COPIES: f64 = 4.0;

struct Array<'a> {
    root: &'a Root,
    name: &'a str,
}

/// `disks` are the entries of `/sys/block`.
pub(super) fn read(root: &Root, disks: &[String], sample: &mut Sample) {
    let columns = [("array", ""), ("level", ""), ("disks", ""), ("missing", ""), ("activity", "")];
    let mut table = Table::new("raid", "Software RAID", &columns);
    let (mut degraded, mut rebuilding) = (Vec::new(), Vec::new());
    for name in disks.iter().filter(|name| name.starts_with("md")).take(MAX_ARRAYS) {
        let array = Array { root, name };
        let (required, missing) = (array.number("raid_disks"), array.number("degraded"));
        let stopped = array.stopped();
        // Arrays without redundancy do not have the file `degraded`.
        if missing.is_none() && stopped.is_none() {
            continue;
        }
        let activity = stopped.clone().unwrap_or_else(|| array.value("sync_action"));
        let problem = stopped.map(|state| format!("{name} is {state}"));
        if let Some(problem) = problem.or_else(|| array.missing_disks(missing?, required?)) {
            let is_rebuilding = matches!(activity.as_str(), "recover" | "reshape");
            let end = if is_rebuilding { " and is rebuilding" } else { "" };
            sample.problems.push(format!("RAID array {problem}{end}"));
            if is_rebuilding { &mut rebuilding } else { &mut degraded }
                .push((name.clone(), problem));
        }
        for (series, value) in [("node_md_degraded", missing), ("node_md_disks_required", required)]
        {
            value
                .into_iter()
                .for_each(|value| sample.series.push(series, &[("device", name)], value));
        }
        table.push([
            json!(name),
            json!(array.value("level")),
            json!(required),
            json!(missing),
            json!(activity),
        ]);
    }
    if !table.rows.is_empty() {
        for (metric, arrays) in
            [("raid_arrays_degraded", degraded), ("raid_arrays_rebuilding", rebuilding)]
        {
            let (names, problems): (Vec<_>, Vec<_>) = arrays.into_iter().unzip();
            sample.set_described_count(metric, &names, &problems.join(", "));
        }
    }
    sample.add_table(table);
}

impl Array<'_> {
    fn value(&self, file: &str) -> String {
        self.root.value(&format!("/sys/block/{}/md/{file}", self.name))
    }

    fn number(&self, file: &str) -> Option<f64> {
        numbers(&self.value(file)).first().copied()
    }

    /// Returns the state of an array that cannot serve its data. The container of a firmware RAID is always inactive.
    fn stopped(&self) -> Option<String> {
        let is_container =
            || matches!(&*self.value("metadata_version"), "external:imsm" | "external:ddf");
        let state = self.value("array_state");
        (matches!(&*state, "inactive" | "broken") && !is_container()).then_some(state)
    }

    fn missing_disks(&self, missing: f64, required: f64) -> Option<String> {
        (missing > 0.0 && !self.has_only_empty_bays(required))
            .then(|| format!("{} is missing {missing} of {required} disks", self.name))
    }

    /// Returns true for a mirror with a slot per drive bay, if it has several members and all are in sync.
    fn has_only_empty_bays(&self, required: f64) -> bool {
        let mut members = self.root.list(&format!("/sys/block/{}/md", self.name));
        members.retain(|entry| entry.starts_with("dev-"));
        let is_in_sync =
            |member: &String| self.value(&format!("{member}/state")).contains("in_sync");
        required > MAX_MIRROR_COPIES
            && self.value("level") == "raid1"
            && members.len() >= 2
            && members.iter().all(is_in_sync)
    }
}
