//! Raises `BellwetherNotInForce` for the entries that no other alert reports, with a copy for each one's owner.

use std::{sync::Arc, time::Duration};

use alerts::{DesiredAlert, Dispatcher, NAME, Now, OwnProblem};
use model::{Millis, fault::FAULT_RULES};
use tokio::time::sleep;

use super::{NotInForce, NotInForceKind, NotInForceList, collect};
use crate::{Settings, leader_state::LeaderState};

const ORIGIN: &str = "own/not-in-force";
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Objects that are applied together, such as a monitor and its Secret, do not arrive at the same moment.
const PENDING_FOR: Millis = Millis::from_secs(60);
/// Time for a source that has moved or restarted to list its objects again.
const KEEP_FIRING_FOR: Millis = Millis::from_secs(45);
/// The same while a node does not respond. An entry that it knew is missing, not corrected.
const KEEP_FIRING_WHILE_PARTIAL: Millis = Millis::from_secs(300);
/// The labels that describe the entry, in the alert and in its copy.
const OWN_LABELS: [&str; 4] = [NAME, "severity", "kind", "object"];

pub(crate) async fn run((leader, settings): (Arc<LeaderState>, Arc<Settings>)) {
    loop {
        // A leader of version 0.4.0 would never resolve these alerts.
        if leader.shared.shards.rules_version() >= FAULT_RULES {
            let list = NotInForceList::merge(collect(&leader.shared).await);
            raise(&mut leader.dispatcher.lock(), &list, &settings, leader.now());
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub(super) fn raise(
    dispatcher: &mut Dispatcher,
    list: &NotInForceList,
    settings: &Settings,
    now: Now,
) {
    let mut desired = Vec::new();
    let is_unreported =
        |entry: &&NotInForce| entry.kind.alert_name() == OwnProblem::NotInForce.name();
    for entry in list.entries.iter().filter(is_unreported) {
        let original = for_monitoring_team(entry, settings);
        desired.extend(settings.copy_unless_covered(
            &original,
            &entry.owned,
            &OWN_LABELS,
            dispatcher,
        ));
        desired.push(original);
    }
    let keep_firing_for = if list.is_partial { KEEP_FIRING_WHILE_PARTIAL } else { KEEP_FIRING_FOR };
    dispatcher.raise(ORIGIN, desired, keep_firing_for, now);
}

fn for_monitoring_team(entry: &NotInForce, settings: &Settings) -> DesiredAlert {
    let NotInForce { kind, name, reason, has_previous, .. } = entry;
    let subject = match kind {
        NotInForceKind::ScrapeJob => format!("the scrape job {name} is not fully in force"),
        NotInForceKind::Series => format!("new series with {name} are dropped"),
        _ if *has_previous => format!("{name} is rejected, and its last valid version applies"),
        _ => format!("{name} is not in force"),
    };
    let about = [("kind", kind.as_str()), ("object", name.as_str())];
    DesiredAlert {
        pending_for: PENDING_FOR,
        generator_url: format!("{}/ui/analysis/not-in-force", settings.external_url),
        ..settings.self_alert(OwnProblem::NotInForce, &about, format!("{subject}: {reason}"))
    }
}
