//! Properties that must hold for any query and any response.

use std::collections::BTreeMap;

use model::{Millis, WallTime};

use crate::{Dialect, Filter, Index, Operation, Search, loki, text::Scanned};

/// Reads a query from the first line, and a response from the rest. Asserts that each selector gets the scope.
///
/// # Panics
///
/// If a property is violated.
pub fn exchange(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (query, body) = text.split_once('\n').unwrap_or((&text, ""));
    let team =
        Filter { field: "team".to_owned(), values: [body.to_owned()].into(), is_negated: false };
    let scope = vec![team];
    if let Ok(scoped) = loki::within(query, &scope) {
        let selectors = Scanned::new(query).code.matches('{').count();
        let code = Scanned::new(&scoped).code;
        assert_eq!(code.matches('{').count(), selectors, "{scoped}");
        assert_eq!(code.matches("{team=~").count(), selectors, "{scoped}");
    }
    for dialect in Dialect::ALL {
        let search = Search {
            dialect,
            index: &Index::default(),
            selection: &query.to_owned().into(),
            scope: scope.clone(),
            from: WallTime(0),
            to: WallTime(2_000),
        };
        // An error is a valid result.
        let _ = dialect.counted_lines(query, BTreeMap::new());
        let _ = search.request(Operation::Counts);
        let _ = search.counts(body.as_bytes());
        let _ = search.lines(body.as_bytes());
        let _ = search.volume(body.as_bytes(), Millis(1_000));
    }
}
