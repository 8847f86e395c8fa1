//! Metrics and default thresholds of subnets and VPNs. They are thresholds and not states, so `limits` can replace them.

use model::{Metrics, cost::rounded, threshold::Threshold};

use crate::{CloudResource, Kind, State};

const ADDRESSES_USED: &str = "addresses_used_percent";
const TUNNELS_DOWN: &str = "tunnels_down";

/// Returns the metric and threshold that a kind has unless `limits` names that metric.
pub(crate) fn default_threshold(kind: Kind) -> Option<(&'static str, Threshold)> {
    let above =
        |warning, critical| Threshold { warning: Some(warning), critical, ..Threshold::default() };
    match kind {
        // A /24, the usual size, then has 25 and 2 free addresses.
        Kind::Subnet => Some((ADDRESSES_USED, above(90.0, Some(99.0)))),
        Kind::Vpn => Some((TUNNELS_DOWN, above(0.0, None))),
        _ => None,
    }
}

impl CloudResource {
    /// Sets the metrics of a subnet from the number of its free and usable addresses. It is UNKNOWN without them.
    pub fn set_addresses(&mut self, free: Option<f64>, total: Option<f64>) {
        let Some((free, total)) = free.zip(total).filter(|(_, total)| *total > 0.0) else {
            self.add_state(State::unrecognized("the number of free addresses", ""));
            return;
        };
        self.metrics = Metrics::default()
            .with("addresses_free", free)
            .with(ADDRESSES_USED, rounded((total - free) * 100.0 / total));
    }

    /// Sets the metrics of a VPN with redundant tunnels. It is CRITICAL if none is up.
    pub fn set_tunnels(&mut self, up: usize, total: usize) {
        if total == 0 {
            self.add_state(State::unrecognized("the status of the tunnels", ""));
            return;
        }
        if up == 0 {
            self.add_state(State::critical("connection", "all tunnels are down"));
        }
        self.metrics = Metrics::default()
            .with("tunnels_up", up as f64)
            .with(TUNNELS_DOWN, (total - up) as f64);
    }

    fn add_state(&mut self, other: State) {
        if let Ok(state) = &mut self.state {
            *state = std::mem::take(state).and(other);
        }
    }
}
