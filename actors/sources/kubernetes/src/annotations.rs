//! Overrides from `bellwether.dev/` annotations, on objects of any kind.
//!
//! Invariant: an invalid annotation affects only the health of its own object, whose reason names it.

use model::{
    HealthStatus, Millis, Pairs, ResourceId, WallTime, observation::Fault, spec::MAX_PARENTS,
};

use crate::{Evaluation, times::format_time};

const PREFIX: &str = "bellwether.dev/";
/// Maximum characters quoted from an invalid value.
const MAX_QUOTED_CHARS: usize = 60;

/// The overrides in an object's annotations.
#[derive(Debug, Default)]
pub(crate) struct Overrides {
    /// `ignore`: do not create a resource for the object.
    pub(crate) ignored: bool,
    /// `maintenance-until`: the end of a maintenance window.
    until: Option<WallTime>,
    /// `depends-on`: additional dependencies.
    parents: Vec<ResourceId>,
    /// Error messages for invalid annotations.
    pub(crate) errors: Vec<String>,
}

impl Overrides {
    /// Parses the annotations of the object whose resource id is `own`.
    pub(crate) fn read(annotations: &Pairs<Box<str>>, own: &ResourceId) -> Self {
        let mut overrides = Self::default();
        for (name, value) in annotations.iter() {
            let Some(name) = name.strip_prefix(PREFIX) else { continue };
            if let Err(reason) = overrides.read_one(name, value.trim(), own) {
                overrides.errors.push(format!("annotation {PREFIX}{name}: {reason}"));
            }
        }
        overrides
    }

    fn read_one(&mut self, name: &str, value: &str, own: &ResourceId) -> Result<(), String> {
        match name {
            "ignore" => {
                self.ignored = value
                    .parse()
                    .map_err(|_| format!("{} is neither true nor false", quote(value)))?;
            }
            "maintenance-until" => {
                let time = WallTime::parse_rfc3339(value);
                let no_time = || {
                    format!(
                        "{} is not a valid time; expected a value such as 2027-01-31T18:00:00Z",
                        quote(value)
                    )
                };
                self.until = Some(time.ok_or_else(no_time)?);
            }
            "depends-on" => self.parents = parents(value, own)?,
            // Parsed in `checked`.
            "check" | "interval" => {}
            _ => {
                return Err(
                    "unknown annotation; supported are check, interval, ignore, maintenance-until and depends-on".to_owned()
                );
            }
        }
        Ok(())
    }

    /// Returns the resource's parents: those derived from its kind, then the annotated ones.
    pub(crate) fn parents(&self, known: impl Iterator<Item = ResourceId>) -> Vec<ResourceId> {
        let mut parents: Vec<ResourceId> = Vec::new();
        for parent in known.chain(self.parents.iter().cloned()) {
            if parents.len() < MAX_PARENTS && !parents.contains(&parent) {
                parents.push(parent);
            }
        }
        parents
    }

    /// Applies the overrides to an evaluation.
    pub(crate) fn apply(&self, judgement: Evaluation, now: WallTime) -> Evaluation {
        let (mut observation, mut recheck_after) = judgement;
        if !self.errors.is_empty() {
            // Inserted first, because the number of faults per resource is limited.
            let fault = Fault::new("annotations", self.errors.join("; ")).warning(Millis(0));
            observation.faults.insert(0, fault);
        }
        if let Some(until) = self.until.filter(|until| *until > now) {
            // The faults' timers keep running, so they take effect when maintenance ends.
            observation.faults.iter_mut().for_each(|fault| fault.steps.clear());
            let fault =
                Fault::new(Fault::ANNOUNCED, format!("maintenance until {}", format_time(until)));
            observation.faults.insert(0, fault.then(Millis(0), HealthStatus::Maintenance));
            let left = until.since(now).as_duration();
            recheck_after =
                Some(recheck_after.map_or(left, |recheck_after| recheck_after.min(left)));
        }
        (observation, recheck_after)
    }
}

