//! The cluster configuration that is applied over the API.
//!
//! Invariant: it means the same on every node, so it refers to no local file and has no node-specific section.

mod rule_files;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use model::{
    Kinds, ResourceSpec,
    decode::{Fields, Problem, ProblemCode, Problems, child},
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::Value;

use super::{
    MAX_VALUES, Omitted, dashboard_files,
    files::Reader,
    location::{Location, LocationTree, Source, Sources, Tree},
    merge::merge,
    problem::{ConfigProblem, InvalidConfig},
    resources, templates, yaml,
};

/// The document is a single Raft log entry, which must fit into one message between nodes.
const MAX_DOCUMENT_MIB: usize = 64;

/// A valid cluster configuration.
#[derive(Debug)]
pub struct Applied {
    /// The document, with templates expanded.
    pub document: Value,
    /// Its resources and sources.
    pub resources: Vec<ResourceSpec>,
}

/// The sections that this crate does not decode.
#[derive(Debug, Clone, Copy, Default)]
pub struct OtherSections<'a> {
    /// Those that only a node's file can have.
    pub local: &'a [&'static str],
    /// Those that the caller validates.
    pub shared: &'a [&'static str],
}

/// Decodes a document. `secrets` are the secret names that checks may use.
///
/// # Errors
///
/// Every problem, each with its JSON pointer.
pub fn read(
    document: &Value,
    kinds: Kinds,
    omitted: Omitted<'_>,
    others: OtherSections<'_>,
    secrets: &BTreeSet<String>,
) -> Result<Applied, Vec<Problem>> {
    let (problems, (document, errors)) = (Problems::default(), expand_templates(document, kinds));
    errors.into_iter().for_each(|error| problems.report(error.pointer, error.detail));
    let resources =
        decode(&document, kinds, omitted, others, secrets, &problems).unwrap_or_default();
    if !problems.is_empty() {
        return Err(problems.into_vec());
    }
    if document.to_string().len() > MAX_DOCUMENT_MIB << 20 {
        let detail = format!(
            "is larger than {MAX_DOCUMENT_MIB} MiB after templates are expanded; declare fewer resources"
        );
        return Err(vec![Problem::new(String::new(), detail)]);
    }
    Ok(Applied { document, resources })
}

/// Returns the document with templates expanded, and any expansion errors.
fn expand_templates(document: &Value, kinds: Kinds) -> (Value, Vec<Problem>) {
    let location =
        Location { source: Sources::default().add(Source::File(String::new())), line: 1 };
    let mut tree =
        Tree { value: document.clone(), locations: LocationTree::uniform(document, location) };
    let errors = templates::expand(&mut tree, kinds, &mut MAX_VALUES.clone(), &Problems::default());
    templates::remove_section(&mut tree);
    remove_short_keys(&mut tree.value, kinds);
    (tree.value, errors)
}

/// Moves the short key of one resource, such as `url`, into its check.
///
/// # Errors
/// The problems of that key, with pointers that start at the resource.
pub fn expand_short_keys(resource: Value, kinds: Kinds) -> Result<Value, Vec<Problem>> {
    if kinds.targets().into_iter().all(|(key, _)| resource.get(key).is_none()) {
        return Ok(resource);
    }
    let document = serde_json::json!({"resources": [resource]});
    let (mut expanded, mut problems) = expand_templates(&document, kinds);
    for problem in &mut problems {
        problem.pointer = problem.pointer.replacen("/resources/0", "", 1);
    }
    if problems.is_empty() { Ok(expanded["resources"][0].take()) } else { Err(problems) }
}

/// Removes short keys such as `url`, which are already expanded and are not valid in a stored document.
pub fn remove_short_keys(document: &mut Value, kinds: Kinds) {
    let shorts: Vec<&str> = kinds.targets().into_iter().map(|(target, _)| target).collect();
    let resources = document.get_mut("resources").and_then(Value::as_array_mut);
    let expanded = resources.into_iter().flatten().filter(|one| !templates::has_rejected_url(one));
    for resource in expanded.filter_map(Value::as_object_mut) {
        shorts.iter().for_each(|short| drop(resource.remove(*short)));
    }
}

