//! The starting point of a watch.

use std::collections::VecDeque;

use model::cursor::Cursor;
use raft::{Consistency, Filter, ListQuery, Page, ReadError, Row, Shards};

use crate::headers::Stamp;

/// The way in which a watch starts.
pub(super) enum Start {
    /// Resume after the client's cursor.
    Resume(Cursor),
    /// Send all rows, then the changes after the snapshot's cursor.
    Snapshot(Box<Snapshot>),
}

/// The initial rows of a watch, and the cursor for the changes that follow.
pub(super) struct Snapshot {
    /// Taken before the rows.
    pub(super) cursor: Cursor,
    /// Query for the next page. If `after` is `None`, there is none.
    pub(super) list_query: ListQuery,
    /// Rows that have not been sent yet.
    pub(super) rows: VecDeque<Row>,
}

impl Start {
    /// Determines the start of a watch and this node's staleness, while an error can still set the status code.
    pub(super) async fn find(
        shards: &Shards,
        cursor: Option<Cursor>,
        filter: &Filter,
        limit: usize,
    ) -> Result<(Self, Stamp), ReadError> {
        let consistency = Consistency::Stale;
        if let Some(cursor) = cursor {
            shards.check_cursor(&cursor).await?;
            // A one-row list is enough to get the staleness of all shards.
            let list_query =
                ListQuery { limit: 1, consistency, partial: true, ..ListQuery::default() };
            let stamp = Stamp::of(&shards.list(&list_query).await?);
            return Ok((Self::Resume(cursor), stamp));
        }
        // Take the cursor before the rows, so that concurrent changes are repeated rather than missed.
        let cursor = shards.cursor();
        let list_query =
            ListQuery { filter: filter.clone(), after: None, limit, consistency, partial: false };
        let first = shards.list(&list_query).await?;
        let stamp = Stamp::of(&first);
        let mut snapshot = Snapshot { cursor, list_query, rows: VecDeque::new() };
        snapshot.load_page(first.value);
        Ok((Self::Snapshot(Box::new(snapshot)), stamp))
    }
}

impl Snapshot {
    /// Continues with the next page.
    pub(super) fn load_page(&mut self, page: Page) {
        self.rows = page.rows.into();
        self.list_query.after = page.next;
    }
}
