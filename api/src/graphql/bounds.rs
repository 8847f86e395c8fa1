//! How much a document may ask.

use async_graphql::{
    Positioned, Request, ServerError,
    parser::types::{ExecutableDocument, OperationType, Selection},
};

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
/// The library counts no cost for `__typename`: here it counts for so many fields.
const TYPENAME: usize = 60;

/// The cost of a list. No sum of such costs overflows.
pub(super) fn list(first: i32, each: usize) -> usize {
    usize::try_from(first).unwrap_or(0).saturating_mul(each).saturating_add(1).min(COST + 1)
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
    if !is_small(document) {
        let why =
            format!("with its fragments written out, a document has at most {SELECTIONS} fields");
        return Err(refused(why));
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
fn is_small(document: &ExecutableDocument) -> bool {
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
            return false;
        }
        open.extend(set.node.items.iter().filter_map(|item| match &item.node {
            Selection::Field(field) => Some(&field.node.selection_set),
            Selection::InlineFragment(inline) => Some(&inline.node.selection_set),
            Selection::FragmentSpread(spread) => {
                Some(&document.fragments.get(&spread.node.fragment_name.node)?.node.selection_set)
            }
        }));
    }
    true
}