fn decode(
    document: &Value,
    kinds: Kinds,
    omitted: Omitted<'_>,
    others: OtherSections<'_>,
    secrets: &BTreeSet<String>,
    problems: &Problems,
) -> Option<Vec<ResourceSpec>> {
    let mut root = Fields::new(document, "", problems)?;
    for own in others.local.iter().copied().chain(kinds.sections().map(|section| section.name)) {
        if root.raw(own).is_some() {
            root.problem(own, "is node-specific; move it to each node's configuration file");
        }
    }
    for shared in others.shared {
        root.raw(shared);
    }
    let defaults = root.object("defaults");
    let defaults =
        defaults.map_or_else(Defaults::default, |fields| Defaults::decode(fields, problems));
    let decoder = SpecDecoder {
        kinds,
        defaults: &defaults,
        origin: Origin::Api,
        node: "",
        region: None,
        secrets,
    };
    let (place, show) = (|_: &str, written: &str| PathBuf::from(written), str::to_owned);
    let found = resources::decode(&mut root, &decoder, omitted, &place, &show, problems);
    for (pointer, spec) in found.iter().filter(|(_, spec)| spec.check.node() == Some("")) {
        let kind = spec.check.kind();
        let detail = format!("must name the node to monitor, such as `{kind}: {{ node: n1 }}`");
        problems.report(child(&format!("{pointer}/check"), kind), detail);
    }
    root.finish();
    Some(found.into_iter().map(|(_, spec)| spec).collect())
}

/// A configuration that was read from files and is not yet applied.
#[derive(Debug)]
pub struct Draft {
    tree: Tree,
    sources: Sources,
}

/// The formats of a draft's files.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    Configuration,
    Rules,
    Dashboards,
}

impl Draft {
    /// Reads files (standard input for `-`) and merges them like the files of `conf.d/`.
    ///
    /// # Errors
    ///
    /// YAML errors, each with its file and line.
    pub fn read(
        files: &[PathBuf],
        input: impl Fn() -> std::io::Result<String>,
    ) -> Result<Self, InvalidConfig> {
        Self::read_as(Format::Configuration, files, input)
    }

    /// Like [`Self::read`], for one rule group or for rule files, whose groups end up in `groups`.
    ///
    /// # Errors
    ///
    /// YAML errors and unknown keys around the groups, each with its file and line.
    pub fn read_rules(
        files: &[PathBuf],
        input: impl Fn() -> std::io::Result<String>,
    ) -> Result<Self, InvalidConfig> {
        Self::read_as(Format::Rules, files, input)
    }

    /// Like [`Self::read`], but also converts a dashboard of Grafana.
    ///
    /// # Errors
    ///
    /// YAML errors, each with its file and line, or the reason why the file cannot be converted.
    pub fn read_dashboards(
        files: &[PathBuf],
        input: impl Fn() -> std::io::Result<String>,
    ) -> Result<Self, InvalidConfig> {
        Self::read_as(Format::Dashboards, files, input)
    }

    fn read_as(
        format: Format,
        files: &[PathBuf],
        input: impl Fn() -> std::io::Result<String>,
    ) -> Result<Self, InvalidConfig> {
        let (mut sources, mut budget, mut problems) = (Sources::default(), MAX_VALUES, Vec::new());
        let mut reader = Reader::new(&mut sources, &mut budget, &mut problems);
        match format {
            Format::Configuration => {}
            Format::Rules => reader.parse = yaml::parse_as_written,
            Format::Dashboards => reader.parse = dashboard_files::parse,
        }
        let mut trees = Vec::new();
        for file in files {
            let tree = if file == Path::new("-") {
                let name = "standard input".to_owned();
                match input() {
                    Ok(text) => reader.document(name, &text),
                    Err(error) => {
                        reader.problems.push(ConfigProblem::of_file(name, error.to_string()));
                        None
                    }
                }
            } else {
                reader.read_file(file)
            };
            let Some(mut tree) = tree else { continue };
            match format {
                Format::Configuration | Format::Dashboards => {
                    let directory = file.parent().unwrap_or(Path::new(""));
                    rule_files::inline(&mut tree, directory, &mut reader);
                    dashboard_files::inline(&mut tree, directory, &mut reader);
                }
                Format::Rules => tree = rule_files::normalize(tree, &mut reader),
            }
            trees.push(tree);
        }
        let mut merged: Option<Tree> = None;
        // A file that holds only comments adds nothing.
        for tree in trees.into_iter().filter(|tree| !tree.value.is_null()) {
            match &mut merged {
                Some(merged) => problems.extend(merge(merged, tree, &sources)),
                None => merged = Some(tree),
            }
        }
        match merged {
            Some(tree) if problems.is_empty() => Ok(Self { tree, sources }),
            None if problems.is_empty() => {
                let names: Vec<_> = files.iter().map(|file| file.display().to_string()).collect();
                let detail = "is empty; to stop monitoring all resources, write `resources: []`";
                let problem = ConfigProblem::of_file(names.join(", "), detail);
                Err(InvalidConfig::new(vec![problem.with_code(Some(ProblemCode::EmptyFile))]))
            }
            _ => Err(InvalidConfig::new(problems)),
        }
    }

