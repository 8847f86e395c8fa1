//! Converts the patterns that the `http` prober applies to the body and the headers.

use serde_json::{Value, json};

use crate::{
    assertion::{self, is_pattern},
    draft::Draft,
    input::{Settings, text},
};

/// Rows of a setting and its operator. Early versions have no `body` in the names.
const BODY: [(&str, &str); 4] = [
    ("http.fail_if_body_not_matches_regexp", "matches"),
    ("http.fail_if_not_matches_regexp", "matches"),
    ("http.fail_if_body_matches_regexp", "not_matches"),
    ("http.fail_if_matches_regexp", "not_matches"),
];
const HEADERS: [(&str, &str); 2] = [
    ("http.fail_if_header_not_matches", "matches"),
    ("http.fail_if_header_matches", "not_matches"),
];

pub(super) fn convert(draft: &mut Draft, settings: &mut Settings) {
    for (key, operator) in BODY {
        for pattern in settings.texts(key) {
            let assertion = json!({"body": {operator: pattern}});
            if !is_pattern(&pattern) || assertion::add(draft, assertion).is_none() {
                draft.lost.push(format!("the pattern `{pattern}` of `{key}`"));
            }
        }
    }
    for (key, operator) in HEADERS {
        for (index, mut item) in settings.list(key).into_iter().enumerate() {
            match header(&mut item, operator).and_then(|one| assertion::add(draft, one)) {
                Some(()) => {
                    draft.lost.extend(item.rest(1).iter().map(|rest| format!("`{key}.{rest}`")));
                }
                None => draft.lost.push(format!("item {} of `{key}`", index + 1)),
            }
        }
    }
}

fn header(item: &mut Settings, operator: &str) -> Option<Value> {
    let name = item.text("header")?;
    let pattern = item.take("regexp", |value| text(value).filter(|pattern| is_pattern(pattern)))?;
    let mut assertion = json!({"header": name, operator: pattern});
    if item.flag("allow_missing") == Some(true) {
        assertion["optional"] = true.into();
    }
    Some(assertion)
}
