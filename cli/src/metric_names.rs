//! Suggestions for misspelt metric names in queries and rules.

use std::{collections::BTreeSet, thread};

use model::decode::did_you_mean;
use serde_json::Value;
use series::{NAME, Operator};

use crate::{
    client::{Client, Query},
    output::note,
    rows::{items, text},
    text::printable,
};

/// The maximum number of metric names to search for a suggestion.
const MAX_NAMES: usize = 20_000;
/// The maximum number of unknown names to find suggestions for. Each is compared with all known ones.
const MAX_UNKNOWN: usize = 5;

/// Returns ", did you mean …?" if `expr` is a bare metric name that does not exist and a similar one does.
pub(crate) async fn suggest(expr: &str, client: &Client) -> Option<String> {
    if !expr.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | ':')) {
        return None;
    }
    let known = fetch(client).await?;
    if known.contains(expr) { None } else { similar(expr, &known) }
}

/// Warns of metrics in saved rule groups that do not exist, but resemble one that does. Errors are ignored, because
/// the groups are saved.
pub(crate) async fn warn_of_misspellings(groups: &[&Value], client: &Client) {
    let used = used_by(groups);
    if used.is_empty() {
        return;
    }
    // A truncated list cannot show that a metric is missing.
    let Some(known) = fetch(client).await.filter(|known| known.len() < MAX_NAMES) else { return };
    for name in used.difference(&known).take(MAX_UNKNOWN) {
        if let Some(hint) = similar(name, &known) {
            note(&printable(&format!("warning: there is no metric `{name}`{hint}")));
        }
    }
}

async fn fetch(client: &Client) -> Option<BTreeSet<String>> {
    let query: Query = vec![("limit", MAX_NAMES.to_string())];
    let path = ["api", "v1", "label", NAME, "values"];
    let response = client.get(&path, &[], &query).await.ok()?.body;
    let names = items(&response["data"]).iter().filter_map(Value::as_str);
    Some(names.take(MAX_NAMES).map(str::to_owned).collect())
}

fn similar(name: &str, known: &BTreeSet<String>) -> Option<String> {
    // `explain` and thresholds name a check's metrics without the prefix that they are stored with.
    let prefixed = format!("bellwether_resource_{name}");
    if known.contains(&prefixed) {
        return Some(format!(", did you mean `{prefixed}`?"));
    }
    let known: Vec<&str> = known.iter().map(String::as_str).collect();
    did_you_mean(name, &known)
}

/// Returns the metrics that the rules of these groups read, and do not record themselves.
fn used_by(groups: &[&Value]) -> BTreeSet<String> {
    let rules: Vec<&Value> = groups.iter().flat_map(|group| items(&group["rules"])).collect();
    let expressions: Vec<String> = rules.iter().map(|rule| text(rule, "expr").to_owned()).collect();
    let parser = thread::Builder::new().stack_size(promql::STACK_SIZE);
    let parser = parser.spawn(move || selected_names(&expressions));
    let mut names = parser.ok().and_then(|parser| parser.join().ok()).unwrap_or_default();
    for rule in rules {
        names.remove(text(rule, "record"));
    }
    names
}

fn selected_names(expressions: &[String]) -> BTreeSet<String> {
    let queries = expressions.iter().filter_map(|expr| promql::Query::parse(expr).ok());
    let matchers = queries.flat_map(|query| query.selectors()).flatten();
    let names = matchers.filter(|one| one.name == NAME && one.operator == Operator::Equal);
    names.map(|one| one.value).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_group_uses_the_metrics_that_it_selects_by_name_and_does_not_record() {
        let group = json!({"rules": [
            {"record": "job:errors", "expr": "sum(rate(erors_total[5m]))"},
            {"alert": "Errors", "expr": "job:errors > 1 and {__name__=~\"up.*\"}"},
        ]});
        assert_eq!(Vec::from_iter(used_by(&[&group])), ["erors_total"]);
    }
}
