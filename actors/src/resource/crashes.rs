//! Handles consecutive probe crashes: first backs off, then parks the resource.

use model::Miss;
use raft::ReportBody;

/// Number of consecutive crashes after which a resource is parked.
const PARKED_AFTER: u32 = 5;
/// Maximum number of slots skipped between two attempts.
const MAX_BACKOFF_SLOTS: u32 = 8;
/// A parked resource is retried after this many slots.
const PARKED_RETRY_SLOTS: u32 = 60;

/// Crash backoff state of a probe.
#[derive(Debug, Default)]
pub(super) struct Crashes {
    consecutive: u32,
    /// Number of slots to skip before the next attempt.
    pause: u32,
    parked: Option<String>,
    is_reported: bool,
}

impl Crashes {
    /// Creates the state for a resource that starts parked.
    pub(super) fn parked(error: String) -> Self {
        Self {
            consecutive: PARKED_AFTER,
            pause: PARKED_RETRY_SLOTS,
            parked: Some(error),
            is_reported: false,
        }
    }

    /// Records the outcome of a probe.
    pub(super) fn record(&mut self, ended: Result<(), String>) {
        match ended {
            Err(error) => {
                self.consecutive += 1;
                self.pause = (1 << (self.consecutive - 1).min(3)).min(MAX_BACKOFF_SLOTS);
                if self.consecutive >= PARKED_AFTER {
                    *self = Self::parked(error);
                }
            }
            Ok(()) => *self = Self::default(),
        }
    }

    /// Returns the report to make instead of probing; `None` if the probe should run.
    pub(super) fn skip_report(&mut self) -> Option<ReportBody> {
        self.pause = self.pause.checked_sub(1)?;
        match &self.parked {
            Some(error) if !self.is_reported => {
                self.is_reported = true;
                let detail = format!("check suspended after {PARKED_AFTER} crashes: {error}");
                Some(ReportBody::Parked { detail })
            }
            _ => Some(ReportBody::Missed { reason: Miss::Crashed }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crash(crashes: &mut Crashes) {
        while crashes.skip_report().is_some() {}
        crashes.record(Err("index out of bounds".to_owned()));
    }

    #[test]
    fn crash_backs_off_and_success_resets() {
        let mut crashes = Crashes::default();
        assert_eq!(crashes.skip_report(), None);
        crash(&mut crashes);
        assert!(matches!(
            crashes.skip_report(),
            Some(ReportBody::Missed { reason: Miss::Crashed })
        ));
        assert_eq!(crashes.skip_report(), None);
        crashes.record(Ok(()));
        assert_eq!(crashes.consecutive, 0);
    }

    #[test]
    fn repeated_crashes_park_the_resource_and_are_reported_once() {
        let mut crashes = Crashes::default();
        for _ in 0..PARKED_AFTER {
            crash(&mut crashes);
        }
        let Some(ReportBody::Parked { detail }) = crashes.skip_report() else {
            panic!("five crashes park the resource");
        };
        assert!(detail.contains("index out of bounds"));
        assert!(matches!(crashes.skip_report(), Some(ReportBody::Missed { .. })));
        for _ in 2..PARKED_RETRY_SLOTS {
            assert!(crashes.skip_report().is_some());
        }
        assert_eq!(crashes.skip_report(), None, "the probe is retried");
    }
}
