//! Compares a recorded result with the current one.
//!
//! Invariant: the only change that is not reported is a field added to a JSON object other than a label set.

use serde_json::Value;

/// Fields that hold label sets. An added label changes the identity of a series or alert, and what selects it.
const LABEL_SETS: [&str; 4] = ["labels", "metric", "commonLabels", "groupLabels"];

/// Returns each difference as `PATH | OLD -> NEW`.
pub(crate) fn differences(old: &Value, new: &Value) -> Vec<String> {
    compare("", Some(old), Some(new))
}

fn compare(path: &str, old: Option<&Value>, new: Option<&Value>) -> Vec<String> {
    match (old, new) {
        (Some(Value::Object(old)), Some(Value::Object(new))) => {
            let field = path.rsplit('.').next().unwrap_or(path);
            let is_label_set = LABEL_SETS.contains(&field);
            let added_labels = new.keys().filter(|key| is_label_set && !old.contains_key(*key));
            old.keys()
                .chain(added_labels)
                .flat_map(|key| compare(&format!("{path}.{key}"), old.get(key), new.get(key)))
                .collect()
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) => compare_lists(path, old, new),
        _ if old == new => Vec::new(),
        _ => vec![format!("{} | {} -> {}", path.trim_start_matches('.'), show(old), show(new))],
    }
}

/// Skips the surplus items of the longer list, so that one insertion is one difference.
fn compare_lists(path: &str, old: &[Value], new: &[Value]) -> Vec<String> {
    let distance = |old, new| compare("", Some(old), Some(new)).len();
    let mut old = old.iter();
    let mut new = new.iter();
    let mut found = Vec::new();
    for index in 0..old.len().max(new.len()) {
        let path = format!("{path}.{index}");
        let (is_added, is_removed) = match (old.as_slice(), new.as_slice()) {
            ([was, ..], [now, later @ ..]) if new.len() > old.len() => {
                let mut candidates = later.iter().take(new.len() - old.len());
                (candidates.any(|other| distance(was, other) < distance(was, now)), false)
            }
            ([was, later @ ..], [now, ..]) if old.len() > new.len() => {
                let mut candidates = later.iter().take(old.len() - new.len());
                (false, candidates.any(|other| distance(other, now) < distance(was, now)))
            }
            _ => (false, false),
        };
        let was = if is_added { None } else { old.next() };
        let now = if is_removed { None } else { new.next() };
        found.extend(compare(&path, was, now));
    }
    found
}

fn show(value: Option<&Value>) -> String {
    value.map_or_else(|| "absent".to_owned(), Value::to_string)
}

mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn added_fields_pass_at_any_depth() {
        let old = json!({"items": [{"id": 1}]});
        let new = json!({"items": [{"id": 1, "name": "shop"}], "total": 1});
        assert!(differences(&old, &new).is_empty());
    }

    #[test]
    fn every_changed_value_changed_type_and_removed_field_is_reported() {
        let old = json!({"a": 1, "b": {"c": 1}, "d": null, "e": null, "f": 2});
        let new = json!({"a": 2, "b": {"c": "1"}, "e": 0, "f": 2.0});
        assert_eq!(
            differences(&old, &new),
            [
                "a | 1 -> 2",
                "b.c | 1 -> \"1\"",
                "d | null -> absent",
                "e | null -> 0",
                "f | 2 -> 2.0"
            ]
        );
    }

    #[test]
    fn an_added_csv_column_is_reported() {
        let found = differences(&json!(["id,up"]), &json!(["id,up,name"]));
        assert_eq!(found, [r#"0 | "id,up" -> "id,up,name""#]);
    }

    #[test]
    fn an_added_label_is_reported() {
        let found = differences(&json!({"labels": {}}), &json!({"labels": {"team": "shop"}}));
        assert_eq!(found, [r#"labels.team | absent -> "shop""#]);
    }

    #[test]
    fn an_added_or_removed_item_is_one_difference() {
        let short = json!([1, 3]);
        let long = json!([1, 2, 3, 4]);
        assert_eq!(differences(&short, &long), ["1 | absent -> 2", "3 | absent -> 4"]);
        assert_eq!(differences(&long, &short), ["1 | 2 -> absent", "3 | 4 -> absent"]);
    }

    #[test]
    fn a_changed_order_is_reported() {
        assert_eq!(differences(&json!([1, 2]), &json!([2, 1])), ["0 | 1 -> 2", "1 | 2 -> 1"]);
    }
}
