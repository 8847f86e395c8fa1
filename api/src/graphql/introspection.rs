//! The cost of introspection. The library counts each field of `__schema` and `__type` once, although their lists
//! multiply. The schema is fixed, so the size of the response can be counted before the query runs.
//!
//! Invariant: counting stops at the cost limit, so it is bounded too.

use std::{collections::BTreeMap, pin::pin, sync::LazyLock};

use async_graphql::parser::types::{ExecutableDocument, Field, Selection, SelectionSet};
use futures_util::FutureExt;
use serde_json::Value;

use super::{
    SCHEMA,
    limits::{MAX_COST, READ},
};

/// Cost of one field or list item in the response. It is above 1 because many are long descriptions.
const VALUE_COST: usize = 3;

/// Fetches every list and type reference of the schema. Only types have a `name` here, which is used to follow
/// references.
const SHAPE_QUERY: &str = "{ __schema {
    queryType { name } mutationType { name } subscriptionType { name }
    directives { locations args(includeDeprecated: true) { ...Typed } }
    types {
        name interfaces { name } possibleTypes { name }
        fields(includeDeprecated: true) { args(includeDeprecated: true) { ...Typed } type { ...Ref } }
        inputFields(includeDeprecated: true) { ...Typed }
        enumValues(includeDeprecated: true) { isDeprecated }
    }
} }
fragment Typed on __InputValue { type { ...Ref } }
fragment Ref on __Type { name ofType { name ofType { name ofType { name ofType { name ofType { name } } } } } }";

struct Shape {
    schema: Value,
    types: BTreeMap<String, Value>,
}

static SHAPE: LazyLock<Shape> = LazyLock::new(|| {
    // Introspection does no I/O: it is pending only when it yields.
    let mut running = pin!(SCHEMA.execute(SHAPE_QUERY));
    let response = loop {
        if let Some(response) = running.as_mut().now_or_never() {
            break response;
        }
    };
    let schema = response.data.into_json().unwrap_or_default()["__schema"].take();
    let types = schema["types"].as_array().expect("a test runs the query").iter();
    let types = types.filter_map(|one| Some((one["name"].as_str()?.to_owned(), one.clone())));
    Shape { types: types.collect(), schema }
});

/// Returns true if a document's introspection fields are within the cost limit. Its fragments must have no cycle.
pub(super) fn is_affordable(document: &ExecutableDocument) -> bool {
    let mut budget = Budget { document, left: MAX_COST };
    let mut operations = document.operations.iter();
    operations
        .all(|(_, operation)| budget.select(&operation.node.selection_set.node, None).is_some())
}

/// The remaining cost budget. Its methods return `None` once it is exhausted.
struct Budget<'a> {
    document: &'a ExecutableDocument,
    left: usize,
}

impl Budget<'_> {
    fn spend(&mut self, cost: usize) -> Option<()> {
        self.left = self.left.checked_sub(cost)?;
        Some(())
    }

    /// Charges the selections on an object of the shape, or on the query root if there is none.
    fn select(&mut self, set: &SelectionSet, object: Option<&Value>) -> Option<()> {
        set.items.iter().try_for_each(|item| match (&item.node, object) {
            (Selection::Field(field), None) => self.root(&field.node),
            (Selection::Field(field), Some(object)) => {
                let name = field.node.name.node.as_str();
                let declared = || SHAPE.types.get(object["name"].as_str()?)?.get(name);
                self.value(&field.node, object.get(name).or_else(declared).unwrap_or(&Value::Null))
            }
            (Selection::InlineFragment(inline), _) => {
                self.spend(1)?;
                self.select(&inline.node.selection_set.node, object)
            }
            (Selection::FragmentSpread(spread), _) => {
                self.spend(1)?;
                // Validation reports a fragment that does not exist.
                let fragment = self.document.fragments.get(&spread.node.fragment_name.node);
                fragment.map_or(Some(()), |one| self.select(&one.node.selection_set.node, object))
            }
        })
    }

    fn root(&mut self, field: &Field) -> Option<()> {
        let value = match (
            field.name.node.as_str(),
            field.get_argument("name").map(|name| name.node.clone().into_const()),
        ) {
            ("__schema", _) => &SHAPE.schema,
            ("__type", Some(Some(async_graphql::Value::String(name)))) => {
                SHAPE.types.get(&name).unwrap_or(&Value::Null)
            }
            // A variable can name any type.
            ("__type", _) => &SHAPE.schema["types"],
            _ => return Some(()),
        };
        // The library traverses the whole schema for each root introspection field.
        self.spend(READ)?;
        self.value(field, value)
    }

    fn value(&mut self, field: &Field, value: &Value) -> Option<()> {
        self.spend(VALUE_COST)?;
        match value {
            Value::Array(items) => items.iter().try_for_each(|item| self.value(field, item)),
            Value::Object(_) => self.select(&field.selection_set.node, Some(value)),
            _ => Some(()),
        }
    }
}
