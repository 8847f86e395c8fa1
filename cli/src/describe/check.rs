//! A resource's check in one line.

use serde_json::Value;

use crate::rows::format_scalar;

/// Returns the kind of a check, followed by its settings.
pub(super) fn summary(check: &Value) -> String {
    let Value::Object(kinds) = check else { return format_scalar(check) };
    let kinds: Vec<String> = kinds.iter().map(|(kind, value)| setting(kind, value)).collect();
    kinds.join(", ")
}

fn setting(key: &str, value: &Value) -> String {
    let key = format_scalar(&Value::from(key));
    match value {
        Value::Object(all) if all.is_empty() => key,
        Value::Object(_) => format!("{key} ({})", summary(value)),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(summary).collect();
            format!("{key}: [{}]", items.join("; "))
        }
        _ => format!("{key}: {}", format_scalar(value)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_check_is_shown_without_json() {
        let check = json!({"http": {"status": [200, 204], "url": "https://shop.example"}});
        assert_eq!(summary(&check), "http (status: [200; 204], url: https://shop.example)");
        assert_eq!(summary(&json!({"host": {}})), "host");
    }
}
