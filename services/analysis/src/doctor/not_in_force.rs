//! Reports the things that are declared but not in force.

use api_types::doctor::DoctorCheckView;
use pager::NotInForceKind;

use super::{
    Doctor,
    check::{Check, Outcome, fix},
};

const NOT_IN_FORCE: Check = Check {
    name: "not_in_force",
    title: "Not in force",
    weight: 10,
    problem: "declarations that have no effect",
};

/// Returns `None` if there are none, because the number of all declarations is not known.
pub(super) async fn examine(doctor: &Doctor) -> Option<DoctorCheckView> {
    let mut list = doctor.pager.as_ref()?.not_in_force(&doctor.scope).await;
    // The checks of scrapes and of drift count these.
    list.entries.retain(|entry| {
        !matches!(entry.kind, NotInForceKind::ScrapeJob | NotInForceKind::Resource)
    });
    let remedy = "Correct or delete each of them. This command lists them all.";
    let mut outcome = Outcome {
        examined: list.entries.len(),
        summary: Some(format!("{}: {}", NOT_IN_FORCE.problem, list.entries.len())),
        fix: Some(fix(remedy, Some("bellwether report not-in-force"), None)),
        ..Outcome::default()
    };
    for entry in list.entries {
        outcome.add(None, &entry.name, entry.reason);
    }
    (outcome.affected > 0).then(|| NOT_IN_FORCE.view(outcome))
}
