//! Escalation policies, on-call schedules and fallback receivers.

mod shifts;

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp, ZonedDateTime, civil::DateTime, tz::TimeZone};
use model::{
    Millis, WallTime,
    decode::{texts, word},
    kind::{Key, SCALAR, SCALARS, Table, ValueType},
};
use serde_json::Value;
use series::Scope;
pub use shifts::Shift;

use crate::{
    calendar::{Interval, LOCAL_INTERVAL, zone, zoned},
    routing::one_of,
    scalars::{DURATION, POSITIVE_DURATION},
};

const MAX_ENTRIES: usize = 1_000;
const MAX_INTERVALS: usize = 20;
/// Shorter shifts would be reordered by a clock change.
const MIN_LOCAL_SHIFT: Millis = Millis::from_secs(3_600);

const SCHEDULE: &[Key] = &[
    Key::new("name", SCALAR, "Name of the schedule, which must differ from all receiver names.")
        .required(),
    Key::new("time_zone", SCALAR, "Time zone, such as Europe/Berlin.").defaults_to("UTC"),
    Key::new(
        "starts",
        SCALAR,
        "Start of the first shift in `time_zone`, such as 2027-01-04 09:00.",
    )
    .required(),
    Key::new("shift", POSITIVE_DURATION, "Length of one shift. From `1h` on, handovers keep their local time when the clocks change.").defaults_to("7d"),
    Key::new("rotation", SCALARS, "Receivers that are on call in turn.").required(),
    Key::new(
        "time_intervals",
        ValueType::List(MAX_INTERVALS, &ValueType::Object(LOCAL_INTERVAL)),
        "Times in `time_zone` at which the rotation is on call. Defaults to always. At other times, alerts go to the schedule's first escalation step, or without one still to the rotation.",
    ),
    Key::new(
        "overrides",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(OVERRIDE)),
        "Periods in which another receiver is on call.",
    ),
    Scope::KEY,
];

const OVERRIDE: &[Key] = &[
    Key::new("from", SCALAR, "Start, as a date and time in `time_zone`.").required(),
    Key::new("to", SCALAR, "End, as a date and time in `time_zone`.").required(),
    Key::new("receiver", SCALAR, "Receiver that is on call instead.").required(),
];

const ESCALATION: &[Key] = &[
    Key::new("receiver", SCALAR, "Receiver or schedule whose notifications escalate.").required(),
    Key::new(
        "steps",
        ValueType::List(20, &ValueType::Object(STEP)),
        "Steps that run until the alert is acknowledged.",
    ),
];

const STEP: &[Key] = &[
    Key::new("after", DURATION, "Delay after the first notification.").required(),
    Key::new("notify", SCALAR, "Receiver or schedule to notify.").required(),
];

const FALLBACK: &[Key] = &[
    Key::new("receiver", SCALAR, "Receiver that may fail.").required(),
    Key::new("notify", SCALAR, "Receiver to notify while it fails.").required(),
];

/// Settings that Alertmanager's configuration has no equivalent for. They refer to its receivers by name.
#[derive(Debug, Clone, Default)]
pub struct EscalationConfig {
    /// On-call schedules, by name.
    pub schedules: BTreeMap<String, Schedule>,
    pub(crate) escalations: BTreeMap<String, Vec<EscalationStep>>,
    pub(crate) fallbacks: BTreeMap<String, String>,
}

/// An additional receiver to notify if the alert is still unacknowledged `after` the first notification.
#[derive(Debug, Clone)]
pub(crate) struct EscalationStep {
    pub(crate) after: Millis,
    /// A receiver, or a schedule.
    pub(crate) notify: String,
}

/// An on-call rotation of receivers.
#[derive(Debug, Clone)]
pub struct Schedule {
    /// The team that it belongs to.
    pub scope: Scope,
    starts: Moment,
    zone: TimeZone,
    shift: Millis,
    rotation: Vec<String>,
    /// The times at which the rotation is on call. Empty for always.
    intervals: Vec<Interval>,
    /// Of those that overlap, the last one applies.
    overrides: Vec<(WallTime, WallTime, String)>,
}

/// A time in a schedule.
#[derive(Debug, Clone, Copy)]
struct Moment {
    at: WallTime,
    /// The time in the schedule's zone. It stays as written if a clock change skips it.
    local: DateTime,
}

