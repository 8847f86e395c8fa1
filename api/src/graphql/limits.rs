//! Size and complexity limits for GraphQL documents.

use async_graphql::{
    Positioned, Request, ServerError,
    parser::types::{ExecutableDocument, OperationType, Selection},
};

use super::introspection;

/// Deep enough for the standard introspection query.
pub(super) const MAX_DEPTH: usize = 16;
/// Maximum complexity. A field costs 1; a list costs its selection times its `first`.
pub(super) const MAX_COST: usize = 50_000;
/// Cost of a field that reads from disk: for one resource, and for all.
pub(super) const READ: usize = 100;
pub(super) const SCAN: usize = 10_000;

const MAX_DOCUMENT_BYTES: usize = 32 * 1024;
/// The parser recurses for each opening bracket.
const MAX_BRACKETS: usize = 256;
/// Maximum number of fields after expanding fragments.
const MAX_SELECTIONS: usize = 4_000;
/// An alias is repeated in the response for each item of a list.
const MAX_ALIAS_BYTES: usize = 128;
/// The library assigns no cost to `__typename`, so count it as this many fields.
const TYPENAME_WEIGHT: usize = 60;

/// Returns the cost of a list, capped so that sums of costs cannot overflow.
pub(super) fn list(first: i32, each: usize) -> usize {
    usize::try_from(first).unwrap_or(0).saturating_mul(each).saturating_add(1).min(MAX_COST + 1)
}

/// Returns the cost of a field whose result contains unpaginated lists of about `items` entries in total. Typical
/// selections cost `base`; those that multiply the result with aliases cost more.
pub(super) fn report(base: usize, items: usize, each: usize) -> usize {
    items.saturating_mul(each).clamp(base, MAX_COST + 1)
}

/// Rejects documents whose cost would be expensive to compute. Returns true if the request is a subscription.
pub(super) fn check(request: &mut Request) -> Result<bool, ServerError> {
    let reject = |reason: String| ServerError::new(format!("{reason}; split the query"), None);
    if request.query.len() > MAX_DOCUMENT_BYTES {
        return Err(reject(format!("a document may have at most {MAX_DOCUMENT_BYTES} bytes")));
    }
    if request.query.matches(['{', '[', '(']).count() > MAX_BRACKETS {
        return Err(reject(format!("a document may have at most {MAX_BRACKETS} opening brackets")));
    }
    let wanted = request.operation_name.clone();
    let document = request.parsed_query()?;
    check_size(document).map_err(reject)?;
    if !introspection::is_affordable(document) {
        return Err(reject(format!(
            "the introspection query is too complex: it costs more than {MAX_COST}"
        )));
    }
    let subscription = document.operations.iter().find(|(name, operation)| {
        operation.node.ty == OperationType::Subscription
            && wanted.as_deref().is_none_or(|wanted| name.is_some_and(|name| name == wanted))
    });
    match subscription.map(|(_, one)| &one.node.selection_set.node.items[..]) {
        None => Ok(false),
        Some([Positioned { node: Selection::Field(_), .. }]) => Ok(true),
        // The library would ignore a fragment here and silently end the subscription.
        Some(_) => Err(ServerError::new("a subscription must select exactly one field", None)),
    }
}

/// Limits the expanded size: 30 fragments that each use the next one twice expand to a billion fields.
fn check_size(document: &ExecutableDocument) -> Result<(), String> {
    let operations = document.operations.iter().map(|(_, one)| &one.node.selection_set);
    let fragments = document.fragments.values().map(|one| &one.node.selection_set);
    let (mut open, mut count) = (operations.chain(fragments).collect::<Vec<_>>(), 0);
    while let Some(set) = open.pop() {
        let weight = |item: &Positioned<Selection>| match &item.node {
            Selection::Field(field) if field.node.name.node == "__typename" => {
                if field.node.alias.is_some() { MAX_SELECTIONS / 4 } else { TYPENAME_WEIGHT }
            }
            _ => 1,
        };
        count += set.node.items.iter().map(weight).sum::<usize>();
        if count > MAX_SELECTIONS {
            return Err(format!(
                "a document may have at most {MAX_SELECTIONS} fields after expanding its fragments"
            ));
        }
        let has_long_alias = |item: &Positioned<Selection>| matches!(&item.node, Selection::Field(field) if field.node.response_key().node.len() > MAX_ALIAS_BYTES);
        if set.node.items.iter().any(has_long_alias) {
            return Err(format!("an alias may have at most {MAX_ALIAS_BYTES} bytes"));
        }
        open.extend(set.node.items.iter().filter_map(|item| match &item.node {
            Selection::Field(field) => Some(&field.node.selection_set),
            Selection::InlineFragment(inline) => Some(&inline.node.selection_set),
            Selection::FragmentSpread(spread) => {
                Some(&document.fragments.get(&spread.node.fragment_name.node)?.node.selection_set)
            }
        }));
    }
    Ok(())
}
