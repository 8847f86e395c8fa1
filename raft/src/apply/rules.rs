//! `RaiseRules`: from this entry on health is decided by newer rules (SEMANTICS 3).
//!
//! What the log holds before it is decided as it was, on every replica and however late.

use std::sync::Arc;

use super::{Context, uptime};
use crate::{command::Reply, state::SIXTH};

/// Never back: who has decided by newer rules has stored what they need.
pub(super) fn raise(context: &mut Context<'_>, version: u32) -> Reply {
    if version <= context.rules() {
        return Reply::Done;
    }
    let begins_uptime = context.rules() < SIXTH && version >= SIXTH;
    context.state.head.rules_version = version;
    let all: Vec<_> = context.state.resources.values().cloned().collect();
    for resource in all {
        let mut resource = Arc::unwrap_or_clone(resource);
        resource.state.health.judge_by(version);
        if begins_uptime {
            uptime::mark(context, &resource);
        }
        context.rewrite(resource);
    }
    Reply::Done
}