impl EscalationConfig {
    /// The key `schedules`.
    pub const SCHEDULES: Key = Key::new(
        "schedules",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(SCHEDULE)),
        "On-call schedules.",
    );
    /// The key `escalations`.
    pub const ESCALATIONS: Key = Key::new(
        "escalations",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(ESCALATION)),
        "Escalation policies for unacknowledged alerts.",
    );
    /// The key `fallbacks`.
    pub const FALLBACKS: Key = Key::new(
        "fallbacks",
        ValueType::List(MAX_ENTRIES, &ValueType::Object(FALLBACK)),
        "Backup receivers for failed deliveries.",
    );

    /// Decodes `schedules`, `escalations` and `fallbacks`, for receivers that have no scope.
    pub fn decode(table: &Table<'_>, receivers: &[&str]) -> Self {
        Self::decode_scoped(table, receivers, &|_| Some(Scope::ALL))
    }

    /// Like [`Self::decode`]. `scope_of` returns a receiver's scope, or `None` if its declaration is not available.
    pub fn decode_scoped(
        table: &Table<'_>,
        receivers: &[&str],
        scope_of: &dyn Fn(&str) -> Option<Scope>,
    ) -> Self {
        let receiver = |name: &Value| one_of(word(name)?, receivers, "receiver");
        let schedules = table.each("schedules", |one| {
            let name = one.parse("name", |name| match word(name)? {
                name if receivers.contains(&&*name) => Err("a receiver has this name".to_owned()),
                name => Ok(name),
            });
            name.zip(Schedule::decode(one, receivers, scope_of))
        });
        let targets: Vec<&str> =
            receivers.iter().copied().chain(schedules.iter().map(|(name, _)| &**name)).collect();
        let escalations = table.each("escalations", |one| {
            let mut steps = one.each("steps", |escalation_step| {
                let notify = escalation_step
                    .parse("notify", |name| one_of(word(name)?, &targets, "receiver or schedule"));
                escalation_step
                    .get("after")
                    .zip(notify)
                    .map(|(after, notify)| EscalationStep { after, notify })
            });
            steps.sort_by_key(|escalation_step| escalation_step.after);
            Some((one.parse("receiver", |name| one_of(word(name)?, &targets, "receiver"))?, steps))
        });
        let fallbacks = table.each("fallbacks", |one| {
            one.parse("receiver", receiver).zip(one.parse("notify", receiver))
        });
        Self {
            schedules: distinct(table, "schedules", schedules),
            escalations: distinct(table, "escalations", escalations),
            fallbacks: distinct(table, "fallbacks", fallbacks),
        }
    }

    /// Resolves a schedule to the receiver that is on call. A receiver resolves to itself.
    ///
    /// An alert must reach someone even if no one is on call. It then goes to the first escalation step that has
    /// someone on call, and otherwise to the receiver whose turn it is.
    #[must_use]
    pub fn receiver<'a>(&'a self, target: &'a str, at: WallTime) -> &'a str {
        let on_call = |name: &'a str| match self.schedules.get(name) {
            Some(schedule) => schedule.is_covered(at).then(|| schedule.on_call(at).0),
            None => Some(name),
        };
        let in_turn = || self.schedules.get(target).map_or(target, |one| one.on_call(at).0);
        on_call(target).or_else(|| self.steps(target).find_map(on_call)).unwrap_or_else(in_turn)
    }

    /// Returns the receivers and schedules to which a target escalates, in order.
    fn steps(&self, target: &str) -> impl Iterator<Item = &str> {
        self.escalations.get(target).into_iter().flatten().map(|step| step.notify.as_str())
    }

    /// Returns every receiver that a schedule can resolve to; none for other names.
    pub(crate) fn members(&self, schedule: &str) -> impl Iterator<Item = &str> {
        let all = self.schedules.get(schedule).into_iter().flat_map(|schedule| {
            schedule.rotation.iter().chain(schedule.overrides.iter().map(|one| &one.2))
        });
        all.map(String::as_str)
    }

    /// Returns the receivers and schedules to which a target passes its alerts.
    pub(crate) fn successors(&self, target: &str) -> impl Iterator<Item = &str> {
        let fallback = self.fallbacks.get(target).map(String::as_str);
        self.steps(target).chain(fallback).chain(self.members(target))
    }
}

