//! Merges the files of `conf.d/` into the main file.
//!
//! Lists are concatenated, `secrets` and `templates` are merged by key, and the keys of `alerts` and `history` are merged
//! like sections. Every other section may appear in only one file.

use serde_json::{Map, Value};

use super::{
    location::{Children, Location, LocationTree, Sources, Tree},
    location_map::LocationMap,
    problem::ConfigProblem,
};

/// The sections that are mappings with user-defined keys.
const MAPS: [&str; 2] = ["secrets", "templates"];

/// The sections that contain lists of objects.
const NESTED: [&str; 3] = ["alerts", "findings", "history"];

/// Merges `extra` into `base`. A key that is set twice is reported with both locations.
pub(crate) fn merge(base: &mut Tree, extra: Tree, sources: &Sources) -> Vec<ConfigProblem> {
    let location = extra.locations.location;
    let (Value::Object(values), Children::Map(children)) = (extra.value, extra.locations.children)
    else {
        return vec![ConfigProblem::at(sources, location, "", "expected a mapping")];
    };
    let mut problems = Vec::new();
    if let Some(base) = as_map(base) {
        join_keys(base, (values, children), location, sources, &mut problems);
    }
    problems
}

fn join_keys(
    (base_values, base_children): (&mut Map<String, Value>, &mut LocationMap),
    (values, mut children): (Map<String, Value>, LocationMap),
    location: Location,
    sources: &Sources,
    problems: &mut Vec<ConfigProblem>,
) {
    for (name, value) in values {
        let locations = children.take(&name).unwrap_or(LocationTree::leaf(location));
        if base_values.contains_key(&name) {
            join(base_values, base_children, &name, Tree { value, locations }, sources, problems);
        } else {
            base_children.insert(&name, locations);
            base_values.insert(name, value);
        }
    }
}

fn as_map(tree: &mut Tree) -> Option<(&mut Map<String, Value>, &mut LocationMap)> {
    match (&mut tree.value, &mut tree.locations.children) {
        (Value::Object(values), Children::Map(locations)) => Some((values, locations)),
        _ => None,
    }
}

fn join(
    values: &mut Map<String, Value>,
    children: &mut LocationMap,
    name: &str,
    extra: Tree,
    sources: &Sources,
    problems: &mut Vec<ConfigProblem>,
) {
    let (Some(value), Some(locations)) = (values.get_mut(name), children.get_mut(name)) else {
        return;
    };
    let first = sources.show(locations.location);
    let twice = |at: &LocationTree, key: &str, first: &str| {
        ConfigProblem::at(sources, at.location, key, format!("is set twice, first in {first}"))
    };
    match (value, &mut locations.children, extra.value, extra.locations.children) {
        (
            Value::Array(all),
            Children::List(child_locations),
            Value::Array(more),
            Children::List(more_locations),
        ) => {
            all.extend(more);
            child_locations.extend(more_locations);
        }
        (
            Value::Object(all),
            Children::Map(child_locations),
            Value::Object(more),
            Children::Map(mut more_locations),
        ) if MAPS.contains(&name) => {
            for (key, value) in more {
                let location = more_locations
                    .take(&key)
                    .unwrap_or(LocationTree::leaf(extra.locations.location));
                if let Some(known) = child_locations.get(&key) {
                    let path = format!("{name}.{key}");
                    problems.push(twice(&location, &path, &sources.show(known.location)));
                } else {
                    child_locations.insert(&key, location);
                    all.insert(key, value);
                }
            }
        }
        (
            Value::Object(all),
            Children::Map(child_locations),
            Value::Object(more),
            Children::Map(more_locations),
        ) if NESTED.contains(&name) => {
            let location = extra.locations.location;
            join_keys((all, child_locations), (more, more_locations), location, sources, problems);
        }
        (value @ Value::Null, inner, extra_value, extra_inner) => {
            (*value, *inner, locations.location) =
                (extra_value, extra_inner, extra.locations.location);
        }
        (_, _, Value::Null, _) => {}
        (_, _, _, extra_inner) => {
            let at = LocationTree { location: extra.locations.location, children: extra_inner };
            problems.push(twice(&at, name, &first));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{location::Source, yaml};

    fn merged(texts: &[&str]) -> (Tree, Vec<String>) {
        let mut sources = Sources::default();
        let mut trees = texts.iter().enumerate().map(|(n, text)| {
            let source = sources.add(Source::File(format!("{n}.yaml")));
            yaml::parse(text, source, &mut 10_000).tree.expect("the test's YAML is valid")
        });
        let mut base = trees.next().expect("there is at least one file");
        let rest: Vec<_> = trees.collect();
        let problems = rest.into_iter().flat_map(|tree| merge(&mut base, tree, &sources));
        let problems: Vec<_> = problems.map(|p| p.to_string()).collect();
        (base, problems)
    }

    #[test]
    fn lists_are_concatenated_and_maps_are_merged() {
        let (tree, problems) = merged(&[
            "resources: [a]\nsecrets: {x: {file: 1}}\nsinks:\n",
            "resources: [b, c]\nsecrets: {y: {file: 2}}\nsinks: [s]\nnode: {name: n1}\n",
        ]);
        assert_eq!(problems, [""; 0]);
        assert_eq!(
            tree.value,
            json!({"resources": ["a", "b", "c"], "secrets": {"x": {"file": 1}, "y": {"file": 2}},
                "sinks": ["s"], "node": {"name": "n1"}})
        );
        assert_eq!(tree.locations.find("/resources/2").key, "resources[1]");
    }

    #[test]
    fn objects_within_alerts_can_be_spread_over_files() {
        let (tree, problems) = merged(&[
            "alerts: {receivers: [a], health_for: 1m}",
            "alerts: {receivers: [b], schedules: [c]}",
            "alerts: {health_for: 2m}",
        ]);
        assert_eq!(problems, ["2.yaml:1: health_for: is set twice, first in 0.yaml:1"]);
        let alerts = json!({"receivers": ["a", "b"], "schedules": ["c"], "health_for": "1m"});
        assert_eq!(tree.value["alerts"], alerts);
    }

    #[test]
    fn duplicate_key_error_names_both_locations() {
        let (_, problems) = merged(&[
            "\nnode: {name: a}\nsecrets:\n  x: {file: 1}\nresources: []\n",
            "node: {region: b}\nsecrets:\n  x: {file: 2}\nresources: {}\n",
        ]);
        assert_eq!(
            problems,
            [
                "1.yaml:1: node: is set twice, first in 0.yaml:2",
                "1.yaml:4: resources: is set twice, first in 0.yaml:5",
                "1.yaml:3: secrets.x: is set twice, first in 0.yaml:4",
            ]
        );
    }
}
