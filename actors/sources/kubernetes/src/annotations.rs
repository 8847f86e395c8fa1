//! Overrides from `bellwether.dev/` annotations, on objects of any kind.
//!
//! Invariant: an invalid annotation affects only the health of its own object, whose reason names it.

use model::{
    HealthStatus, Millis, Pairs, ResourceId, WallTime, sighting::Fault, spec::MAX_PARENTS,
};

use crate::{Judgement, times::shown};

const PREFIX: &str = "bellwether.dev/";
/// Maximum characters quoted from an invalid value.
const SHOWN: usize = 60;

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
    pub(crate) unreadable: Vec<String>,
}

impl Overrides {
    /// Parses the annotations of the object whose resource id is `own`.
    pub(crate) fn read(annotations: &Pairs<Box<str>>, own: &ResourceId) -> Self {
        let mut overrides = Self::default();
        for (name, value) in annotations.iter() {
            let Some(name) = name.strip_prefix(PREFIX) else { continue };
            if let Err(why) = overrides.read_one(name, value.trim(), own) {
                overrides.unreadable.push(format!("annotation {PREFIX}{name}: {why}"));
            }
        }
        overrides
    }

    fn read_one(&mut self, name: &str, value: &str, own: &ResourceId) -> Result<(), String> {
        match name {
            "ignore" => {
                self.ignored = value
                    .parse()
                    .map_err(|_| format!("{} is neither true nor false", cut(value)))?;
            }
            "maintenance-until" => {
                let time = WallTime::parse_rfc3339(value);
                let no_time = || format!("{} is not a valid time; expected a value such as 2027-01-31T18:00:00Z", cut(value));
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
    pub(crate) fn apply(&self, judgement: Judgement, now: WallTime) -> Judgement {
        let (mut sighting, mut again) = judgement;
        if !self.unreadable.is_empty() {
            // Inserted first, because the number of faults per resource is limited.
            let fault = Fault::new("annotations", self.unreadable.join("; ")).warning(Millis(0));
            sighting.faults.insert(0, fault);
        }
        if let Some(until) = self.until.filter(|until| *until > now) {
            // The faults' timers keep running, so they take effect when maintenance ends.
            sighting.faults.iter_mut().for_each(|fault| fault.steps.clear());
            let fault = Fault::new(Fault::ANNOUNCED, format!("maintenance until {}", shown(until)));
            sighting.faults.insert(0, fault.then(Millis(0), HealthStatus::Maintenance));
            let left = until.since(now).as_duration();
            again = Some(again.map_or(left, |again| again.min(left)));
        }
        (sighting, again)
    }
}

/// Parses a comma-separated list of resource ids.
fn parents(value: &str, own: &ResourceId) -> Result<Vec<ResourceId>, String> {
    let ids = value.split(',').map(str::trim).filter(|id| !id.is_empty());
    let read = |id: &str| id.parse().map_err(|error| format!("{}: {error}", cut(id)));
    let parents: Vec<ResourceId> = ids.map(read).collect::<Result<_, _>>()?;
    if parents.len() > MAX_PARENTS {
        return Err(format!("a resource has at most {MAX_PARENTS} parents"));
    }
    if parents.contains(own) {
        return Err("a resource cannot depend on itself".to_owned());
    }
    Ok(parents)
}

fn cut(value: &str) -> String {
    format!("{:?}", value.chars().take(SHOWN).collect::<String>())
}

#[cfg(test)]
mod tests {
    use kit::source::{Found, Look, Sight};
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        World,
        nodes::Node,
        testing::{ago, now},
        times::{hours, minutes},
    };

    /// Evaluates a Node with these annotations that has been unreachable for an hour.
    fn look(annotations: &Value) -> Look {
        let ready =
            json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": ago(hours(1))});
        let metadata =
            json!({"name": "n1", "creationTimestamp": ago(hours(9)), "annotations": annotations});
        let node = json!({"metadata": metadata, "status": {"conditions": [ready]}});
        let mut world = World::new("prod").with::<Node>(&node);
        world.sights.set("nodes", None, Sight::Sees);
        world.look_at(&"node:prod:n1".parse().unwrap(), now())
    }

    fn found(annotations: &Value) -> Found {
        match look(annotations) {
            Look::There(found) => *found,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn an_ignored_object_is_no_resource() {
        assert_eq!(look(&json!({"bellwether.dev/ignore": "true"})), Look::Gone);
        assert_eq!(look(&json!({"bellwether.dev/ignore": "false"})), look(&json!({})));
    }

    #[test]
    fn maintenance_hides_what_is_wrong_until_it_is_over() {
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
        assert_eq!(maintained.again, Some(minutes(30).as_duration()));
        assert_eq!(found(&until(Millis(0))), found(&json!({})));
    }

    #[test]
    fn people_name_more_parents() {
        let ids = "host:rack-1, service:eu:web:db,,host:rack-1";
        let found = found(&json!({"bellwether.dev/depends-on": ids}));
        let parents: Vec<_> = found.spec.depends_on.iter().map(ResourceId::as_str).collect();
        assert_eq!(parents, ["cluster:prod", "host:rack-1", "service:eu:web:db"]);
    }

    #[test]
    fn an_annotation_that_cannot_be_read_is_named() {
        let plain = found(&json!({}));
        for (name, value, why) in [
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
            let fault = Fault::new("annotations", format!("annotation {name}: {why}"));
            assert_eq!(found.sighting.faults.remove(0), fault.warning(Millis(0)));
            assert_eq!(found, plain, "nothing else changes");
        }
    }
}
