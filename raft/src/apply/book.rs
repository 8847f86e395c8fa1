//! Applies changes to the key-value store that holds the alerting state.

use std::sync::Arc;

use super::Context;
use crate::{
    command::{BookChange, Refusal, Reply},
    state::BookPage,
    store::keys::Kind,
};

pub(super) fn apply(context: &mut Context<'_>, change: &BookChange) -> Reply {
    if change.term.is_some_and(|term| term != context.term) {
        return Reply::Refused(Refusal::SourceReplaced);
    }
    for (name, value) in &change.open {
        let key = context.keys.text(Kind::OpenPage, name);
        if let Some(value) = value {
            context.put(key, &BookPage(Arc::clone(value)));
            context.state.book.pages.insert(name.clone(), Arc::clone(value));
        } else if context.state.book.pages.remove(name).is_some() {
            context.delete(key);
        }
    }
    for (name, value) in &change.filed {
        context.put(context.keys.text(Kind::FiledPage, name), &BookPage(Arc::clone(value)));
    }
    if let Some(name) = change.forget_before.as_deref().filter(|name| !name.is_empty()) {
        context.delete_range(
            context.keys.single(Kind::FiledPage),
            context.keys.text(Kind::FiledPage, name),
        );
    }
    context.state.book.changed = context.revision;
    Reply::Version(context.now().0)
}
