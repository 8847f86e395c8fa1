//! Properties that must hold for any configuration text.
//!
//! `make fuzz` runs them with coverage guidance; unit tests run them on the corpus and its mutations.

use std::fmt::Debug;

use model::{Kinds, WallTime, decode::Fields, event::Description};
use serde_json::Value;
use url::Url;

use crate::{
    Context, Document, InvalidConfig,
    links::{QueryTemplate, Template, Values},
    yaml::{to_yaml, yaml_value},
};

const FILE: &str = "fuzz.yaml";
/// A low value budget, so that alias bombs fail early.
const VALUE_BUDGET: usize = 20_000;
/// The maximum length of a readable error message, in bytes.
const MAX_LINE: usize = 2_000;

/// Asserts that a text either loads or is rejected. A loaded document must survive a round trip through JSON and YAML.
/// An error must name the file and an existing line.
///
/// # Panics
///
/// If a property is violated.
pub fn document<T: Debug>(
    bytes: &[u8],
    kinds: Kinds,
    decode: impl Fn(&mut Fields<'_>, &Context<'_>) -> T,
) {
    let load = |text: &str| {
        let mut document =
            Document::build(VALUE_BUDGET, |reader| reader.document(FILE.to_owned(), text))?;
        document.add_default_sink();
        // Warnings are left out of the comparison, because their lines depend on the layout.
        let loaded = document.decode(kinds, &decode)?;
        Ok::<_, InvalidConfig>((format!("{:?}", loaded.value), loaded.document))
    };
    let text = String::from_utf8_lossy(bytes);
    match load(&text) {
        Ok(first) => {
            for written in [first.1.to_string(), to_yaml(&first.1)] {
                let again = load(&written)
                    .unwrap_or_else(|invalid_config| panic!("{invalid_config}of:\n{written}"));
                assert_eq!(again, first, "the round trip differs:\n{written}");
            }
        }
        Err(invalid_config) => assert_located(&invalid_config, &text),
    }
    assert_round_trip(&text);
}

/// Asserts that any valid YAML, configuration or not, survives a round trip.
fn assert_round_trip(text: &str) {
    let Some(value) = yaml_value(text) else { return };
    for written in [value.to_string(), to_yaml(&value)] {
        assert_eq!(yaml_value(&written), Some(value.clone()), "{written}");
    }
}

fn assert_located(invalid_config: &InvalidConfig, text: &str) {
    let lines = 1 + text.matches(['\n', '\r']).count();
    assert!(!invalid_config.problems.is_empty(), "rejected without a reason");
    for problem in &invalid_config.problems {
        assert_eq!(problem.source, FILE, "{problem}");
        let line = problem.line.and_then(|line| usize::try_from(line).ok());
        assert!(line.is_some_and(|line| (1..=lines + 1).contains(&line)), "{problem}");
        assert!(!problem.detail.is_empty(), "{problem}");
        let displayed = problem.to_string();
        assert!(displayed.len() <= MAX_LINE, "{} bytes: {displayed}", displayed.len());
        assert!(!displayed.chars().any(char::is_control), "{displayed:?}");
    }
    let _: Value = serde_json::to_value(&invalid_config.problems).expect("problems are plain data");
}

/// Asserts that a pasted target yields a name and exactly one check, or a printable error.
///
/// # Panics
///
/// If a property is violated.
pub fn pasted_target(bytes: &[u8], kinds: Kinds) {
    match crate::guess::guess(kinds, &String::from_utf8_lossy(bytes)) {
        Ok(found) => {
            assert!(found.declaration["check"].as_object().is_some_and(|check| check.len() == 1));
            assert!(found.declaration["name"] != "" && found.host.is_ascii(), "{found:?}");
        }
        Err(error) => assert!(!error.is_empty() && !error.contains(char::is_control), "{error:?}"),
    }
}

/// Asserts that no value changes the structure of a link. The first line is the template, and the rest is the value.
///
/// # Panics
///
/// If a property is violated.
pub fn link_template(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (template, value) = text.split_once('\n').unwrap_or((&text, "a"));
    // A log query has the same placeholders. An error is a valid result.
    let _ = template.parse::<QueryTemplate>();
    let Ok(template) = template.parse::<Template>() else { return };
    let structure = |value: &str| {
        let (name, some) = (value.to_owned(), Some(value.to_owned()));
        let labels = [("app", value.into())].into_iter().collect();
        let description = &Description { name, namespace: some.clone(), cluster_id: some, labels };
        let (from, to) = (WallTime(0), WallTime::MAX);
        let url = template.render(&Values { id: value, description, from, to })?;
        assert!(url.bytes().all(|byte| byte.is_ascii_graphic()), "{url:?}");
        assert!(Url::parse(&url).is_ok_and(|url| url.scheme().starts_with("http")), "{url}");
        Some(url.matches(['/', '?', '#', '&', '=', ':', '@', '\'', '!']).collect::<String>())
    };
    if let (Some(found), Some(expected)) = (structure(value.trim_end()), structure("a")) {
        assert_eq!(found, expected);
    }
}
