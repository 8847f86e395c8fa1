//! Reports incidents that have been acknowledged for so long that they may be forgotten.

use alerts::Incident;
use api_types::doctor::DoctorCheckView;
use model::{Millis, WallTime};
use series::Scope;

use super::{
    Doctor,
    check::{Check, Outcome},
};

const MAX_AGE: Millis = Millis::from_secs(86_400);

const OLD_ACKNOWLEDGEMENTS: Check = Check {
    name: "old_acknowledgements",
    title: "Acknowledgements",
    weight: 10,
    problem: "acknowledged incidents that have notified no one for over a day",
};

/// Returns `None` if there are none. The other checks of alerting report it if the incidents cannot be read.
pub(super) async fn examine(doctor: &Doctor) -> Option<DoctorCheckView> {
    let (dispatcher, _) = doctor.pager.as_ref()?.local_state().await.ok()?;
    let outcome = outcome(dispatcher.incidents().values(), &doctor.scope, doctor.shards.now());
    (outcome.affected > 0).then(|| OLD_ACKNOWLEDGEMENTS.view(outcome))
}

fn outcome<'a>(
    incidents: impl Iterator<Item = &'a Incident>,
    scope: &Scope,
    now: WallTime,
) -> Outcome {
    let mut outcome = Outcome::default();
    for incident in incidents.filter(|one| one.ended.is_none() && one.is_within(scope)) {
        let Some((by, at)) = incident.acknowledgement() else { continue };
        outcome.examined += 1;
        if now.since(at) > MAX_AGE {
            let detail = format!("{}, acknowledged by {by} at {}", incident.cause, at.readable());
            outcome.add(None, &incident.id.to_string(), detail);
        }
    }
    let text = "Fix the problem, or end the acknowledgement so that it notifies again.";
    outcome.with_fix(text, "bellwether incident release", None)
}

#[cfg(test)]
mod tests {
    use alerts::{TimelineEntry, TimelineEvent};

    use super::*;

    #[test]
    fn an_acknowledgement_is_listed_a_day_after_it_was_last_renewed() {
        let first = WallTime(0);
        let now = first.plus(MAX_AGE.times(2));
        let old = Incident {
            taken_by: Some("ann".to_owned()),
            taken_at: Some(first),
            ..Incident::default()
        };
        let event = TimelineEvent::Acknowledged {
            by: "ann".to_owned(),
            lasts: None,
            comment: alerts::Quote::new(""),
        };
        let entry = TimelineEntry { at: now, text: String::new(), times: 1, event: Some(event) };
        let renewed = Incident { id: 1, timeline: vec![entry], ..old.clone() };
        let released = Incident { id: 2, taken_by: None, ..old.clone() };

        let found = outcome([old, renewed, released].iter(), &Scope::ALL, now);

        assert_eq!((found.affected, found.examined), (1, 2));
        assert_eq!(found.examples[0].subject, "0");
    }
}
