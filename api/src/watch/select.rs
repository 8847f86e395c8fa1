//! Decides which changes a watch receives, and as which kind of message.

use raft::{Change, ChangeKind, Filter};

/// The type of a watch message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Snapshot,
    Synced,
    Declared,
    Updated,
    Transition,
    Removed,
    Bookmark,
    Overflow,
}

impl Kind {
    /// Returns the message type for a watch whose filter matches both before and after the change.
    pub(crate) const fn of(change: ChangeKind) -> Self {
        match change {
            ChangeKind::Declared => Self::Declared,
            ChangeKind::Transition => Self::Transition,
            ChangeKind::Removed => Self::Removed,
            ChangeKind::Updated => Self::Updated,
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Snapshot => "snapshot",
            Self::Synced => "synced",
            Self::Declared => "declared",
            Self::Updated => "updated",
            Self::Transition => "transition",
            Self::Removed => "removed",
            Self::Bookmark => "bookmark",
            Self::Overflow => "overflow",
        }
    }
}

/// Returns the message type for a watch with this filter, or `None` if the change is irrelevant to it.
///
/// A row that stops matching is reported as removed. One that starts matching keeps the change's own type.
pub(super) fn message_kind(filter: &Filter, change: &Change) -> Option<Kind> {
    let resource = &change.row.resource;
    let matches = filter.matches(resource);
    let matched = change.former.as_ref().map_or(matches, |previous| filter.matched(previous));
    match change.kind {
        ChangeKind::Removed => (matches || matched).then_some(Kind::Removed),
        _ if !matches => matched.then_some(Kind::Removed),
        kind => Some(Kind::of(kind)),
    }
}