/// Parses a comma-separated list of resource ids.
fn parents(value: &str, own: &ResourceId) -> Result<Vec<ResourceId>, String> {
    let ids = value.split(',').map(str::trim).filter(|id| !id.is_empty());
    let read = |id: &str| id.parse().map_err(|error| format!("{}: {error}", quote(id)));
    let parents: Vec<ResourceId> = ids.map(read).collect::<Result<_, _>>()?;
    if parents.len() > MAX_PARENTS {
        return Err(format!("a resource has at most {MAX_PARENTS} parents"));
    }
    if parents.contains(own) {
        return Err("a resource cannot depend on itself".to_owned());
    }
    Ok(parents)
}

fn quote(value: &str) -> String {
    format!("{:?}", value.chars().take(MAX_QUOTED_CHARS).collect::<String>())
}

#[cfg(test)]
mod tests {
    use kit::source::{DiscoveredResource, FeedState, ResourceLookup};
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        ClusterState,
        nodes::Node,
        testing::{ago, now},
        times::{hours, minutes},
    };

    /// Evaluates a Node with these annotations that has been unreachable for an hour.
    fn look(annotations: &Value) -> ResourceLookup {
        let ready =
            json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": ago(hours(1))});
        let metadata =
            json!({"name": "n1", "creationTimestamp": ago(hours(9)), "annotations": annotations});
        let node = json!({"metadata": metadata, "status": {"conditions": [ready]}});
        let mut cluster_state = ClusterState::new("prod").with::<Node>(&node);
        cluster_state.watches.set("nodes", None, FeedState::Synced);
        cluster_state.view_by_id(&"node:prod:n1".parse().unwrap(), now())
    }

    fn found(annotations: &Value) -> DiscoveredResource {
        match look(annotations) {
            ResourceLookup::Present(found) => *found,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn ignored_object_is_not_a_resource() {
        assert_eq!(look(&json!({"bellwether.dev/ignore": "true"})), ResourceLookup::Gone);
        assert_eq!(look(&json!({"bellwether.dev/ignore": "false"})), look(&json!({})));
    }

    #[test]
    fn maintenance_suppresses_faults_until_it_ends() {
        let until =
            |span| json!({"bellwether.dev/maintenance-until": now().plus(span).to_string()});
        let maintained = found(&until(minutes(30)));
        let faults = &maintained.sighting.faults;
        assert_eq!(faults[0].reason, "maintenance until 2026-12-22 12:30 UTC");
        assert_eq!(faults[0].steps[0].status, HealthStatus::Maintenance);
        assert_eq!(
            (&*faults[1].name, faults[1].lasted, faults[1].steps.len()),
            ("ready", hours(1), 0)
        );
        assert_eq!(maintained.recheck_after, Some(minutes(30).as_duration()));
        assert_eq!(found(&until(Millis(0))), found(&json!({})));
    }

    #[test]
    fn depends_on_adds_parents() {
        let ids = "host:rack-1, service:eu:web:db,,host:rack-1";
        let found = found(&json!({"bellwether.dev/depends-on": ids}));
        let parents: Vec<_> = found.spec.depends_on.iter().map(ResourceId::as_str).collect();
        assert_eq!(parents, ["cluster:prod", "host:rack-1", "service:eu:web:db"]);
    }

    #[test]
    fn invalid_annotation_is_reported() {
        let plain = found(&json!({}));
        for (name, value, reason) in [
            ("ignore", "yes", "\"yes\" is neither true nor false"),
            (
                "maintenance-until",
                "tomorrow",
                "\"tomorrow\" is not a valid time; expected a value such as 2027-01-31T18:00:00Z",
            ),
            (
                "depends-on",
                "host:a, b c",
                "\"b c\": ' ' is not allowed in an id; allowed are A-Z a-z 0-9 . _ : @ -",
            ),
            ("depends-on", "node:prod:n1", "a resource cannot depend on itself"),
            ("check", "tcp", "only supported on Services and Ingresses"),
            (
                "ignored",
                "true",
                "unknown annotation; supported are check, interval, ignore, maintenance-until and depends-on",
            ),
        ] {
            let name = format!("bellwether.dev/{name}");
            let mut found = found(&json!({&name: value}));
            let fault = Fault::new("annotations", format!("annotation {name}: {reason}"));
            assert_eq!(found.sighting.faults.remove(0), fault.warning(Millis(0)));
            assert_eq!(found, plain, "nothing else changes");
        }
    }
}
