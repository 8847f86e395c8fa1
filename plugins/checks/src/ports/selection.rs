//! The ports that a scan has examined. They are stored with its findings, so that the next review can tell a port that
//! has opened from one that was never examined.

use model::{WallTime, diagnosis::Diagnosis, ports::Port};
use serde::Deserialize;
use serde_json::json;

use super::{
    declared::{COMMON_PORTS, PortsCheck},
    ranges::Ranges,
};

/// The start of the stored condition.
const PREFIX: &str = "selection ";

/// The keys of a check that select ports besides `expect`.
#[derive(Deserialize)]
pub(super) struct Selection {
    scan: Option<Ranges>,
    ignore: Ranges,
    loopback: bool,
}

impl Selection {
    pub(super) fn of(check: &PortsCheck) -> Self {
        Self { scan: check.scan.clone(), ignore: check.ignore.clone(), loopback: check.loopback }
    }

    /// Returns `None` for the diagnosis of an older version.
    pub(super) fn decode(diagnosis: &Diagnosis) -> Option<Self> {
        let text = diagnosis.conditions.iter().find_map(|(name, _)| name.strip_prefix(PREFIX))?;
        serde_json::from_str(text).ok()
    }

    pub(super) fn condition(&self) -> (String, WallTime) {
        let scan = self.scan.as_ref().map(Ranges::to_json);
        let keys =
            json!({"scan": scan, "ignore": self.ignore.to_json(), "loopback": self.loopback});
        (format!("{PREFIX}{keys}"), WallTime(0))
    }

    /// Returns true if this selection would certainly have found a port that a `later` one has found open.
    pub(super) fn covers(&self, port: Port, later: &Self, has_host: bool) -> bool {
        let by_default = !has_host || COMMON_PORTS.contains(&port.number);
        self.scan.as_ref().map_or(by_default, |scan| scan.contains(port))
            && !self.ignore.contains(port)
            && (self.loopback || !later.loopback)
    }
}
