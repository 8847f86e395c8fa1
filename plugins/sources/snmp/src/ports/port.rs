//! The state of one port, and the labels, metrics and faults of its resource.
//!
//! Invariant: two equal [`Port`]s give equal resources, so a port that is unused or idle causes no update.

use std::sync::Arc;

use model::{
    Labels, Metrics, Millis,
    observation::{Fault, SourceObservation},
};

use super::{
    naming::Identity,
    rates::Rates,
    selection::{Role, Selection},
    table::Status,
};

/// The label of a port that should be up. It carries that fact to the next run of the source.
pub(super) const SEEN_UP: &str = "seen_up";
const UPLINK: &str = "uplink";
const ALIAS: &str = "alias";
const ERRORS: &str = "errors";
const LOAD: &str = "load";
/// The faults that need two polls to be found.
pub(super) const TRAFFIC_FAULTS: [&str; 2] = [ERRORS, LOAD];

const ERRORS_HOLD: Millis = Millis::from_secs(5 * 60);
const ERRORS_WARNING_PERCENT: f32 = 0.1;
const ERRORS_CRITICAL_PERCENT: f32 = 1.0;
/// With fewer packets per second, a single error would be a large share.
const MIN_PACKET_RATE: f32 = 10.0;
const LOAD_HOLD: Millis = Millis::from_secs(15 * 60);
const LOAD_WARNING_PERCENT: f32 = 90.0;

/// A port as of the last poll. It is cheap to clone and to compare.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Port {
    /// The identity of the port, unique on its device.
    pub(crate) name: Arc<str>,
    pub(crate) if_index: u32,
    /// `ifName`; may be empty.
    pub(crate) if_name: Arc<str>,
    /// `ifDescr`; may be empty.
    pub(crate) description: Arc<str>,
    /// `ifAlias`; may be empty.
    pub(crate) alias: Arc<str>,
    pub(crate) mac: Option<[u8; 6]>,
    pub(super) role: Role,
    pub(super) status: Status,
    /// `None` until the port is seen up or shut, since an earlier run of the source may have seen it up.
    pub(super) seen_up: Option<bool>,
    pub(super) is_flapping: bool,
    /// True while new rates are expected from one of the next polls. The old ones are hidden but keep their faults, so
    /// that a dropped interval neither resolves a fault nor restarts its hold time.
    pub(super) is_measuring: bool,
    /// True if some columns of its device cannot be read.
    pub(super) is_partial: bool,
    /// In bit/s.
    pub(super) speed: Option<u64>,
    /// In, then out.
    pub(super) rates: [Rates; 2],
}

impl Port {
    /// Returns the port that an earlier run has stored with these labels.
    pub(crate) fn stored(labels: &Labels, selection: &Selection, device_names: &[&str]) -> Self {
        let [name, alias] =
            ["port", ALIAS].map(|key| labels.get(key).map(ToString::to_string).unwrap_or_default());
        let identity = Identity { alias, ..Identity::default() };
        let role = match selection.role(&name, &identity, device_names) {
            Role::Normal if labels.contains_key(UPLINK) => Role::Uplink,
            role => role,
        };
        Self { name: name.into(), alias: identity.alias.into(), role, ..Self::default() }
    }

    pub(crate) fn is_up(&self) -> bool {
        self.status == Status::Up
    }

    /// Returns true if the port is a resource.
    pub(crate) fn is_selected(&self) -> bool {
        self.role != Role::Excluded
    }

