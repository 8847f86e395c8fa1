//! Expands resources before decoding: applies the templates in `use:`, moves short keys such as `url` into the check,
//! and assigns distinct ids to equal names in different namespaces.
//!
//! Invariant: values that a resource sets itself are never changed. The first resource with a given id retains that id.

mod blame;
mod fill;
mod ids;
mod sources;
mod target;
mod urls;

use std::collections::BTreeMap;

use model::{
    Kinds,
    decode::{Problem, Problems, child, display_key, kind, nearest},
};
use serde_json::{Map, Value};

use super::{
    location::{Children, LocationTree, Tree},
    location_map::LocationMap,
};
pub(crate) use blame::locate;
use fill::{Budget, fill, remove_nulls};
pub(crate) use target::alternatives;
pub(crate) use urls::has_rejected_url;

/// The maximum number of templates.
pub(crate) const MAX_TEMPLATES: usize = 1_000;
/// The maximum length of a chain of templates.
const MAX_DEPTH: usize = 16;

/// Expands every resource. `budget` is the number of values that may still be created. Notes are added to `notes`.
pub(crate) fn expand(
    tree: &mut Tree,
    kinds: Kinds,
    budget: &mut usize,
    notes: &Problems,
) -> Vec<Problem> {
    let mut problems = urls::expand(tree, notes);
    let templates = Templates::of(tree, kinds, budget, &mut problems);
    let namespace = tree.value.pointer("/defaults/namespace").and_then(Value::as_str);
    let namespace = namespace.map(str::to_owned);
    let (Value::Object(root), Children::Map(child_locations)) =
        (&mut tree.value, &mut tree.locations.children)
    else {
        return problems;
    };
    let mut budget = Budget(budget);
    let (sources, source_locations) = list(root, child_locations, "sources");
    for (n, (value, place)) in sources.iter_mut().zip(source_locations).enumerate() {
        if let Err(detail) = templates.apply(value, place, &mut budget) {
            problems.push(Problem::new(format!("/sources/{n}/use"), detail));
        }
        let pointer = format!("/sources/{n}");
        problems.extend(templates.supply(value, place.location, &pointer, &mut budget));
    }
    let (resources, child_locations) = list(root, child_locations, "resources");
    for (n, (value, place)) in resources.iter_mut().zip(child_locations.iter_mut()).enumerate() {
        let pointer = format!("/resources/{n}");
        match templates.apply(value, place, &mut budget) {
            Ok(()) if has_rejected_url(value) => {}
            Ok(()) => problems.extend(target::move_into_check(kinds, value, place, &pointer)),
            Err(detail) => problems.push(Problem::new(child(&pointer, "use"), detail)),
        }
    }
    for note in ids::disambiguate(resources, child_locations, namespace.as_deref()) {
        notes.report(note.pointer, note.detail);
    }
    problems
}

/// Returns the items of a list and their locations.
fn list<'a>(
    root: &'a mut Map<String, Value>,
    child_locations: &'a mut LocationMap,
    name: &str,
) -> (&'a mut [Value], &'a mut [LocationTree]) {
    match (
        root.get_mut(name),
        child_locations.get_mut(name).map(|locations| &mut locations.children),
    ) {
        (Some(Value::Array(items)), Some(Children::List(child_locations))) => {
            (items, child_locations)
        }
        _ => (&mut [], &mut []),
    }
}

/// The templates, each merged with the templates that it uses.
struct Templates {
    kinds: Kinds,
    by_name: BTreeMap<String, Template>,
}

struct Template {
    expanded: Tree,
    /// The length of the template chain that ends here.
    depth: usize,
}

impl Templates {
    fn of(tree: &Tree, kinds: Kinds, budget: &mut usize, problems: &mut Vec<Problem>) -> Self {
        let written = match declared_templates(tree) {
            Ok(written) => written,
            Err(detail) => {
                problems.push(Problem::new("/templates".to_owned(), detail));
                BTreeMap::new()
            }
        };
        let (mut expanded, mut budget) = (Self { kinds, by_name: BTreeMap::new() }, Budget(budget));
        for (name, tree) in &written {
            let pointer = child("/templates", name);
            let error = if tree.value.is_object() {
                let done = expanded.expand(name, &written, &mut Vec::new(), &mut budget);
                done.err().map(|detail| (child(&pointer, "use"), detail))
            } else {
                Some((pointer, format!("expected a mapping, found {}", kind(&tree.value))))
            };
            if let Some((pointer, detail)) = error {
                problems.push(Problem::new(pointer, detail));
                // Register the invalid template, so that resources that use it get no second error.
                expanded
                    .by_name
                    .insert(name.clone(), Template { expanded: tree.clone(), depth: 0 });
            }
        }
        expanded
    }

