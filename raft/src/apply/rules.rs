//! `RaiseRules`: switches health evaluation to a newer rules version, starting with this entry (SEMANTICS 3).
//!
//! Earlier entries are always evaluated with the old rules, on every replica and on every replay.

use std::sync::Arc;

use model::{health::PUSH_RULES, machine::MACHINE_RULES};

use super::{Context, clock, maintenance, uptime};
use crate::{
    command::Reply,
    state::{ALERTING_RULES, CLOCK_RULES},
};

/// Raises the rules version. It never decreases, because the stored state already depends on the newer rules.
pub(super) fn raise(context: &mut Context<'_>, version: u32) -> Reply {
    if version <= context.rules() {
        return Reply::Done;
    }
    let begins_uptime = context.rules() < ALERTING_RULES && version >= ALERTING_RULES;
    if context.rules() < PUSH_RULES && version >= PUSH_RULES {
        // The downtime before this term was not recorded, so the upgrade keeps the deadlines that are in force.
        let state = &*context.state;
        let pushed = state.resources.values().filter(|row| row.spec.check.ttl().is_some());
        let waits = pushed
            .map(|row| state.head.term_began.plus(row.spec.slot_interval()).plus(row.spec.timeout));
        let until = waits.max().unwrap_or(state.head.time);
        context.state.head.push_grace_until = until;
    }
    if context.rules() < CLOCK_RULES && version >= CLOCK_RULES {
        clock::start(context);
    }
    if context.rules() < MACHINE_RULES && version >= MACHINE_RULES {
        maintenance::limit_to_own_resources(context);
    }
    context.state.head.rules_version = version;
    let all: Vec<_> = context.state.resources.values().cloned().collect();
    for resource in all {
        let mut resource = Arc::unwrap_or_clone(resource);
        resource.set_rules(version);
        if begins_uptime {
            uptime::mark(context, &resource);
        }
        context.rewrite(resource);
    }
    Reply::Done
}