    /// Returns the port's own labels; an empty value means none. `is_uplink` is true if the topology says so.
    pub(crate) fn labels(&self, is_uplink: bool) -> [(&'static str, &str); 3] {
        let flag = |is_set: bool| if is_set { "true" } else { "" };
        [
            (ALIAS, &self.alias),
            (SEEN_UP, flag(self.is_watched() && self.seen_up == Some(true))),
            (UPLINK, flag(is_uplink || self.role == Role::Uplink)),
        ]
    }

    /// Returns the port's health and metrics. `is_uplink` is true if the topology says so.
    pub(crate) fn observation(&self, is_uplink: bool) -> SourceObservation {
        let mut faults = Vec::from_iter(self.down(is_uplink).filter(|_| self.is_watched()));
        if self.is_flapping && self.is_watched() {
            let reason = "the link is flapping: at least 4 changes in 10 minutes";
            faults.push(Fault::new("flapping", reason).warning(Millis(0)));
        }
        if self.role != Role::Transient {
            faults.extend(errors(&self.rates).into_iter().flatten().chain(load(&self.rates)));
        }
        let mut metrics = if self.is_measuring { Metrics::default() } else { metrics(&self.rates) };
        let is_idle = matches!(
            self.status,
            Status::Down | Status::Shut | Status::NotPresent | Status::Missing
        );
        metrics.facts_mut().is_used = Some(!is_idle);
        let mut note = self.note();
        if self.is_partial {
            note.push_str("; some columns of its table cannot be read, as the log shows");
        }
        SourceObservation { note, faults, metrics }
    }

    /// Returns true if the port must neither go down nor flap.
    pub(super) fn is_watched(&self) -> bool {
        matches!(self.role, Role::Normal | Role::Uplink)
    }

    /// Returns the fault of a port without a link. It has no steps while it is unknown whether the port was ever up.
    fn down(&self, is_uplink: bool) -> Option<Fault> {
        let reason = match self.status {
            Status::Down => "the link is down",
            Status::NotPresent => "the link is down: its transceiver or module is not present",
            Status::Missing => {
                "the device no longer lists this uplink; if that is intended, add it to `ports.exclude`"
            }
            _ => return None,
        };
        let (fault, is_declared) = (Fault::new(Fault::DOWN, reason), self.role == Role::Uplink);
        match self.seen_up {
            // A pattern in `uplinks` may also match empty slots.
            _ if is_declared && self.status == Status::Down => Some(fault.critical(Millis(0))),
            Some(true) if is_declared || is_uplink => Some(fault.critical(Millis(0))),
            Some(true) => Some(fault.warning(Millis(0))),
            Some(false) => None,
            None => Some(fault),
        }
    }

    fn note(&self) -> String {
        let status = match self.status {
            Status::Up => "up",
            Status::Down => "not connected",
            Status::Shut => "disabled",
            Status::NotPresent | Status::Missing => "not present",
            Status::Dormant => "dormant",
            Status::Testing => "testing",
            Status::Unknown => "the device reports no state",
        };
        let units = [(1e9, "G"), (1e6, "M"), (1e3, "k"), (1.0, "")];
        let speed = self.speed.filter(|_| self.is_up()).map_or(0.0, |speed| speed as f64);
        match units.into_iter().find(|(unit, _)| speed >= *unit) {
            Some((unit, prefix)) => format!("{status}, {} {prefix}bit/s", speed / unit),
            None => status.to_owned(),
        }
    }
}

/// Returns a fault per threshold, so that each has its own hold time. Their common reason is shown once.
fn errors(rates: &[Rates; 2]) -> Option<impl Iterator<Item = Fault> + use<>> {
    let (percent, direction) = worst(rates, ["received", "sent"], |rates| {
        let all = rates.packets? + rates.errors?;
        (all >= MIN_PACKET_RATE).then_some(rates.errors? / all * 100.0)
    })
    .filter(|(percent, _)| *percent >= ERRORS_WARNING_PERCENT)?;
    let reason = format!("{percent:.1} % of {direction} packets have errors");
    let critical = (percent >= ERRORS_CRITICAL_PERCENT)
        .then(|| Fault::new("many errors", &reason).with_code(ERRORS).critical(ERRORS_HOLD));
    Some(critical.into_iter().chain([Fault::new(ERRORS, reason).warning(ERRORS_HOLD)]))
}

fn load(rates: &[Rates; 2]) -> Option<Fault> {
    let (percent, direction) = worst(rates, ["inbound", "outbound"], |rates| rates.utilization)
        .filter(|(percent, _)| *percent >= LOAD_WARNING_PERCENT)?;
    let reason = format!("{direction} utilisation is {percent:.0} %");
    Some(Fault::new(LOAD, reason).warning(LOAD_HOLD))
}

/// Returns the higher value of the two directions, with the name of its direction.
fn worst(
    rates: &[Rates; 2],
    names: [&'static str; 2],
    value: impl Fn(&Rates) -> Option<f32>,
) -> Option<(f32, &'static str)> {
    let values = rates.iter().zip(names).filter_map(|(rates, name)| Some((value(rates)?, name)));
    values.max_by(|a, b| a.0.total_cmp(&b.0))
}

fn metrics([received, sent]: &[Rates; 2]) -> Metrics {
    let sum = |a: Option<f32>, b: Option<f32>| Some(a? + b?);
    let extra = [
        ("network_in_bytes_per_sec", received.bytes),
        ("network_out_bytes_per_sec", sent.bytes),
        ("utilization_in_percent", received.utilization),
        ("utilization_out_percent", sent.utilization),
        ("network_errors_per_sec", sum(received.errors, sent.errors)),
        ("network_discards_per_sec", sum(received.discards, sent.discards)),
    ];
    let extra = extra.into_iter().filter_map(|(name, rate)| Some((name, round(rate?))));
    Metrics {
        network_io_bytes_per_sec: sum(received.bytes, sent.bytes).map(round),
        extra: Arc::new(extra.collect()),
        ..Metrics::default()
    }
}

/// Rounds to three significant digits. Further digits are the jitter of the poll, and would cause needless updates.
fn round(rate: f32) -> f64 {
    let rate = f64::from(rate);
    if rate <= 0.0 {
        return 0.0;
    }
    let decimals = 2 - rate.log10().floor() as i32;
    let scale = 10_f64.powi(decimals.abs());
    if decimals < 0 { (rate / scale).round() * scale } else { (rate * scale).round() / scale }
}
