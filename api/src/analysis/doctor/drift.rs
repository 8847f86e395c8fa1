//! Reports nodes whose own files differ, so that a failover would change the cluster's behaviour.

use api_types::doctor::DoctorCheckView;

use super::check::{Check, Outcome, fix};
use crate::ConfigDrift;

const DRIFT: Check = Check {
    name: "config_drift",
    title: "Configuration drift",
    weight: 10,
    problem: "sections that differ between nodes",
};

/// Returns `None` on a single node.
pub(super) fn examine(drift: ConfigDrift) -> Option<DoctorCheckView> {
    let skipped = drift.skipped_nodes.join(", ");
    let remedy = "Give the nodes the same settings, then reload or restart them.";
    let mut outcome = Outcome {
        examined: drift.sections,
        gap: (!skipped.is_empty()).then(|| format!("{skipped} could not be compared")),
        fix: Some(fix(remedy, None, None)),
        ..Outcome::default()
    };
    for (section, detail) in drift.differences {
        outcome.add(None, &section, detail);
    }
    (outcome.examined > 0).then(|| DRIFT.view(outcome))
}