fn distinct<T>(table: &Table<'_>, key: &str, all: Vec<(String, T)>) -> BTreeMap<String, T> {
    let mut found = BTreeMap::new();
    for (name, one) in all {
        if found.contains_key(&name) {
            table.problem(key, format!("{name:?} is listed twice"));
        }
        found.insert(name, one);
    }
    found
}

impl Schedule {
    fn decode(
        table: &Table<'_>,
        receivers: &[&str],
        scope_of: &dyn Fn(&str) -> Option<Scope>,
    ) -> Option<Self> {
        let scope = Scope::decode(table);
        let member = |name: String| match scope_of(&name) {
            Some(theirs)
                if !theirs.is_all() && scope.contains(&theirs) && !may_name(&scope, &theirs) =>
            {
                Err(format!(
                    "the receiver {name} gets only the alerts of {theirs}, so no one would get the others during its shifts; \
                 give the schedule that `scope`"
                ))
            }
            _ if scope.is_all() => one_of(name, receivers, "receiver"),
            theirs
                if receivers.contains(&&*name)
                    && theirs.as_ref().is_none_or(|theirs| may_name(&scope, theirs)) =>
            {
                Ok(name)
            }
            // Another team's receiver looks like a missing one, and no similar name is suggested.
            _ => one_of(name, &[], "receiver"),
        };
        let zone = table.parse("time_zone", zone).unwrap_or(TimeZone::UTC);
        let moment = |value: &Value| {
            Moment::parse(&word(value)?, &zone).map_err(|_| {
                "expected a date and time in time_zone, such as 2027-01-04 09:00".to_owned()
            })
        };
        let overrides = table.each("overrides", |one| {
            let [from, to] = ["from", "to"].map(|key| Some(one.parse(key, moment)?.at));
            let receiver = one.parse("receiver", |name| member(word(name)?));
            if from? >= to? {
                one.problem("to", "it must be after `from`");
            }
            Some((from?, to?, receiver?))
        });
        let rotation = table.parse("rotation", |all| match texts(all)? {
            all if all.is_empty() => Err("expected at least one receiver".to_owned()),
            all => all.into_iter().map(member).collect(),
        });
        let intervals =
            table.each("time_intervals", |one| Some(Interval::decode_local(one, zone.clone())));
        let shift = table.value("shift");
        Some(Self {
            starts: table.parse("starts", moment)?,
            scope,
            zone,
            shift,
            rotation: rotation?,
            intervals,
            overrides,
        })
    }

    /// Returns the receivers that are on call in turn.
    #[must_use]
    pub fn rotation(&self) -> &[String] {
        &self.rotation
    }

    /// True if a receiver with this scope may be on call.
    #[must_use]
    pub fn accepts(&self, receiver: &Scope) -> bool {
        may_name(&self.scope, receiver)
    }

    /// Adds an override that takes precedence over the earlier ones.
    pub fn add_override(&mut self, from: WallTime, to: WallTime, receiver: String) {
        self.overrides.push((from, to, receiver));
    }

    fn override_at(&self, at: WallTime) -> Option<&(WallTime, WallTime, String)> {
        self.overrides.iter().rfind(|(from, to, _)| (*from..*to).contains(&at))
    }

    /// True if someone is on call.
    fn is_covered(&self, at: WallTime) -> bool {
        self.intervals.is_empty()
            || self.intervals.iter().any(|interval| interval.contains(at))
            || self.override_at(at).is_some()
    }

    /// Returns the number of the rotation's shift at a given time.
    fn turn(&self, at: WallTime) -> i64 {
        let elapsed = if self.shift >= MIN_LOCAL_SHIFT {
            zoned(at, &self.zone).datetime().duration_since(self.starts.local).as_secs() * 1_000
        } else {
            at.0 - self.starts.at.0
        };
        let guess = elapsed.div_euclid(self.shift.0.cast_signed());
        (guess - 1..=guess + 1).rfind(|shift| self.shift_start(*shift) <= at).unwrap_or(guess)
    }

    /// Returns the receiver whose turn it is, also outside `time_intervals`, and the earliest time at which that may
    /// change.
    #[must_use]
    pub fn on_call(&self, at: WallTime) -> (&str, WallTime) {
        let shift = self.turn(at);
        let regular = (
            &*self.rotation[shift.rem_euclid(self.rotation.len() as i64) as usize],
            self.shift_start(shift + 1),
        );
        let covering = self.override_at(at);
        let (receiver, until) = covering.map_or(regular, |(_, to, receiver)| (receiver, *to));
        (
            receiver,
            self.overrides
                .iter()
                .map(|one| one.0)
                .filter(|from| *from > at)
                .fold(until, WallTime::min),
        )
    }

