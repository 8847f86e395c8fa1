//! Describes the content of an edit for its approver.
//!
//! Invariant: the lines are stored unencrypted, so they have no credential, and no free text of a sensitive kind.

use model::{
    Kinds,
    redact::{self, Hiding, REDACTED},
};
use serde_json::{Value, json};

use super::{ADDED_KEYS, ObjectEdit};
use crate::{
    hidden::hide_with,
    kind::{self, Kind},
};

impl ObjectEdit {
    /// Returns a line for each value that it saves, such as `shop: rules[0].for = "5m"`. The edit must have passed a dry
    /// run, because credentials are recognised by their keys.
    #[must_use]
    pub fn describe_content(&self, kind: &'static Kind) -> Vec<String> {
        let Some(body) = self.body.as_ref().filter(|_| kind != kind::SECRETS) else {
            return Vec::new();
        };
        let mut document = json!({});
        kind.items_mut(&mut document).push(body.clone());
        let hiding = if kind.is_sensitive { Hiding::Text } else { Hiding::Keys };
        let hidden = hide_with(&document, Kinds::default(), hiding);
        let keys = kind.items(&hidden).first().and_then(Value::as_object);
        let mut lines = Vec::new();
        for (key, value) in keys.into_iter().flatten() {
            if key != kind.name_key && !ADDED_KEYS.contains(&key.as_str()) {
                flatten(&format!("{}: {key}", self.name), value, &body[key], &mut lines);
            }
        }
        lines
    }
}

/// Adds a line for each leaf of `value`, which is `written` without its credentials.
fn flatten(path: &str, value: &Value, written: &Value, lines: &mut Vec<String>) {
    match value {
        Value::Object(keys) if !keys.is_empty() => {
            for (key, value) in keys {
                flatten(&format!("{path}.{}", key.escape_debug()), value, &written[key], lines);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                flatten(&format!("{path}[{index}]"), item, &written[index], lines);
            }
        }
        _ => {
            // A webhook's whole URL is a credential, but the approver must know which server gets the alerts.
            let url = written.as_str().filter(|_| value == REDACTED && path.ends_with("url"));
            let shown = url.map_or_else(|| value.clone(), |url| redact::origin(url).into());
            lines.push(format!("{path} = {shown}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::objects::Precondition;

    fn describe(kind: &'static Kind, body: Value) -> String {
        let name = "shop".to_owned();
        let edit = ObjectEdit { name, body: Some(body), precondition: Precondition::None };
        edit.describe_content(kind).join("\n")
    }

    #[test]
    fn the_approver_sees_expressions_and_servers_but_no_credentials() {
        let group = json!({"rules": [{"alert": "Down", "expr": "up == 0"}]});
        assert!(describe(kind::RULE_GROUPS, group).contains(r#"shop: rules[0].expr = "up == 0""#));

        let access = json!({"authorization": {"credentials": "s3cret"}});
        let hook = json!({"url": "https://hooks.example/s3cret", "http_config": access});
        let text = describe(kind::RECEIVERS, json!({"webhook_configs": [hook]}));
        assert!(text.contains("hooks.example") && !text.contains("s3cret"), "{text}");

        assert_eq!(describe(kind::SECRETS, json!({"value": "s3cret"})), "");
    }
}
