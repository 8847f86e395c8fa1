//! Replaces `alerts.rule_files` with the groups in those files, because the nodes do not have the files.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::{
    ConfigProblem,
    files::Reader,
    location::{Children, LocationTree, Tree},
    location_map::LocationMap,
    merge::merge,
    yaml,
};

/// Relative patterns start at `directory`. The groups keep their files and lines, for errors.
pub(super) fn inline(tree: &mut Tree, directory: &Path, reader: &mut Reader<'_>) {
    let Some(alerts) = tree.value.get_mut("alerts").and_then(Value::as_object_mut) else { return };
    let Some(patterns) = alerts.remove("rule_files").filter(|all| !all.is_null()) else { return };
    let found = tree.locations.find("/alerts/rule_files");
    let (location, key) = (found.location, found.key);
    let files = match expand(patterns, directory) {
        Ok(files) => files,
        Err(detail) => {
            return reader.problems.push(ConfigProblem::at(reader.sources, location, key, detail));
        }
    };
    let parse = std::mem::replace(&mut reader.parse, yaml::parse_as_written);
    for file in files {
        let Some(rules) = reader.read_file(&file).filter(|rules| !rules.value.is_null()) else {
            continue;
        };
        let groups =
            if rules.value.get("spec").is_some() { take(rules, "spec") } else { Some(rules) };
        match groups.and_then(|rules| take(rules, "groups")) {
            Some(groups) => {
                let section = nest("alerts", nest("rule_groups", groups));
                reader.problems.extend(merge(tree, section, reader.sources));
            }
            None => {
                let detail = "expected a rule file, with `groups`";
                reader.problems.push(ConfigProblem::of_file(file.display().to_string(), detail));
            }
        }
    }
    reader.parse = parse;
}

fn expand(patterns: Value, directory: &Path) -> Result<Vec<PathBuf>, String> {
    let patterns: Vec<String> =
        serde_json::from_value(patterns).map_err(|_| "expected a list of files")?;
    let mut files = Vec::new();
    for pattern in patterns {
        let escaped = glob::Pattern::escape(&directory.to_string_lossy());
        let full = Path::new(&escaped).join(&pattern);
        let found =
            glob::glob(&full.to_string_lossy()).map_err(|error| format!("{pattern}: {error}"))?;
        let found: Vec<PathBuf> =
            found.collect::<Result<_, _>>().map_err(|error| error.to_string())?;
        // Applying the document without these rules would delete them.
        if found.is_empty() {
            return Err(format!("{pattern} matches no file; fix or remove it"));
        }
        files.extend(found);
    }
    files.sort();
    files.dedup();
    Ok(files)
}

fn take(mut tree: Tree, key: &str) -> Option<Tree> {
    let Children::Map(locations) = &mut tree.locations.children else { return None };
    Some(Tree { value: tree.value.get_mut(key)?.take(), locations: locations.take(key)? })
}

fn nest(key: &str, tree: Tree) -> Tree {
    let location = tree.locations.location;
    let mut children = LocationMap::default();
    children.insert(key, tree.locations);
    let locations = LocationTree { location, children: Children::Map(children) };
    Tree { value: json!({ key: tree.value }), locations }
}

#[cfg(test)]
mod tests {
    use model::decode::Problem;

    use super::*;
    use crate::applied::Draft;

    #[test]
    fn rule_files_become_rule_groups_that_keep_their_lines() {
        let directory = tempfile::tempdir().unwrap();
        let write =
            |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
        write("a.yml", "groups:\n- name: a\n");
        write("b.yml", "spec:\n  groups:\n  - name: b\n");
        write("main.yaml", "alerts: {rule_files: ['*.yml']}");
        let read = || Draft::read(&[directory.path().join("main.yaml")], || Ok(String::new()));

        let draft = read().unwrap();
        assert_eq!(
            draft.document(),
            &json!({"alerts": {"rule_groups": [{"name": "a"}, {"name": "b"}]}})
        );
        let problem =
            Problem { pointer: "/alerts/rule_groups/1/name".into(), detail: "bad".into() };
        assert!(draft.locate(vec![problem]).to_string().contains("b.yml:3"));

        write("main.yaml", "alerts: {rule_files: ['*.rules']}");
        assert!(read().unwrap_err().to_string().contains("matches no file"));
    }
}
