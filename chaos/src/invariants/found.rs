//! **F**: after all faults are healed, a source's discovered resources match its API. No existing object was ever
//! removed, and none was CRITICAL, because no scenario puts an object in that state.

use std::collections::BTreeMap;

use super::Judgement;
use crate::history::{History, Objects, Row};

pub(super) fn judge(history: &History) -> Judgement {
    let Some(objects) = &history.objects else {
        let not_judged = Some("the API's objects were not recorded".to_owned());
        return Judgement { not_judged, ..Judgement::default() };
    };
    let mut wrong = differences(objects, &history.state.rows);
    for event in history.state.events.iter().filter(|event| objects.include(&event.subject)) {
        let object = objects.there.get(&event.subject);
        if event.kind == "removed" && object.is_some_and(|object| !object.reborn) {
            wrong.push(format!("removed although the object always existed: {event}"));
        }
        if event.status == "CRITICAL" {
            wrong.push(format!("reported as CRITICAL although no object was: {event}"));
        }
    }
    wrong.into()
}

/// Returns the differences between the rows and the API's objects.
pub(crate) fn differences(objects: &Objects, rows: &[Row]) -> Vec<String> {
    let shown = rows.iter().filter(|row| objects.include(&row.id));
    let mut shown: BTreeMap<&str, &Row> = shown.map(|row| (row.id.as_str(), row)).collect();
    let mut wrong = Vec::new();
    for (id, object) in &objects.there {
        match shown.remove(id.as_str()) {
            None => wrong.push(format!("{id} is missing")),
            Some(row) if object.well.is_some_and(|well| well != (row.health == "HEALTHY")) => {
                let truth = if object.well == Some(true) { "healthy" } else { "unhealthy" };
                wrong.push(format!("{id} is {truth}, but reported as {} ({})", row.health, row.reason));
            }
            Some(_) => {}
        }
    }
    wrong.extend(shown.keys().map(|id| format!("{id} is reported, but the API has no such object")));
    wrong
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::Object,
        invariants::fixture::{told, well},
    };

    /// Returns a history with a healthy pod, an unhealthy one and one of undetermined health, each reported correctly.
    fn seen() -> History {
        let pods = [("pod:c:a", Some(true)), ("pod:c:b", Some(false)), ("pod:c:d", None)];
        let object = |well| Object { well, reborn: false };
        let there = pods.map(|(id, well)| (id.to_owned(), object(well))).into();
        let mut history = well();
        history.objects = Some(Objects { source: "c".to_owned(), there, ..Objects::default() });
        let shown = [("pod:c:a", "HEALTHY"), ("pod:c:b", "UNKNOWN"), ("pod:c:d", "WARNING")];
        history.state.rows.extend(shown.map(|(id, health)| Row {
            id: id.to_owned(),
            health: health.to_owned(),
            ..Row::default()
        }));
        history
    }

    #[test]
    fn what_is_missing_left_over_or_shown_otherwise_is_found() {
        let mut history = seen();
        assert!(judge(&history).held(), "{:?}", judge(&history));
        let own = history.state.rows.len() - 3;
        history.state.rows[own].health = "WARNING".to_owned();
        history.state.rows[own + 1].health = "HEALTHY".to_owned();
        history.state.rows[own + 2].id = "pod:c:gone".to_owned();
        assert_eq!(judge(&history).broken.len(), 4);
        history.objects = None;
        assert!(judge(&history).not_judged.is_some());
    }

    #[test]
    fn an_object_that_vanished_for_a_while_is_found_unless_another_had_its_name() {
        let mut history = seen();
        let mut removed = told("pod:c:a", 1, 3, 2, "HEALTHY", None);
        removed.kind = "removed".to_owned();
        history.state.events.push(removed);
        assert_eq!(judge(&history).broken.len(), 1);
        if let Some(objects) = &mut history.objects {
            objects.there.entry("pod:c:a".to_owned()).or_default().reborn = true;
        }
        assert!(judge(&history).held());
    }

    #[test]
    fn an_object_that_was_ever_critical_is_found_also_if_it_has_gone_since() {
        let mut history = seen();
        history.state.events.push(told("node:c:x", 1, 3, 2, "CRITICAL", Some("HEALTHY")));
        history.state.events.push(told("source:c", 1, 4, 2, "CRITICAL", Some("HEALTHY")));
        assert_eq!(judge(&history).broken.len(), 1);
    }
}
