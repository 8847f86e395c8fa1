//! Evaluates the readings that a device's profiles describe.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{HealthStatus, Millis, observation::Fault};
use tokio::time::Instant;

use super::{
    findings::{AT_ONCE, Findings, Thermometer, percent, scaled},
    parts::Parts,
    presence::Listed,
    table::{Row, Table, dotted},
};
use crate::{
    mib::value,
    ports::Ports,
    profile::{Oid, Profile, Reading},
};

/// The time for which a fault must last during a self-test. A test that seems to run for ever then hides nothing.
const SELF_TEST_HOLD: Millis = Millis::from_secs(10 * 60);
/// `hrDevice`. Operating systems list processors and print queues there, which says nothing about their fans or power.
const HOST_DEVICES: &[u32] = &[1, 3, 6, 1, 2, 1, 25, 3];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    Cpu,
    Memory,
    Temperature,
    States,
    Metrics,
}

impl Section {
    const ALL: [Self; 5] =
        [Self::Cpu, Self::Memory, Self::States, Self::Temperature, Self::Metrics];

    fn of(self, profile: &Profile) -> &[Reading] {
        match self {
            Self::Cpu => &profile.cpu,
            Self::Memory => &profile.memory,
            Self::Temperature => &profile.temperature,
            Self::States => &profile.states,
            Self::Metrics => &profile.metrics,
        }
    }
}

/// The tables of all readings, in order of precedence.
pub(super) struct Readings(Vec<Entry>);

struct Entry {
    profile: Arc<Profile>,
    section: Section,
    position: usize,
    table: Table,
    /// The number of rows of a table of alarms, which is walked only while there are some.
    count: Table,
}

impl Readings {
    pub(super) fn new(profiles: &[Arc<Profile>]) -> Self {
        let (mut entries, mut names) = (Vec::new(), BTreeSet::new());
        for (profile, section) in profiles.iter().flat_map(|one| Section::ALL.map(|of| (one, of))) {
            for (position, reading) in section.of(profile).iter().enumerate() {
                if reading.name.as_ref().is_none_or(|name| names.insert(name)) {
                    let table = table(reading).or_instances(!profile.is_built_in);
                    let count = Table::new(reading.count.clone(), []);
                    entries.push(Entry {
                        profile: Arc::clone(profile),
                        section,
                        position,
                        table,
                        count,
                    });
                }
            }
        }
        Self(entries)
    }

    pub(super) fn tables(&mut self) -> impl Iterator<Item = &mut Table> {
        self.0.iter_mut().flat_map(|entry| [&mut entry.table, &mut entry.count])
    }

    /// Returns the tables of alarms that this poll has yet to walk.
    pub(super) fn outdated(&mut self, now: Instant) -> impl Iterator<Item = &mut Table> {
        let tables =
            self.0.iter_mut().filter(|entry| entry.has_alarms()).map(|entry| &mut entry.table);
        tables.filter(move |table| table.is_current() && !table.had_inventory_at(now))
    }

    pub(super) fn evaluate(
        &self,
        findings: &mut Findings,
        parts: &mut Parts,
        ports: &Ports,
        now: Instant,
    ) {
        if let Some((percent, is_current)) = self.usage(Section::Cpu) {
            findings.cpu(percent, is_current);
        }
        if let Some((percent, is_current)) = self.usage(Section::Memory) {
            findings.memory(percent, is_current);
        }
        for entry in &self.0 {
            let reading = entry.reading();
            for row in entry.table.rows() {
                let cell = Cell { reading, row };
                if entry.section == Section::States && entry.is_judged(row, ports) {
                    cell.state(findings, parts, now);
                }
                cell.evaluate(entry.section, findings);
            }
            entry.list(findings);
        }
    }

    /// Returns true if the last poll shows the state of the row behind a fault. An alarm that is not listed is over.
    pub(super) fn has_read(&self, fault_name: &str) -> bool {
        self.0.iter().any(|entry| {
            let reading = entry.reading();
            let name = reading.name.as_deref().unwrap_or_default();
            let index = fault_name.strip_prefix(name).and_then(|rest| rest.strip_prefix(':'));
            let Some(index) = index else { return false };
            let is_its = |row: Row<'_>| row.at(0).is_some() && dotted(row.index) == index;
            let is_current = entry.table.is_current() && entry.count.is_current();
            is_current && (entry.is_volatile() || entry.table.rows().any(is_its))
        })
    }

    /// Returns the first usage that the device has, and whether it is current.
    fn usage(&self, section: Section) -> Option<(f64, bool)> {
        self.0.iter().filter(|entry| entry.section == section).find_map(|entry| {
            let reading = entry.reading();
            let rows = entry.table.rows().filter_map(|row| Cell { reading, row }.usage());
            let all: Vec<f64> = rows.collect();
            let highest = all.iter().copied().reduce(f64::max)?;
            let mean = all.iter().sum::<f64>() / all.len() as f64;
            Some((if reading.average { mean } else { highest }, entry.table.is_current()))
        })
    }
}