    /// Returns the start of a shift. The shift that contains a clock change is longer or shorter than the others.
    fn shift_start(&self, shift: i64) -> WallTime {
        let millis = shift * self.shift.0.cast_signed();
        let local = self.starts.local.checked_add(SignedDuration::from_millis(millis));
        match local.and_then(|local| local.to_zoned_datetime(self.zone.clone())) {
            Ok(start) if self.shift >= MIN_LOCAL_SHIFT => wall(&start),
            _ => WallTime(self.starts.at.0 + millis),
        }
    }

    /// Formats a time in the schedule's time zone.
    #[must_use]
    pub fn local(&self, at: WallTime) -> String {
        zoned(at, &self.zone).strftime("%a %Y-%m-%d %H:%M %Z").to_string()
    }
}

impl Moment {
    /// Parses a time in `zone`, or one that has its own offset or zone.
    fn parse(text: &str, zone: &TimeZone) -> Result<Self, jiff::Error> {
        let at = if text.contains('[') {
            wall(&text.parse()?)
        } else if let Ok(exact) = text.parse::<Timestamp>() {
            WallTime(exact.as_millisecond())
        } else {
            let local: DateTime = text.parse()?;
            return Ok(Self { at: wall(&local.to_zoned_datetime(zone.clone())?), local });
        };
        Ok(Self { at, local: zoned(at, zone).datetime() })
    }
}

/// True if a schedule may name a receiver, given their scopes. The receiver must accept all of the schedule's alerts.
fn may_name(schedule: &Scope, receiver: &Scope) -> bool {
    receiver.contains(schedule) && receiver.is_all() == schedule.is_all()
}

fn wall(local: &ZonedDateTime) -> WallTime {
    WallTime(local.timestamp().as_millisecond())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_new_york(starts: &str, minutes: u64) -> Schedule {
        let zone = TimeZone::get("America/New_York").unwrap();
        Schedule {
            scope: Scope::ALL,
            starts: Moment::parse(starts, &zone).unwrap(),
            zone,
            shift: Millis::from_secs(minutes * 60),
            rotation: ["a", "b", "c"].map(str::to_owned).into(),
            intervals: Vec::new(),
            overrides: Vec::new(),
        }
    }

    fn time(text: &str) -> WallTime {
        WallTime::parse_rfc3339(text).unwrap()
    }

    #[test]
    fn handovers_keep_their_local_time_after_a_clock_change() {
        for (starts, hours, expected) in [
            ("2027-01-04 06:00", 8, "Thu 2027-07-01 14:00 EDT"),
            // The clocks skip this time.
            ("2027-03-14 02:30", 24, "Fri 2027-07-02 02:30 EDT"),
        ] {
            let schedule = in_new_york(starts, hours * 60);
            let (_, until) = schedule.on_call(time("2027-07-01T16:00:00Z"));
            assert_eq!(schedule.local(until), expected);
        }
    }

    #[test]
    fn each_shift_lasts_until_its_announced_end_while_the_clocks_change() {
        for minutes in [20, 60, 90, 720] {
            let schedule = in_new_york("2027-01-04 01:30", minutes);
            for day in ["2027-03-14T00:00:00Z", "2027-11-07T00:00:00Z"] {
                for step in 0..144 {
                    let at = time(day).plus(Millis::from_secs(step * 600));
                    let (receiver, until) = schedule.on_call(at);
                    assert!(until > at, "{minutes} min at {at}");
                    assert_eq!(schedule.on_call(until.minus(Millis(1))), (receiver, until));
                }
            }
        }
    }

    #[test]
    fn an_offset_or_zone_in_a_time_is_respected() {
        for text in [
            "2027-01-04 09:00",
            "2027-01-04T14:00:00Z",
            "2027-01-04 19:30+05:30",
            "2027-01-04T15:00[Europe/Berlin]",
        ] {
            let starts = in_new_york(text, 60).starts;
            assert_eq!(starts.at, time("2027-01-04T14:00:00Z"), "{text}");
            assert_eq!(starts.local.hour(), 9, "{text}");
        }
    }
}