    /// Returns the document to apply.
    pub fn document(&self) -> &Value {
        &self.tree.value
    }

    /// Returns the document in its stored form (templates expanded).
    pub fn expanded(&self, kinds: Kinds) -> Value {
        expand_templates(&self.tree.value, kinds).0
    }

    /// Maps the problems that a node reported to files and lines.
    pub fn locate(&self, problems: Vec<Problem>) -> InvalidConfig {
        InvalidConfig::new(templates::locate(&self.sources, &self.tree, problems))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tests::KINDS;

    fn problems(document: &Value) -> Vec<String> {
        let found = read(
            document,
            KINDS,
            &[],
            OtherSections { local: &["listen"], shared: &[] },
            &BTreeSet::from(["key".to_owned()]),
        )
        .unwrap_err();
        found.into_iter().map(|p| format!("{}: {}", p.pointer, p.detail)).collect()
    }

    #[test]
    fn applied_config_is_expanded_and_is_the_same_on_every_node() {
        let document = json!({
            "defaults": {"interval": "30s"},
            "templates": {"web": {"type": "ENDPOINT", "labels": {"team": "shop"}}},
            "resources": [
                {"use": "web", "name": "shop", "url": "http://127.0.0.1:1/"},
                {"type": "HOST", "name": "n1", "check": {"host": {"node": "n1"}}},
            ],
        });
        let read = read(&document, KINDS, &[], OtherSections::default(), &BTreeSet::new()).unwrap();
        let ids: Vec<&str> = read.resources.iter().map(|spec| spec.id.as_str()).collect();
        assert_eq!(ids, ["endpoint:shop", "host:n1"]);
        assert_eq!(read.resources[0].interval.0, 30_000);
        assert_eq!(read.resources[0].labels.len(), 1);
        // A rollback decodes the stored document again.
        let others = OtherSections::default();
        let again = super::read(&read.document, KINDS, &[], others, &BTreeSet::new()).unwrap();
        assert_eq!((again.resources, again.document), (read.resources, read.document));
    }

    #[test]
    fn node_specific_sections_are_rejected_along_with_other_errors() {
        let found = problems(&json!({
            "listen": {"http": "127.0.0.1:1"},
            "resorces": [],
            "resources": [
                {"type": "HOST", "name": "a", "check": {"host": {}}},
                {"type": "ENDPOINT", "name": "b", "check": {"http": {"url": "https://a/", "ca_file": "/etc/x"}}},
            ],
        }));
        let all = found.join("\n");
        for part in [
            "/listen: is node-specific",
            "resorces",
            "/resources/0/check/host: must name the node",
            "ca_file",
        ] {
            assert!(all.contains(part), "{part}: {all}");
        }
        assert!(problems(&json!([]))[0].contains("expected a mapping"));
    }

    #[test]
    fn files_are_merged_and_errors_are_mapped_to_their_lines() {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str, text: &str| {
            let path = directory.path().join(name);
            std::fs::write(&path, text).unwrap();
            path
        };
        let files = [
            file("a.yaml", "resources:\n- name: a\n"),
            file("b.yaml", "\nresources:\n- name: b\n"),
            PathBuf::from("-"),
        ];
        let input = || Ok("# nothing\n".to_owned());
        let draft = Draft::read(&files, input).unwrap();
        assert_eq!(draft.document(), &json!({"resources": [{"name": "a"}, {"name": "b"}]}));
        let invalid = Problem::new("/resources/1/name".to_owned(), "is bad".to_owned());
        let located = draft.locate(vec![invalid]).to_string();
        assert!(located.ends_with("b.yaml:3: resources[0].name: is bad\n"), "{located}");
        let empty = Draft::read(&files[2..], input).unwrap_err().to_string();
        assert!(empty.contains("resources: []"), "{empty}");
        let broken = Draft::read(&[file("c.yaml", "a: [\n")], input).unwrap_err();
        assert!(broken.to_string().contains("c.yaml"), "{broken}");
    }
}
