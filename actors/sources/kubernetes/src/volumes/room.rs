//! The usage of one volume.

use model::Metrics;

/// Number of steps into which the capacity is divided. A value is reported again after it has moved by one step.
const STEPS: u64 = 400;

/// Usage of a volume in bytes. Space reserved for root counts as used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Room {
    used: u64,
    available: u64,
    capacity: u64,
}

impl Room {
    /// Builds the usage from a kubelet's stats; `None` for a raw block volume, which has only a capacity.
    pub(super) fn measured(used: u64, available: u64, capacity: u64) -> Option<Self> {
        let has_files = capacity > 0 && (used, available) != (0, 0);
        has_files.then(|| Self { used, available: available.min(capacity), capacity })
    }

    /// Returns the value to report: `former`, unless the usage has moved by at least one step.
    pub(super) fn told(self, former: Option<Self>) -> Self {
        let step = (self.capacity / STEPS).max(1);
        let former = former.filter(|former| former.capacity == self.capacity);
        let told = |now: u64, former: Option<u64>| match former {
            Some(former) if former.abs_diff(now) < step => former,
            _ => now.saturating_add(step / 2) / step * step,
        };
        Self {
            used: told(self.used, former.map(|former| former.used)),
            available: told(self.available, former.map(|former| former.available)),
            capacity: self.capacity,
        }
    }

    /// Returns the usage in percent, rounded up: above 97 as soon as less than 3 % is free.
    pub(crate) fn full(self) -> u64 {
        let free = u128::from(self.available) * 100 / u128::from(self.capacity);
        100_u64.saturating_sub(u64::try_from(free).unwrap_or(u64::MAX))
    }

    /// Adds the usage to `metrics`.
    #[expect(clippy::cast_precision_loss, reason = "a volume has far less than 2^53 bytes")]
    pub(crate) fn show(self, metrics: &mut Metrics) {
        let [used, available, capacity] =
            [self.used, self.available, self.capacity].map(|bytes| bytes as f64);
        let share = 1.0 - available / capacity;
        metrics.disk_usage_percent = Some((share.max(0.0) * 1e3).round() / 10.0);
        metrics.set("disk_used_bytes", used);
        metrics.set("disk_total_bytes", capacity);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn room(available: u64) -> Room {
        Room::measured(100 * GIB - available, available, 100 * GIB).expect("the volume has a file system")
    }

    #[test]
    fn a_volume_is_fuller_than_a_limit_once_less_than_the_rest_is_left() {
        assert_eq!([15 * GIB, 15 * GIB - 1, 0].map(|left| room(left).full()), [85, 86, 100]);
    }

    #[test]
    fn a_volume_without_a_file_system_is_not_full() {
        assert_eq!(Room::measured(0, 0, 100 * GIB), None);
        assert_eq!(Room::measured(0, 0, 0), None);
    }

    #[test]
    fn what_hardly_moves_is_not_told_anew() {
        let told = room(50 * GIB).told(None);
        assert_eq!(room(50 * GIB + GIB / 5).told(Some(told)), told);
        assert_ne!(room(51 * GIB).told(Some(told)), told);
        let mut metrics = Metrics::default();
        told.show(&mut metrics);
        assert_eq!(metrics.disk_usage_percent, Some(50.0));
    }
}