impl Entry {
    fn reading(&self) -> &Reading {
        &self.section.of(&self.profile)[self.position]
    }

    /// Returns true if its rows come and go by nature.
    fn is_volatile(&self) -> bool {
        self.reading().count.is_some() || self.reading().per_port
    }

    fn has_alarms(&self) -> bool {
        self.count.rows().any(|row| row.code(0).is_some_and(|count| count > 0))
    }

    fn is_judged(&self, row: Row<'_>, ports: &Ports) -> bool {
        if self.reading().per_port {
            let port = row.index.first().and_then(|index| ports.find(*index));
            return port.is_some_and(|port| port.is_up() && port.is_selected());
        }
        // Some agents leave an alarm in the table after it has ended.
        !self.count.is_present() || self.has_alarms()
    }

    /// Lists the parts that must not disappear.
    fn list(&self, findings: &mut Findings) {
        let reading = self.reading();
        let Some(name) = &reading.name else { return };
        let are_rows_parts = match self.section {
            Section::States if reading.judges_states() && !self.is_volatile() => true,
            Section::Cpu | Section::Memory | Section::States => return,
            // Vendors list transceivers among the temperatures, and those come and go.
            Section::Temperature => false,
            Section::Metrics => reading.part.is_some(),
        };
        if self.table.is_unsupported() && !self.profile.is_built_in {
            findings.add_not_monitored(name, "the device does not have this object");
        }
        let mut rows = self.table.rows().filter(|row| row.at(0).is_some());
        if !are_rows_parts {
            findings.listed.extend(rows.next().map(|_| Listed::named(name.clone())));
            return;
        }
        let is_host_device = reading.oid.as_ref().is_some_and(|oid| oid.starts_with(HOST_DEVICES));
        for row in rows {
            let cell = Cell { reading, row };
            let is_occupied = meaning(&reading.after_working, &cell.states()).is_none();
            findings.has_hardware |= is_occupied && !is_host_device;
            findings.listed.push(Listed {
                name: cell.subject(),
                index: row.index.to_vec(),
                column: reading.oid.clone(),
                is_expected: is_occupied && !self.table.is_truncated(),
            });
        }
    }
}

fn table(reading: &Reading) -> Table {
    let polled = [&reading.oid, &reading.used, &reading.free, &reading.total];
    let fixed = [&reading.label, &reading.limit];
    let polled = polled.into_iter().flatten().chain(reading.self_test.iter().map(|test| &test.oid));
    Table::new(polled.cloned(), fixed.into_iter().flatten().cloned())
        .filtered(reading.only.as_ref(), true)
        .filtered(reading.unless.as_ref(), false)
}

/// One row of a reading.
struct Cell<'a> {
    reading: &'a Reading,
    row: Row<'a>,
}

