//! Turns the recommendation for a target into the values of a run.
//!
//! Invariant: every value is within the bounds in the file, and changes in the recommended direction.

use std::ops::RangeInclusive;

use analyzer::Recommendations;
use kit::action::Resize;
use model::{
    Millis, ResourceId, WallTime,
    kind::{Key, Table, ValueType},
};

use crate::{Mode, action::Runner};

/// Twice the longest pause between two scans. An older scan is from an earlier leadership of this node.
const MAX_AGE: Millis = Millis::from_secs(12 * 3_600);
// The minimums are those that Docker accepts.
const CORES: ValueType = ValueType::Number(0.01, 10_000.0);
const BYTES: ValueType = ValueType::Size(6 << 20, 1 << 50);

const CPU_KEYS: &[Key] = &[
    Key::new("min", CORES, "Lowest value, in cores, such as 0.1.").required(),
    Key::new("max", CORES, "Highest value, in cores.").required(),
];
const MEMORY_KEYS: &[Key] = &[
    Key::new("min", BYTES, "Lowest value, such as 128MiB.").required(),
    Key::new("max", BYTES, "Highest value.").required(),
];
const KEYS: &[Key] = &[
    Key::new("cpu", ValueType::Object(CPU_KEYS), "Bounds of CPU. Without them, it stays."),
    Key::new("memory", ValueType::Object(MEMORY_KEYS), "Bounds of memory. Without them, it stays."),
];
pub(crate) const KEY: Key = Key::new(
    "recommendation",
    ValueType::Object(KEYS),
    "Applies the target's recommended CPU and memory within these bounds, after approval.",
);

/// The values that an action may set, in millicores and bytes.
#[derive(Debug, Clone)]
pub(crate) struct Bounds {
    pub(crate) cpu: Option<RangeInclusive<u64>>,
    pub(crate) memory: Option<RangeInclusive<u64>>,
}

impl Bounds {
    /// Decodes [`KEY`] of an action, and checks that the rest of the action fits it.
    pub(crate) fn decode(action: &Table<'_>, runner: &Runner) -> Option<Self> {
        if let Runner::Node { operation, .. } = runner
            && let Some(name) =
                action.raw(operation.kind.key.name).and_then(|keys| keys.get("operation"))
            && (name == "resize") != action.raw(KEY.name).is_some()
        {
            action.reject("`operation: resize` and `recommendation` require each other");
        }
        let table = action.table(KEY.name)?;
        if action.value::<Mode>("mode") == Mode::Auto {
            action.problem("mode", "a recommendation needs approval; use `approve` or `dry_run`");
        }
        if KEYS.iter().all(|key| table.raw(key.name).is_none()) {
            table.reject("set the bounds of `cpu`, `memory` or both");
        }
        let range = |name, factor: f64| {
            let bounds = table.table(name)?;
            let bound = |name| Some((bounds.get::<f64>(name)? * factor).round() as u64);
            let range = bound("min")?..=bound("max")?;
            if range.is_empty() {
                bounds.problem("min", "must not exceed `max`");
                return None;
            }
            Some(range)
        };
        Some(Self { cpu: range("cpu", 1_000.0), memory: range("memory", 1.0) })
    }

    /// Returns at least one change for a target, or the reason why there is none.
    pub(crate) fn changes(
        &self,
        target: Option<&ResourceId>,
        scan: &Recommendations,
        now: WallTime,
    ) -> Result<Vec<Resize>, &'static str> {
        let target = target.ok_or("there is no target")?;
        if scan.warning.is_some() || scan.computed_at.is_none_or(|time| now.since(time) > MAX_AGE) {
            return Err(
                "the recommendations are not up to date; see `bellwether report recommend`",
            );
        }
        let own = scan.items.iter().filter(|one| one.resource_id.as_ref() == Some(target));
        let recommended: Vec<_> = own.flat_map(|one| &one.changes).collect();
        if recommended.is_empty() {
            return Err(
                "no change is recommended for the target; see `bellwether report recommend`",
            );
        }
        let changes = recommended.into_iter().map(|one| Resize {
            container: one.container.clone(),
            field: one.field.clone(),
            from: one.from,
            to: one.to,
        });
        let allowed: Vec<_> = changes.filter_map(|change| self.clamp(change)).collect();
        if allowed.is_empty() {
            return Err("the bounds in `recommendation` allow none of the recommended changes");
        }
        Ok(allowed)
    }

    fn clamp(&self, change: Resize) -> Option<Resize> {
        let range = if change.is_cpu() { self.cpu.as_ref()? } else { self.memory.as_ref()? };
        let to = change.to.clamp(*range.start(), *range.end());
        // A maximum must not cut a value to less than is needed. A missing limit counts as an infinite one.
        let unset = if change.field.starts_with("limits.") { u64::MAX } else { 0 };
        let from = change.from.unwrap_or(unset);
        let is_allowed = if change.to > from { to > from } else { (change.to..from).contains(&to) };
        is_allowed.then_some(Resize { to, ..change })
    }
}
