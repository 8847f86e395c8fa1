//! How much a document may ask.

use async_graphql::{
    Positioned, Request, ServerError,
    parser::types::{ExecutableDocument, OperationType, Selection},
};

use super::introspection;

/// As deep as the usual question for the schema goes.
pub(super) const DEPTH: usize = 16;
/// A field costs 1, and a list what is asked of it times its `first`.
pub(super) const COST: usize = 50_000;
/// What a field costs that reads from disk for one resource, and for all of them.
pub(super) const READ: usize = 100;
pub(super) const SCAN: usize = 10_000;

const BYTES: usize = 32 * 1024;
/// The parser calls itself for each that is open.
const BRACKETS: usize = 256;
/// With every fragment written out.
const SELECTIONS: usize = 4_000;
/// An alias is repeated in the response for each item of a list.
const ALIAS_BYTES: usize = 128;
/// The library counts no cost for `__typename`: here it counts for so many fields.
const TYPENAME: usize = 60;

/// The cost of a list. No sum of such costs overflows.
pub(super) fn list(first: i32, each: usize) -> usize {
    usize::try_from(first).unwrap_or(0).saturating_mul(each).saturating_add(1).min(COST + 1)
}

/// The cost of a field whose result has lists without a `first`, of about `items` in all. Usual selections cost
/// `base`; those that multiply the result with aliases cost more.
pub(super) fn report(base: usize, items: usize, each: usize) -> usize {
    items.saturating_mul(each).clamp(base, COST + 1)
}

/// Refuses what would take long to find out the cost of. Says whether the request is a subscription.
pub(super) fn check(request: &mut Request) -> Result<bool, ServerError> {
    let refused = |why: String| ServerError::new(format!("{why}; ask for less at once"), None);
    if request.query.len() > BYTES {
        return Err(refused(format!("a document has at most {BYTES} bytes")));
    }
    if request.query.matches(['{', '[', '(']).count() > BRACKETS {
        return Err(refused(format!("a document opens at most {BRACKETS} brackets")));
    }
    let wanted = request.operation_name.clone();
    let document = request.parsed_query()?;
    check_size(document).map_err(refused)?;
    if !introspection::is_affordable(document) {
        return Err(refused(format!(
            "the introspection query is too complex: it costs more than {COST}"
        )));
    }
    let subscription = document.operations.iter().find(|(name, operation)| {
        operation.node.ty == OperationType::Subscription
            && wanted.as_deref().is_none_or(|wanted| name.is_some_and(|name| name == wanted))
    });
    match subscription.map(|(_, one)| &one.node.selection_set.node.items[..]) {
        None => Ok(false),
        Some([Positioned { node: Selection::Field(_), .. }]) => Ok(true),
        // The library would pass a fragment over, and end as if there were nothing to tell.
        Some(_) => Err(ServerError::new("a subscription begins with exactly one field", None)),
    }
}

/// Thirty fragments that each name the next twice are a thousand million fields.
fn check_size(document: &ExecutableDocument) -> Result<(), String> {
    let operations = document.operations.iter().map(|(_, one)| &one.node.selection_set);
    let fragments = document.fragments.values().map(|one| &one.node.selection_set);
    let (mut open, mut count) = (operations.chain(fragments).collect::<Vec<_>>(), 0);
    while let Some(set) = open.pop() {
        let weight = |item: &Positioned<Selection>| match &item.node {
            Selection::Field(field) if field.node.name.node == "__typename" => {
                if field.node.alias.is_some() { SELECTIONS / 4 } else { TYPENAME }
            }
            _ => 1,
        };
        count += set.node.items.iter().map(weight).sum::<usize>();
        if count > SELECTIONS {
            return Err(format!(
                "with its fragments written out, a document has at most {SELECTIONS} fields"
            ));
        }
        let has_long_alias = |item: &Positioned<Selection>| matches!(&item.node, Selection::Field(field) if field.node.response_key().node.len() > ALIAS_BYTES);
        if set.node.items.iter().any(has_long_alias) {
            return Err(format!("an alias has at most {ALIAS_BYTES} bytes"));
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
