//! The sensors of ENTITY-SENSOR-MIB (RFC 3433), and of vendors' tables with the same columns.
//!
//! Invariant: only the device's own limits apply.

use std::sync::Arc;

use model::{HealthStatus, observation::Fault};
use tokio::time::Instant;

use super::{
    findings::{AT_ONCE, Findings, Thermometer, scaled},
    limits::{self, Limit, Location, PortNames},
    parts::Parts,
    presence::Listed,
    table::{Row, Table, dotted},
};
use crate::{
    mib::{Value, value},
    ports::Ports,
    profile::{Oid, Profile, SensorColumns},
};

const SENSOR_ENTRY: &[u32] = &[1, 3, 6, 1, 2, 1, 99, 1, 1, 1];
const ENTITY_ENTRY: &[u32] = &[1, 3, 6, 1, 2, 1, 47, 1, 1, 1, 1];
/// The columns of a sensor and their series, in the order of the positions below.
const COLUMNS: [(u32, &str); 5] = [
    (4, "entPhySensorValue"),
    (5, "entPhySensorOperStatus"),
    (1, "entPhySensorType"),
    (2, "entPhySensorScale"),
    (3, "entPhySensorPrecision"),
];
const VALUE: usize = 0;
const STATUS: usize = 1;
const TYPE: usize = 2;
const SCALE: usize = 3;
const PRECISION: usize = 4;
const NAME: usize = 5;
const DESCRIPTION: usize = 6;
/// Values of the status.
const OK: u64 = 1;
const UNAVAILABLE: u64 = 2;
const BROKEN: u64 = 3;
/// Values of the type.
const CELSIUS: u64 = 8;
const RPM: u64 = 10;
/// Cisco's addition to the types.
const DBM: u64 = 14;
/// The types, other than temperatures, that are compared with limits.
const UNITS: [(u64, &str); 8] =
    [(3, "V"), (4, "V"), (5, "A"), (6, "W"), (7, "Hz"), (9, "%"), (RPM, "rpm"), (DBM, "dBm")];
/// The lowest level that a transceiver can report, 0.1 µW.
const NO_LIGHT_DBM: f64 = -40.0;
/// IOS XR reports this for a threshold that a sensor does not have.
const UNSET_THRESHOLD: Value = Value::Integer(-32_768);

pub(super) struct Sensors {
    vendor: SensorColumns,
    /// The standard table, and the vendor's if there is one.
    sensors: Vec<Table>,
    /// `entSensorThresholdValue`, `entSensorThresholdSeverity` and `entSensorThresholdRelation`.
    thresholds: Table,
}

impl Sensors {
    pub(super) fn new(profiles: &[Arc<Profile>]) -> Self {
        let vendor =
            profiles.iter().find_map(|profile| profile.sensors.clone()).unwrap_or_default();
        let table = |entry: &[u32]| {
            let [value, status, fixed @ ..] = COLUMNS.map(|(arc, _)| Oid::column(entry, arc));
            let names = [7, 2].map(|arc| Oid::column(ENTITY_ENTRY, arc));
            let limits =
                vendor.warning.iter().chain(&vendor.critical).chain(&vendor.minimum).cloned();
            Table::new([value, status], fixed.into_iter().chain(names).chain(limits))
        };
        let sensors =
            vendor.table.as_deref().into_iter().chain([SENSOR_ENTRY]).map(table).collect();
        let columns =
            vendor.thresholds.iter().flat_map(|at| [4, 2, 3].map(|arc| Oid::column(at, arc)));
        let thresholds = Table::new([], columns);
        Self { vendor, sensors, thresholds }
    }

    pub(super) fn tables(&mut self) -> impl Iterator<Item = &mut Table> {
        self.sensors.iter_mut().chain([&mut self.thresholds])
    }

