//! Attributes a problem to its resource and to the template that supplied the invalid value.

use std::collections::BTreeMap;

use model::decode::{Problem, child, display_key};
use serde_json::Value;

use crate::{
    location::{Location, Sources, Tree},
    problem::ConfigProblem,
    sources::with_original_pointer,
};

/// Resolves a decoder's problems to files and lines. A template value that is invalid in many resources is reported
/// once.
pub(crate) fn locate(sources: &Sources, tree: &Tree, problems: Vec<Problem>) -> Vec<ConfigProblem> {
    let templates = tree.value.get("templates").and_then(Value::as_object);
    let names: Vec<String> = templates.into_iter().flat_map(|all| all.keys().cloned()).collect();
    let mut located: Vec<ConfigProblem> = Vec::new();
    let mut repeated: BTreeMap<(Location, String), (usize, usize)> = BTreeMap::new();
    for problem in problems.into_iter().map(with_original_pointer) {
        let Some((name, written)) = template(tree, &names, &problem.pointer) else {
            located.push(ConfigProblem::located(sources, &tree.locations, problem));
            continue;
        };
        let is_value = |value: &Value| !value.is_object() && !value.is_array();
        if tree.value.pointer(&problem.pointer).is_some_and(is_value) {
            let same = repeated.entry((written, problem.detail.clone()));
            let (_, count) = same.or_insert((located.len(), 0));
            *count += 1;
            if *count > 1 {
                continue;
            }
        }
        let (name, place) = (display_key(name), sources.show(written));
        let detail = format!("{} (see the template `{name}`, {place})", problem.detail);
        let key = tree.locations.find(&problem.pointer).key;
        let resource = tree.locations.find(&resource_of(&problem.pointer)).location;
        located.push(ConfigProblem::at(sources, resource, key, detail).with_code(problem.code));
    }
    for (at, count) in repeated.into_values().filter(|(_, count)| *count > 1) {
        let more = count - 1;
        let ending = if more == 1 { "" } else { "s" };
        located[at].detail.push_str(&format!("; the same in {more} more resource{ending}"));
    }
    located
}

/// Truncates a pointer to its resource, such as `/resources/7`.
fn resource_of(pointer: &str) -> String {
    pointer.splitn(4, '/').take(3).collect::<Vec<_>>().join("/")
}

/// Returns the template that supplied the value at `pointer`, and the location within that template.
fn template<'n>(tree: &Tree, names: &'n [String], pointer: &str) -> Option<(&'n str, Location)> {
    let root = &tree.locations;
    let lists = ["/resources/", "/sources/"];
    let (_, rest) = lists.iter().find_map(|list| pointer.strip_prefix(list))?.split_once('/')?;
    let found = root.find(pointer).location;
    if found == root.find(&resource_of(pointer)).location {
        return None;
    }
    let is_there = |name: &&String| {
        let template = child("/templates", name);
        let first = rest.split('/').next().unwrap_or_default();
        tree.value.pointer(&format!("{template}/{first}")).is_some()
            && root.find(&format!("{template}/{rest}")).location == found
    };
    names.iter().find(is_there).map(|name| (name.as_str(), found))
}
