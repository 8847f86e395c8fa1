//! The rules, from `rules.yaml`. The code that evaluates a rule is beside its input.

use std::sync::LazyLock;

use api_types::findings::Severity;
use serde::Deserialize;

static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| {
    let document = config::prometheus::parse_yaml(include_bytes!("../rules.yaml"));
    serde_json::from_value(document.expect("a test parses it")).expect("a test decodes it")
});

/// The description of a rule.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// Its id.
    pub id: String,
    /// The violation, in one line.
    pub title: String,
    /// Its severity.
    pub severity: Severity,
    /// The kinds of check or source that always cover it.
    #[serde(default)]
    pub checks: Vec<String>,
    /// The remedy.
    pub fix: String,
}

/// Returns all rules.
#[must_use]
pub fn rules() -> &'static [Rule] {
    &RULES
}

/// Returns the rule with this id.
#[must_use]
pub fn rule(id: &str) -> Option<&'static Rule> {
    rules().iter().find(|rule| rule.id == id)
}

/// Returns the rule that a user has named.
///
/// # Errors
/// There is none; the message suggests one.
pub fn find_rule(id: &str) -> Result<&'static Rule, String> {
    rule(id).ok_or_else(|| {
        let known: Vec<&str> = rules().iter().map(|rule| rule.id.as_str()).collect();
        format!("there is no rule `{id:.100}`{}", model::decode::nearest(id, &known))
    })
}
