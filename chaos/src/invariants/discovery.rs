//! **F**: after all faults are healed, a source's discovered resources match its API. No existing object was ever
//! removed, and none was CRITICAL, because no scenario puts an object in that state.

use std::collections::BTreeMap;

use super::CheckResult;
use crate::history::{History, Objects, Row};

pub(super) fn check(history: &History) -> CheckResult {
    let Some(objects) = &history.objects else {
        let not_judged = Some("the API's objects were not recorded".to_owned());
        return CheckResult { not_judged, ..CheckResult::default() };
    };
    let mut problems = differences(objects, &history.state.rows);
    for event in history.state.events.iter().filter(|event| objects.include(&event.subject)) {
        let object = objects.there.get(&event.subject);
        if event.kind == "removed" && object.is_some_and(|object| !object.reborn) {
            problems.push(format!("removed although the object always existed: {event}"));
        }
        if event.status == "CRITICAL" {
            problems.push(format!("reported as CRITICAL although no object was: {event}"));
        }
    }
    problems.into()
}

/// Returns the differences between the rows and the API's objects.
pub(crate) fn differences(objects: &Objects, rows: &[Row]) -> Vec<String> {
    let reported = rows.iter().filter(|row| objects.include(&row.id));
    let mut reported: BTreeMap<&str, &Row> = reported.map(|row| (row.id.as_str(), row)).collect();
    let mut problems = Vec::new();
    for (id, object) in &objects.there {
        match reported.remove(id.as_str()) {
            None => problems.push(format!("{id} is missing")),
            Some(row) if object.well.is_some_and(|well| well != (row.health == "HEALTHY")) => {
                let truth = if object.well == Some(true) { "healthy" } else { "unhealthy" };
                problems.push(format!(
                    "{id} is {truth}, but reported as {} ({})",
                    row.health, row.reason
                ));
            }
            Some(_) => {}
        }
    }
    problems.extend(
        reported.keys().map(|id| format!("{id} is reported, but the API has no such object")),
    );
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::Object,
        invariants::fixture::{make_event, valid_history},
    };

    /// Returns a history with a healthy pod, an unhealthy one and one of undetermined health, each reported correctly.
    fn history_with_pods() -> History {
        let pods = [("pod:c:a", Some(true)), ("pod:c:b", Some(false)), ("pod:c:d", None)];
        let object = |well| Object { well, reborn: false };
        let there = pods.map(|(id, well)| (id.to_owned(), object(well))).into();
        let mut history = valid_history();
        history.objects = Some(Objects { source: "c".to_owned(), there, ..Objects::default() });
        let reported = [("pod:c:a", "HEALTHY"), ("pod:c:b", "UNKNOWN"), ("pod:c:d", "WARNING")];
        history.state.rows.extend(reported.map(|(id, health)| Row {
            id: id.to_owned(),
            health: health.to_owned(),
            ..Row::default()
        }));
        history
    }

    #[test]
    fn missing_stale_or_misreported_objects_are_detected() {
        let mut history = history_with_pods();
        assert!(check(&history).held(), "{:?}", check(&history));
        let own = history.state.rows.len() - 3;
        history.state.rows[own].health = "WARNING".to_owned();
        history.state.rows[own + 1].health = "HEALTHY".to_owned();
        history.state.rows[own + 2].id = "pod:c:gone".to_owned();
        assert_eq!(check(&history).broken.len(), 4);
        history.objects = None;
        assert!(check(&history).not_judged.is_some());
    }

    #[test]
    fn temporary_removal_is_detected_unless_the_name_was_reused() {
        let mut history = history_with_pods();
        let mut removed = make_event("pod:c:a", 1, 3, 2, "HEALTHY", None);
        removed.kind = "removed".to_owned();
        history.state.events.push(removed);
        assert_eq!(check(&history).broken.len(), 1);
        if let Some(objects) = &mut history.objects {
            objects.there.entry("pod:c:a".to_owned()).or_default().reborn = true;
        }
        assert!(check(&history).held());
    }

    #[test]
    fn critical_object_is_detected_even_after_its_deletion() {
        let mut history = history_with_pods();
        history.state.events.push(make_event("node:c:x", 1, 3, 2, "CRITICAL", Some("HEALTHY")));
        history.state.events.push(make_event("source:c", 1, 4, 2, "CRITICAL", Some("HEALTHY")));
        assert_eq!(check(&history).broken.len(), 1);
    }
}