    /// Returns the thresholds if the sensors have changed in this poll, since another transceiver has other limits.
    pub(super) fn outdated(&mut self, now: Instant) -> Option<&mut Table> {
        let is_outdated =
            self.sensors.iter().any(|table| self.thresholds.is_older_than(table, now));
        is_outdated.then_some(&mut self.thresholds)
    }

    pub(super) fn evaluate(
        &self,
        findings: &mut Findings,
        parts: &mut Parts,
        ports: &Ports,
        now: Instant,
    ) {
        let Some(table) = self.sensors.iter().find(|table| table.rows().next().is_some()) else {
            return;
        };
        let ports = PortNames::new(ports);
        for row in table.rows() {
            let fault = format!("sensor:{}", dotted(row.index));
            if is_ok(row) {
                parts.set_working(&fault, now);
            }
            self.evaluate_sensor(row, (&fault, parts.has_worked(&fault)), findings);
            if row.at(VALUE).is_none() || row.code(STATUS) == Some(UNAVAILABLE) {
                continue;
            }
            let location = self.locate(row, &ports);
            findings.has_hardware |= is_ok(row);
            findings.listed.push(Listed {
                name: subject(row),
                index: row.index.to_vec(),
                column: Some(Oid::column(SENSOR_ENTRY, COLUMNS[VALUE].0)),
                is_expected: is_ok(row) && location == Location::Chassis && !table.is_truncated(),
            });
            self.evaluate_level(row, location, findings, parts, now);
        }
        if table.is_current() {
            let unavailable = table.rows().filter(|row| row.code(STATUS) == Some(UNAVAILABLE));
            findings.metrics.set("sensors_total", table.rows().count() as f64);
            findings.metrics.set("sensors_unavailable", unavailable.count() as f64);
        }
    }

    fn evaluate_sensor(
        &self,
        row: Row<'_>,
        (fault, has_worked): (&str, bool),
        findings: &mut Findings,
    ) {
        let index = dotted(row.index);
        let name = name(row);
        let labels =
            [("entPhysicalIndex", &*index), ("entPhysicalName", name.as_deref().unwrap_or(""))];
        for (position, (_, series)) in COLUMNS.into_iter().enumerate() {
            let value = row.number(position).filter(|_| position != VALUE || is_ok(row));
            findings.sample(row, series, &labels, value);
        }
        let place = name.map_or_else(|| format!("sensor {index}"), |name| format!("\"{name}\""));
        if row.code(STATUS) == Some(BROKEN) {
            if row.code(TYPE) == Some(RPM) || has_worked {
                let reason = format!("{place} is not operational");
                findings
                    .faults
                    .push(Fault::new(fault, reason).about(subject(row)).warning(AT_ONCE));
            }
        } else if let (true, Some(CELSIUS), Some(raw)) =
            (is_ok(row), row.code(TYPE), row.number(VALUE))
        {
            if self.limits(row).next().is_none() {
                findings.add_without_limits("some temperatures");
            }
            let upper = self.limits(row).filter(|limit| limit.is_upper);
            let limits = upper.map(|limit| (in_units(row, limit.value), limit.status));
            let names = Thermometer { code: fault, subject: &subject(row), place: &place };
            findings.temperature(row, names, in_units(row, raw), limits);
        }
    }

    fn locate(&self, row: Row<'_>, ports: &PortNames<'_>) -> Location {
        let texts: Vec<_> = [NAME, DESCRIPTION].into_iter().filter_map(|at| row.text(at)).collect();
        // NX-OS 5 has no entities for the sensors of transceivers.
        let is_transceiver =
            row.code(TYPE) == Some(DBM) || texts.is_empty() && self.vendor.table.is_some();
        match ports.locate(&texts.join(" ")) {
            Location::Chassis if is_transceiver => Location::UnknownPort,
            location => location,
        }
    }

