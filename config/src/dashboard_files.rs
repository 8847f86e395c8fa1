//! Reads the file of one dashboard, which is in Bellwether's format or in one of Grafana's.
//!
//! Invariant: files are converted where they are read, so the cluster stores only its own format.

use std::path::Path;

use serde_json::Value;

use crate::{
    ConfigProblem, expand_home,
    files::Reader,
    grafana,
    location::{Children, Location, LocationTree, SourceId, Tree},
    yaml::{self, Parsed, YamlError},
};

/// The maximum length of the section `dashboards`. Its decoder rejects a longer one.
const MAX_DASHBOARDS: usize = 1_000;
/// The keys of `dashboard get` that describe the stored object.
const METADATA: [&str; 3] = ["version", "managed_by", "declared_in"];

/// Like [`yaml::parse`], but converts a dashboard of Grafana, and names it after its title.
pub(crate) fn parse(text: &str, source: SourceId, budget: &mut usize) -> Parsed {
    // Not all JSON is valid YAML: it can have duplicate keys and escaped surrogate pairs.
    let json = serde_json::from_str::<Value>(text.trim_start_matches('\u{feff}')).ok();
    let export = match json.filter(grafana::is_export) {
        Some(export) => export,
        None => match yaml::parse(text, source, budget) {
            Parsed { tree: Some(tree), errors, .. }
                if errors.is_empty() && grafana::is_export(&tree.value) =>
            {
                tree.value
            }
            parsed => return parsed,
        },
    };
    let location = Location { source, line: 1 };
    match grafana::convert(export) {
        Ok(mut value) => {
            if let Some(name) = value["title"].as_str().and_then(name_of) {
                value["name"] = name.into();
            }
            let locations = LocationTree::uniform(&value, location);
            Parsed { tree: Some(Tree { value, locations }), ..Parsed::default() }
        }
        Err(detail) => {
            let errors = vec![YamlError { location, key: String::new(), detail }];
            Parsed { tree: None, errors, aborted: true }
        }
    }
}

/// Turns `Node Exporter Full` into `node-exporter-full`. Titles in other alphabets would collide, and have no name.
fn name_of(title: &str) -> Option<String> {
    let words = title.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join("-");
    (!name.is_empty() && name.is_ascii()).then(|| name.to_ascii_lowercase())
}

/// Replaces `file` in each item of `dashboards` with the keys in that file. The item's own keys take precedence.
/// Relative paths start at `directory`.
pub(crate) fn inline(tree: &mut Tree, directory: &Path, reader: &mut Reader<'_>) {
    let Some(Value::Array(items)) = tree.value.get_mut("dashboards") else { return };
    let Children::Map(sections) = &mut tree.locations.children else { return };
    let Some(section) = sections.get_mut("dashboards") else { return };
    let Children::List(places) = &mut section.children else { return };
    let previous = std::mem::replace(&mut reader.parse, parse);
    for (item, place) in items.iter_mut().zip(places).take(MAX_DASHBOARDS) {
        let Some(keys) = item.as_object_mut() else { continue };
        let Some(file) = keys.remove("file") else { continue };
        let Some(mut content) = read(&file, directory, place.location, reader) else {
            // The cause is reported, so a missing title would only distract.
            keys.entry("title").or_insert_with(|| "".into());
            continue;
        };
        let Value::Object(included) = content.value else { continue };
        for (key, value) in included {
            if keys.contains_key(&key) || METADATA.contains(&key.as_str()) {
                continue;
            }
            if let Children::Map(from) = &mut content.locations.children
                && let Children::Map(to) = &mut place.children
                && let Some(locations) = from.take(&key)
            {
                to.insert(&key, locations);
            }
            keys.insert(key, value);
        }
    }
    reader.parse = previous;
}

/// Returns the mapping in a file, or reports why there is none.
fn read(file: &Value, directory: &Path, at: Location, reader: &mut Reader<'_>) -> Option<Tree> {
    let detail = match file.as_str() {
        Some(path) => {
            let content = reader.read_file(&directory.join(expand_home(path)))?;
            if content.value.is_object() {
                return Some(content);
            }
            format!("{path} does not contain a dashboard")
        }
        None => "expected the path of a file".to_owned(),
    };
    reader.problems.push(ConfigProblem::at(reader.sources, at, "file", detail));
    None
}

#[cfg(test)]
mod tests {
    use std::{fs, path::PathBuf};

    use serde_json::json;

    use crate::applied::Draft;

    const EXPORT: &str = r#"{"title": "Shop / API \ud83d\uded2", "version": 3, "panels": [
        {"type": "text", "title": "Hello", "options": {"content": "Hi"}}]}"#;

    #[test]
    fn item_takes_the_keys_of_its_file_in_either_format() {
        let directory = tempfile::tempdir().unwrap();
        let main = [directory.path().join("main.yaml")];
        let read = |yaml: &str| {
            fs::write(&main[0], yaml).unwrap();
            Draft::read(&main, || Ok(String::new()))
        };
        fs::write(directory.path().join("shop.json"), EXPORT).unwrap();
        fs::write(directory.path().join("own.yaml"), "{title: Own, version: '7'}").unwrap();

        let draft =
            read("dashboards: [{file: shop.json, title: Shop}, {name: own, file: own.yaml}]");
        let dashboards = draft.unwrap().document()["dashboards"].clone();
        assert_eq!(dashboards[0]["name"], "shop-api");
        assert_eq!(dashboards[0]["title"], "Shop");
        assert_eq!(dashboards[0]["panels"][0]["text"], "Hi");
        assert_eq!(dashboards[1], json!({"name": "own", "title": "Own"}));

        let missing = read("dashboards: [{file: gone.json}]").unwrap_err().to_string();
        assert!(missing.contains("gone.json") && missing.contains("cannot be read"), "{missing}");
    }

    #[test]
    fn export_is_converted_for_dashboard_apply() {
        let read = |text: &str| Draft::read_dashboards(&[PathBuf::from("-")], || Ok(text.into()));
        assert_eq!(read(EXPORT).unwrap().document()["panels"][0]["kind"], "text");
        let own = json!({"title": "Own", "panels": [{"title": "A", "kind": "row"}]});
        assert_eq!(read(&own.to_string()).unwrap().document(), &own);
    }
}
