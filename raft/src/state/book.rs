//! Records of alerting and of uptime.

use std::{collections::BTreeMap, sync::Arc};

use model::{Revision, WallTime, uptime::Mark};
use serde::{Deserialize, Serialize};

use crate::store::record::Record;

/// The first rules that know these.
pub(crate) const SIXTH: u32 = 6;

/// The open pages of the book.
#[derive(Debug, Clone, Default)]
pub(crate) struct Book {
    pub(crate) pages: BTreeMap<String, Arc<[u8]>>,
    /// The last entry that changed them since they were loaded.
    pub(crate) changed: Revision,
}

/// The value of a page.
#[derive(Serialize, Deserialize)]
pub(crate) struct BookPage(pub(crate) Arc<[u8]>);

impl Record for BookPage {
    const VERSION: u8 = 1;
}

impl Record for Mark {
    const VERSION: u8 = 1;
}

/// From when to when a shard had no leader.
#[derive(Serialize, Deserialize)]
pub(crate) struct Unled(pub(crate) WallTime, pub(crate) WallTime);

impl Record for Unled {
    const VERSION: u8 = 1;
}