    /// Judges a sensor that measures something other than a temperature.
    fn evaluate_level(
        &self,
        row: Row<'_>,
        location: Location,
        findings: &mut Findings,
        parts: &mut Parts,
        now: Instant,
    ) {
        let unit = UNITS.into_iter().find(|(kind, _)| row.code(TYPE) == Some(*kind));
        let (Some((kind, unit)), Some(raw), true) = (unit, row.number(VALUE), is_ok(row)) else {
            return;
        };
        let fault = format!("level:{}", dotted(row.index));
        let limits = limits::usable(self.limits(row));
        let is_zero = raw == 0.0 || kind == DBM && in_units(row, raw) <= NO_LIGHT_DBM;
        if !is_zero && location == Location::Chassis {
            parts.set_working(&fault, now);
        }
        let is_judged = match location {
            // Empty slots and unused rails read 0.
            Location::Chassis => parts.has_worked(&fault),
            Location::PortUp if limits.is_empty() => {
                findings.add_without_limits("some transceivers");
                false
            }
            // A link that is up without light has a copper cable, or this lane is unused.
            Location::PortUp => !is_zero,
            Location::PortUnused => false,
            Location::UnknownPort => {
                findings.add_not_monitored("some transceivers", "their sensors name no port");
                false
            }
        };
        if !is_judged {
            return;
        }
        let problem = match limits::passed(raw, &limits) {
            Some(limit) => {
                let side = if limit.is_upper { "above" } else { "below" };
                format!("is {side} its limit of {} {unit}", in_units(row, limit.value))
            }
            None if kind == RPM && is_zero => "shows that its fan has stopped".to_owned(),
            None => return,
        };
        let subject = subject(row);
        let found = Fault::new(&fault, format!("{subject} {problem}")).about(&subject);
        let limit = limits::passed(raw, &limits).map(|limit| in_units(row, limit.value));
        findings.faults.push(found.warning(AT_ONCE).measuring(in_units(row, raw), limit));
    }

    fn limits<'a>(&'a self, sensor: Row<'a>) -> impl Iterator<Item = Limit> {
        let own = [
            (&self.vendor.minimum, false, HealthStatus::Warning),
            (&self.vendor.warning, true, HealthStatus::Warning),
            (&self.vendor.critical, true, HealthStatus::Critical),
        ];
        let own = own.into_iter().filter_map(move |(column, is_upper, status)| {
            Some(Limit { value: value::number(sensor.get(column.as_ref())?)?, is_upper, status })
        });
        let listed = self.thresholds.below(sensor.index).filter_map(|row| {
            // The severities are minor, major and critical.
            let status = match row.code(1)? {
                10 => HealthStatus::Warning,
                20 | 30 => HealthStatus::Critical,
                _ => return None,
            };
            // The relations are <, <=, > and >=.
            let is_upper = match row.code(2)? {
                1 | 2 => false,
                3 | 4 => true,
                _ => return None,
            };
            let value = row.number(0).filter(|_| row.at(0) != Some(&UNSET_THRESHOLD))?;
            Some(Limit { value, is_upper, status })
        });
        own.chain(listed)
    }
}

fn name(row: Row<'_>) -> Option<String> {
    row.text(NAME).or_else(|| row.text(DESCRIPTION))
}

fn subject(row: Row<'_>) -> String {
    match name(row) {
        Some(name) => format!("sensor \"{name}\""),
        None => format!("sensor {}", dotted(row.index)),
    }
}

fn is_ok(row: Row<'_>) -> bool {
    row.code(STATUS).is_none_or(|status| status == OK)
}

/// Applies a sensor's scale, an SI prefix in which 9 is none, and its number of decimals.
fn in_units(row: Row<'_>, raw: f64) -> f64 {
    let prefix = row.code(SCALE).filter(|scale| (1..=17).contains(scale)).unwrap_or(9) as i32 - 9;
    let decimals = row.code(PRECISION).filter(|decimals| *decimals <= 9).unwrap_or(0) as i32;
    scaled(raw, 10_f64.powi(3 * prefix - decimals))
}
