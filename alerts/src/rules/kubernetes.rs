//! Rule files in the form of the Prometheus Operator's `PrometheusRule` objects, whose `spec` is a rule file.
//!
//! Invariant: a file whose rules would all be skipped is rejected.

use model::decode::{Fields, word};

use super::{Group, MAX_ENTRIES};

const KIND: &str = "PrometheusRule";

/// Reads the keys of a plain rule file.
type Read<'a> = &'a mut dyn FnMut(&mut Fields<'_>) -> Vec<Group>;

/// Reads a plain rule file, an object, or a list of objects. A list may also contain other kinds, as Helm renders them.
pub(super) fn decode(root: &mut Fields<'_>, read: Read<'_>) -> Vec<Group> {
    let mut skipped = None;
    let found = object(root, read, &mut skipped);
    if let (None, Some(kind)) = (&found, skipped) {
        root.problem("kind", format!("expected a rule file or a {KIND}, found a {kind:.60}; put its `groups` into a file of their own"));
    }
    found.unwrap_or_default()
}

/// Returns `None` if the object has no rule file in it; `skipped` gets the first other kind.
fn object(
    fields: &mut Fields<'_>,
    read: Read<'_>,
    skipped: &mut Option<String>,
) -> Option<Vec<Group>> {
    // Items of a typed list may leave their kind out.
    let kind =
        fields.optional("kind", word).or_else(|| fields.raw("spec").map(|_| KIND.to_owned()));
    let Some(kind) = kind else { return Some(read(fields)) };
    for key in ["apiVersion", "metadata", "status"] {
        fields.raw(key);
    }
    match kind.as_str() {
        KIND => {
            fields.required("spec", |_| Ok(()));
            Some(fields.within("spec", read).unwrap_or_default())
        }
        "List" | "PrometheusRuleList" => {
            let items = fields.each("items", MAX_ENTRIES, |item| object(item, read, skipped));
            (!items.is_empty()).then(|| items.into_iter().flatten().collect())
        }
        _ => {
            // A misspelled kind must not silently drop its alerts.
            if fields.raw("spec").is_some_and(|spec| spec.get("groups").is_some()) {
                fields.problem("kind", format!("a {kind:.60} is not read; write `kind: {KIND}`"));
            } else {
                skipped.get_or_insert(kind);
            }
            fields.ignore_rest();
            None
        }
    }
}