impl Cell<'_> {
    fn evaluate(&self, section: Section, findings: &mut Findings) {
        let Some(name) = &self.reading.name else { return };
        let value = match section {
            Section::Cpu | Section::Memory => {
                self.usage().map(|usage| self.value().unwrap_or(usage))
            }
            Section::Temperature => self.value().filter(|value| self.temperature(*value, findings)),
            Section::Metrics => self.value().filter(|value| self.metric(*value, findings)),
            Section::States => self.value().filter(|_| !self.reading.bits),
        };
        let (index, label) = (self.index(), self.label().unwrap_or_default());
        let index_label = self.reading.index_label.as_deref().unwrap_or("index");
        findings.sample(self.row, name, &[(index_label, &index), ("descr", &label)], value);
    }

    fn number(&self, column: Option<&Oid>) -> Option<f64> {
        let cell = self.row.get(column)?;
        let Some(marker) = &self.reading.after else { return value::number(cell) };
        let text = value::text(cell)?;
        let mut numbers =
            text.split_once(marker)?.1.split(|c: char| !c.is_ascii_digit() && c != '.');
        numbers.find_map(|number| number.parse().ok())
    }

    fn scaled(&self, column: Option<&Oid>) -> Option<f64> {
        Some(scaled(self.number(column)?, self.reading.scale.unwrap_or(1.0)))
    }

    fn value(&self) -> Option<f64> {
        self.scaled(self.reading.oid.as_ref())
    }

    fn usage(&self) -> Option<f64> {
        let Reading { used, free, total, idle, .. } = self.reading;
        match [used, free, total].map(|column| self.number(column.as_ref())) {
            [Some(used), Some(free), _] => percent(used, used + free),
            [Some(used), _, Some(total)] => percent(used, total),
            [_, Some(free), Some(total)] => percent(total - free, total),
            _ => (self.value().filter(|value| (0.0..=100.0).contains(value)))
                .map(|value| if *idle { 100.0 - value } else { value }),
        }
    }

    fn temperature(&self, celsius: f64, findings: &mut Findings) -> bool {
        let limit = self.scaled(self.reading.limit.as_ref());
        if self.reading.limit.is_some() && limit.is_none() {
            findings.add_without_limits("some temperatures");
        }
        let place = self.label().unwrap_or_else(|| self.subject());
        let limits = limit.map(|limit| (limit, HealthStatus::Warning));
        let names =
            Thermometer { code: &self.fault_name(), subject: &self.subject(), place: &place };
        findings.temperature(self.row, names, celsius, limits)
    }

    /// Returns false if the value is no measurement.
    fn metric(&self, value: f64, findings: &mut Findings) -> bool {
        let reading = self.reading;
        if reading.min.is_some_and(|min| value < min) || reading.max.is_some_and(|max| value > max)
        {
            findings.unknown.insert(self.subject());
            return false;
        }
        if let Some(metric) = &reading.metric {
            findings.highest(self.row, metric, value);
        }
        let above = |limit: Option<f64>| Some(("above", limit.filter(|limit| value > *limit)?));
        let below = |limit: Option<f64>| Some(("below", limit.filter(|limit| value < *limit)?));
        let critical = above(reading.critical_above).or_else(|| below(reading.critical_below));
        let warning = above(reading.warning_above).or_else(|| below(reading.warning_below));
        if let Some(((side, limit), status)) = worst(warning, critical) {
            let reason = format!("{} is {side} {limit}", self.subject());
            findings.faults.push(self.fault(reason, status).measuring(value, Some(limit)));
        }
        true
    }

    /// Returns the row's value, or the numbers of its bits that are set.
    fn states(&self) -> Vec<String> {
        match self.row.at(0) {
            Some(cell) if self.reading.bits => {
                value::bits(cell).map(|bit| bit.to_string()).collect()
            }
            _ => Vec::from_iter(self.row.text(0)),
        }
    }

    fn state(&self, findings: &mut Findings, parts: &mut Parts, now: Instant) {
        let Reading { ok, warning, critical, after_working, .. } = self.reading;
        let states = self.states();
        if states.is_empty() && !self.reading.bits {
            return;
        }
        let [warning, critical, empty] =
            [warning, critical, after_working].map(|meanings| meaning(meanings, &states));
        if empty.is_none() && !after_working.is_empty() {
            parts.set_working(&self.fault_name(), now);
        }
        let is_ok =
            |state: &str| ok.is_empty() || ok.iter().any(|one| one.eq_ignore_ascii_case(state));
        let unlisted = states.iter().find(|state| !is_ok(state));
        let warning = match empty {
            Some(meaning) => parts.has_worked(&self.fault_name()).then_some(meaning),
            None => warning.or_else(|| unlisted.map(|state| format!("state {state}"))),
        };
        if let Some((meaning, status)) = worst(warning, critical) {
            findings.faults.push(self.fault(format!("{}: {meaning}", self.subject()), status));
        }
    }

    fn fault(&self, reason: String, status: HealthStatus) -> Fault {
        let is_test = self.reading.self_test.as_ref().is_some_and(|test| self.row.matches(test));
        let hold = if is_test { SELF_TEST_HOLD } else { AT_ONCE };
        Fault::new(&self.fault_name(), reason).about(self.subject()).then(hold, status)
    }

    /// Returns the row's index; empty for a scalar.
    fn index(&self) -> String {
        let is_scalar = self.row.index == [0] && self.reading.index_label.is_none();
        if is_scalar { String::new() } else { dotted(self.row.index) }
    }

    fn label(&self) -> Option<String> {
        self.row
            .get(self.reading.label.as_ref())
            .and_then(value::text)
            .filter(|text| !text.is_empty())
    }

    /// Names the row for users: `fan 2`, or `fan "Rear"`.
    fn subject(&self) -> String {
        let part = self.reading.part.as_ref().or(self.reading.name.as_ref());
        let row = self.label().map_or_else(|| self.index(), |label| format!("\"{label}\""));
        format!("{} {row}", part.map_or("", String::as_str)).trim().to_owned()
    }

    fn fault_name(&self) -> String {
        format!("{}:{}", self.reading.name.as_deref().unwrap_or_default(), dotted(self.row.index))
    }
}

/// Joins the meanings of the states that have one.
fn meaning(meanings: &BTreeMap<String, String>, states: &[String]) -> Option<String> {
    let entry =
        |state: &String| meanings.iter().find(|(value, _)| value.eq_ignore_ascii_case(state));
    let found: Vec<_> =
        states.iter().filter_map(entry).map(|(_, meaning)| meaning.as_str()).collect();
    (!found.is_empty()).then(|| found.join(", "))
}

fn worst<T>(warning: Option<T>, critical: Option<T>) -> Option<(T, HealthStatus)> {
    let critical = critical.map(|found| (found, HealthStatus::Critical));
    critical.or_else(|| warning.map(|found| (found, HealthStatus::Warning)))
}
