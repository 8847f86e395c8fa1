//! Environment variables and flags that override single values.

use std::ffi::{OsStr, OsString};

use model::decode::did_you_mean;
use serde_json::{Map, Value};

use super::{
    location::{Children, Location, LocationTree, Source, Sources, Tree},
    location_map::LocationMap,
    problem::ConfigProblem,
};

/// The type that a variable's value is converted to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A string, used unchanged.
    Text,
    /// A path. It is made absolute, because it is reported to clients with another working directory.
    Path,
    /// An integer.
    Number,
    /// A number of bytes, or a string such as `2GiB`.
    Size,
}

/// A key that a variable can set, as `section__key`, and its type.
pub type Overridable = (&'static str, Kind);

const PREFIX: &str = "BELLWETHER_";

/// Applies every `BELLWETHER_SECTION__KEY` variable. Variables without `__` are not configuration: `BELLWETHER_SERVER`
/// belongs to the CLI, and Kubernetes injects others.
pub(crate) fn apply_environment(
    tree: &mut Tree,
    sources: &mut Sources,
    known: &[Overridable],
    environment: &[(OsString, OsString)],
) -> Vec<ConfigProblem> {
    let mut variables: Vec<(&str, &OsStr)> = environment
        .iter()
        .filter_map(|(name, value)| Some((name.to_str()?, value.as_os_str())))
        .filter(|(name, _)| name.starts_with(PREFIX) && name.contains("__"))
        .collect();
    variables.sort_unstable();
    let mut problems = Vec::new();
    for (name, value) in variables {
        let displayed = format!("environment variable {name}");
        if let Err(detail) = apply_variable(tree, sources, known, name, value, &displayed) {
            problems.push(ConfigProblem::of_file(displayed, detail));
        }
    }
    problems
}

/// Overrides a key with the value of a flag.
pub(crate) fn apply_flag(
    tree: &mut Tree,
    sources: &mut Sources,
    flag: &str,
    (section, key): (&str, &str),
    value: &str,
) {
    let source = sources.add(Source::Override(flag.to_owned()));
    set(tree, section, key, Value::from(value), Location { source, line: 0 });
}

/// The keys that a variable or a flag has set, such as `node.name`.
pub(crate) fn overridden(tree: &Tree, sources: &Sources, known: &[Overridable]) -> Vec<String> {
    let is_set = |path: &&(&str, Kind)| {
        let found = tree.locations.find(&format!("/{}", path.0.replace("__", "/")));
        matches!(sources.get(found.location.source), Source::Override(_))
    };
    known.iter().filter(is_set).map(|(path, _)| path.replace("__", ".")).collect()
}

/// Builds the variables that set the given keys, such as `node.name`, to their values in `document`.
pub fn as_environment(keys: &[String], document: &Value) -> Vec<(OsString, OsString)> {
    let variable = |key: &String| {
        let value = document.pointer(&format!("/{}", key.replace('.', "/")))?;
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let name = format!("{PREFIX}{}", key.replace('.', "__").to_uppercase());
        Some((name.into(), text.into()))
    };
    keys.iter().filter_map(variable).collect()
}

fn apply_variable(
    tree: &mut Tree,
    sources: &mut Sources,
    known: &[Overridable],
    name: &str,
    value: &OsStr,
    displayed: &str,
) -> Result<(), String> {
    let path = name[PREFIX.len()..].to_ascii_lowercase();
    let Some((_, kind)) = known.iter().find(|(known, _)| *known == path) else {
        return Err(unknown(&path, known));
    };
    let text = value.to_str().ok_or("is not UTF-8 text")?;
    let value = match kind {
        Kind::Text => Value::from(text),
        Kind::Path => Value::from(absolute(text)),
        Kind::Size => text.parse::<u64>().map_or_else(|_| Value::from(text), Value::from),
        Kind::Number => {
            let number: u64 =
                text.parse().map_err(|_| format!("expected an integer, found {text:?}"))?;
            Value::from(number)
        }
    };
    let (section, key) = path.split_once("__").expect("every known path has two parts");
    let source = sources.add(Source::Override(displayed.to_owned()));
    set(tree, section, key, value, Location { source, line: 0 });
    Ok(())
}

/// Makes a path absolute. Returns it unchanged if that fails.
pub fn absolute(path: &str) -> String {
    let found =
        std::path::absolute(path).ok().and_then(|path| path.into_os_string().into_string().ok());
    found.unwrap_or_else(|| path.to_owned())
}

fn unknown(path: &str, known: &[Overridable]) -> String {
    // The prefix would make any two names look similar.
    let names: Vec<String> = known.iter().map(|(known, _)| known.to_uppercase()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let hint = match did_you_mean(&path.to_uppercase(), &names) {
        Some(hint) => hint.replacen('`', &format!("`{PREFIX}"), 1),
        None => format!("; allowed are {PREFIX}{}", names.join(&format!(", {PREFIX}"))),
    };
    format!("does not match a configuration key that a variable can set{hint}")
}

fn set(tree: &mut Tree, section: &str, key: &str, value: Value, location: Location) {
    let (Value::Object(values), Children::Map(children)) =
        (&mut tree.value, &mut tree.locations.children)
    else {
        return;
    };
    // A new section gets the document's location, so that its other keys behave as if nothing were overridden.
    let root = tree.locations.location;
    let empty = || LocationTree { location: root, children: Children::Map(LocationMap::default()) };
    let section_value = values.entry(section).or_insert(Value::Null);
    if children.get(section).is_none() {
        children.insert(section, empty());
    }
    let Some(section_locations) = children.get_mut(section) else { return };
    if section_value.is_null() {
        *section_value = Value::Object(Map::new());
        section_locations.children = empty().children;
    }
    // A section that is not a mapping is left unchanged: the decoder reports it at its line.
    if let (Value::Object(values), Children::Map(children)) =
        (section_value, &mut section_locations.children)
    {
        values.insert(key.to_owned(), value);
        children.insert(key, LocationTree::leaf(location));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::yaml;

    const KNOWN: &[Overridable] = &[
        ("cluster__shards", Kind::Number),
        ("node__name", Kind::Text),
        ("listen__http", Kind::Text),
    ];

    fn overridden(text: &str, variables: &[(&str, &str)]) -> (Tree, Vec<String>) {
        let mut sources = Sources::default();
        let source = sources.add(Source::File("f.yaml".to_owned()));
        let mut tree =
            yaml::parse(text, source, &mut 1_000).tree.expect("the test's YAML is valid");
        let environment: Vec<_> =
            variables.iter().map(|(name, value)| (name.into(), value.into())).collect();
        let problems = apply_environment(&mut tree, &mut sources, KNOWN, &environment);
        (tree, problems.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn variables_override_scalars_with_the_declared_type() {
        let (tree, problems) = overridden(
            "node: {name: a, zone: z}\nlisten:\n",
            &[
                ("BELLWETHER_NODE__NAME", "123"),
                ("BELLWETHER_CLUSTER__SHARDS", "4"),
                ("BELLWETHER_LISTEN__HTTP", "127.0.0.1:1"),
                ("BELLWETHER_SERVER", "http://x"),
                ("OTHER__NAME", "x"),
            ],
        );
        assert_eq!(problems, [""; 0]);
        assert_eq!(
            tree.value,
            json!({"node": {"name": "123", "zone": "z"}, "cluster": {"shards": 4},
                "listen": {"http": "127.0.0.1:1"}})
        );
    }

    #[test]
    fn unknown_variable_is_an_error_with_a_suggestion() {
        let (_, problems) = overridden(
            "a: 1\n",
            &[("BELLWETHER_NODE__NAEM", "x"), ("BELLWETHER_CLUSTER__SHARDS", "many")],
        );
        assert_eq!(
            problems,
            [
                "environment variable BELLWETHER_CLUSTER__SHARDS: expected an integer, found \"many\"",
                "environment variable BELLWETHER_NODE__NAEM: does not match a configuration key that a variable can \
                 set, did you mean `BELLWETHER_NODE__NAME`?",
            ]
        );
        let (_, problems) = overridden("a: 1\n", &[("BELLWETHER_ALERTS__WITHOUT_QUORUM", "false")]);
        assert!(problems[0].contains("can set; allowed are BELLWETHER_"), "{problems:?}");
    }
}