    /// Expands a template, after expanding the templates that it uses.
    fn expand(
        &mut self,
        name: &str,
        written: &BTreeMap<String, Tree>,
        path: &mut Vec<String>,
        budget: &mut Budget<'_>,
    ) -> Result<(), String> {
        if self.by_name.contains_key(name) {
            return Ok(());
        }
        let is_known = path.iter().any(|known| known == name);
        path.push(name.to_owned());
        if is_known {
            let names: Vec<String> = path.iter().map(|name| display_key(name)).collect();
            return Err(format!("uses itself: {}", names.join(" → ")));
        }
        if path.len() > MAX_DEPTH {
            return Err(too_deep());
        }
        let known = || written.keys().map(String::as_str).collect::<Vec<_>>();
        let tree = written.get(name).ok_or_else(|| unknown(name, &known()))?;
        budget.charge(&tree.value)?;
        let (mut expanded, mut depth) = (tree.clone(), 1);
        for base in uses(&expanded.value)? {
            self.expand(&base, written, path, budget)?;
            depth = depth.max(self.by_name.get(&base).map_or(0, |base| base.depth) + 1);
        }
        path.pop();
        if depth > MAX_DEPTH {
            return Err(too_deep());
        }
        self.apply(&mut expanded.value, &mut expanded.locations, budget)?;
        self.by_name.insert(name.to_owned(), Template { expanded, depth });
        Ok(())
    }

    /// Removes `use` from a resource or template, and fills in the missing keys from those templates.
    fn apply(
        &self,
        value: &mut Value,
        locations: &mut LocationTree,
        budget: &mut Budget<'_>,
    ) -> Result<(), String> {
        let names = uses(value)?;
        // The location of `use` is retained for error messages.
        if let Value::Object(map) = value {
            map.remove("use");
        }
        let own = target::keys_set_in_check(self.kinds, value)?;
        // The last template has precedence, so it is applied first.
        for name in names.iter().rev() {
            let known = || self.by_name.keys().map(String::as_str).collect::<Vec<_>>();
            let from = &self.by_name.get(name).ok_or_else(|| unknown(name, &known()))?.expanded;
            fill((value, locations), (&from.value, &from.locations), budget)?;
        }
        target::remove_keys(value, &own);
        if !names.is_empty() {
            remove_nulls(value);
        }
        Ok(())
    }
}

fn too_deep() -> String {
    format!("templates are nested more than {MAX_DEPTH} levels deep")
}

fn unknown(name: &str, known: &[&str]) -> String {
    format!("there is no template `{}`{}", display_key(name), nearest(name, known))
}

/// Copies the entries of `templates:`. There are few, and the originals are needed for error messages.
fn declared_templates(tree: &Tree) -> Result<BTreeMap<String, Tree>, String> {
    let Some(value) = tree.value.get("templates").filter(|value| !value.is_null()) else {
        return Ok(BTreeMap::new());
    };
    let (Value::Object(map), Children::Map(child_locations)) = (value, &tree.locations.children)
    else {
        return Err(format!("expected a mapping, found {}", kind(value)));
    };
    if map.len() > MAX_TEMPLATES {
        return Err(format!("at most {MAX_TEMPLATES} are allowed, found {}", map.len()));
    }
    let Some(Children::Map(child_locations)) =
        child_locations.get("templates").map(|locations| &locations.children)
    else {
        return Ok(BTreeMap::new());
    };
    let of = |(name, value): (&String, &Value)| {
        let locations = child_locations.get(name)?.clone();
        Some((name.clone(), Tree { value: value.clone(), locations }))
    };
    Ok(map.iter().filter_map(of).collect())
}

/// Returns the template names in `use`, which is a name or a list.
fn uses(value: &Value) -> Result<Vec<String>, String> {
    let invalid = || "expected the name of a template, or a list of names".to_owned();
    match value.get("use") {
        None | Some(Value::Null) => Ok(Vec::new()),
        Some(Value::String(name)) => Ok(vec![name.clone()]),
        Some(Value::Array(names)) if names.len() <= MAX_DEPTH => {
            names.iter().map(|name| name.as_str().map(str::to_owned).ok_or_else(invalid)).collect()
        }
        Some(_) => Err(invalid()),
    }
}

/// Removes `templates` from an expanded document.
pub(crate) fn remove_section(tree: &mut Tree) {
    if let Value::Object(map) = &mut tree.value {
        map.remove("templates");
    }
}
