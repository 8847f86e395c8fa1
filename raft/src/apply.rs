//! The state machine: applies committed log entries. All replicated decisions are made here.
//!
//! Invariant: the result depends only on the state and the entry. There is no clock, no randomness and no hash order,
//! and the only I/O is reading records that are due to expire, that late results change, that a removal archives,
//! or with which a configuration undoes an earlier one.

mod action;
mod adjustments;
pub(crate) mod adopt_config;
mod audit;
mod backfill;
mod bootstrap;
mod changes;
mod clock;
mod context;
mod copy;
mod dismiss;
mod estimates;
mod events;
mod feed;
mod former_labels;
mod job;
mod journal;
mod kv;
mod maintenance;
mod memory;
mod nodes;
mod observe;
mod parents;
mod push;
mod register;
mod remove;
mod resource_change;
mod restart_lock;
mod retention;
mod rules;
mod set_config;
mod sinks;
mod term;
mod tick;
mod tokens;
mod undo;
mod uptime;
mod uptime_archive;
mod uptime_limit;

#[cfg(test)]
mod tests;

use model::{Owner, Revision, Term, selector::Selector};

use crate::{
    command::{ApplyConfigStep, Command, Envelope, Proposal, Rejection, Reply},
    state::{State, StoredRequest},
    store::{
        disk::{Batch, View},
        keys::Keys,
    },
};
pub(crate) use context::Context;
pub use copy::ShardCopy;
pub use memory::MemoryShard;

/// Applies one entry and adds its store writes to `batch`, except those of [`State::encode_dirty`].
///
/// `view` must show all earlier entries, so that every replica changes the same records.
pub(crate) fn apply(
    state: &mut State,
    view: &dyn View,
    keys: Keys,
    batch: &mut Batch,
    at: (Term, Revision),
    proposal: &Proposal,
) -> std::io::Result<Vec<Reply>> {
    let mut context = Context::new(state, view, keys, batch, at);
    if retention::is_due(context.state) {
        retention::trim(&mut context)?;
    }
    let previous = context.wall();
    term::advance(&mut context, proposal);
    tick::fire_due(&mut context);
    let mut replies = Vec::with_capacity(proposal.envelopes.len());
    for envelope in proposal.envelopes.iter() {
        replies.push(dispatch_idempotent(&mut context, envelope)?);
    }
    uptime_archive::store_removed(&mut context)?;
    journal::refresh_idle(&mut context, previous);
    journal::write(&mut context);
    context.finish();
    Ok(replies)
}

/// Runs a command once per idempotency key; a retry gets the stored reply (SEMANTICS 17).
///
/// Replicas of different versions may store different wording in a rejection. No decision depends on that text.
fn dispatch_idempotent(context: &mut Context<'_>, envelope: &Envelope) -> std::io::Result<Reply> {
    let Some(request) = &envelope.request else {
        return dispatch(context, &envelope.command);
    };
    if let Some(reply) = context.stored_reply(request)? {
        return Ok(reply);
    }
    if context.state.requests.is_key_reused(request) {
        return Ok(Reply::Rejected(Rejection::KeyReused));
    }
    let reply = dispatch(context, &envelope.command)?;
    let outcome = StoredRequest { at: context.now(), reply };
    context.store_request(request, &outcome);
    Ok(outcome.reply)
}

fn dispatch(context: &mut Context<'_>, command: &Command) -> std::io::Result<Reply> {
    let bootstrapped = context.state.head.cluster.is_some();
    if !bootstrapped
        && !matches!(command, Command::Bootstrap(_) | Command::TermStarted | Command::Tick)
    {
        return Ok(Reply::Rejected(Rejection::WrongGroup));
    }
    if context.is_meta() != is_for_meta(command) && !is_for_all(command) {
        return Ok(Reply::Rejected(Rejection::WrongGroup));
    }
    Ok(match command {
        Command::Bootstrap(founding) => bootstrap::apply(context, founding),
        Command::RaiseRules(version) => rules::raise(context, *version),
        Command::TermStarted | Command::Tick | Command::DiskWasFull => Reply::Done,
        Command::Register(registration) => register::apply(context, registration),
        Command::Remove(removal) => remove::apply(context, removal),
        Command::Observe(reports) => observe::apply(context, reports),
        Command::Push(push) => push::apply(context, push),
        Command::Job { resource, event } => job::apply(context, resource, event),
        Command::Estimates(all) => estimates::apply(context, all),
        Command::Adjust(change) => adjustments::apply(context, change),
        Command::ActionEvent(sequence, update) => action::apply(context, *sequence, update),
        Command::ReportChange(id, change) => resource_change::apply(context, id, change, None),
        Command::ReportMessage(id, change, received) => {
            resource_change::apply(context, id, change, Some(&**received))
        }
        Command::DismissFault(dismissal) => dismiss::apply(context, dismissal),
        Command::StartSource(_) => Reply::Version(context.revision.0),
        Command::Feed(feeding) => feed::apply(context, feeding),
        Command::DropSource(source) => feed::drop_source(context, source),
        Command::Parents(reported) => parents::apply(context, reported),
        Command::Audited(audited) => audit::apply(context, audited),
        Command::RecordAttempt(text) => audit::record_attempt(context, text),
        Command::ExpireAudit { of_attempts, through, before } => {
            audit::expire(context, *of_attempts, *through, *before)
        }
        Command::SinkCursor(advance) => sinks::advance(context, advance),
        Command::ChangeSink(change) => sinks::change(context, change),
        Command::RecordOutage { resource, reason } => {
            tick::record_outage(context, resource, reason)
        }
        Command::SetMaintenance { name, window } => {
            maintenance::set(context, name, window.as_ref(), None, &Selector::ALL)
        }
        Command::SetFencedMaintenance { name, window, fence } => {
            maintenance::set_fenced(context, name, window.as_deref(), fence)
        }
        Command::SetRecurringMaintenance(set) => {
            maintenance::set_recurring(context, set, &Selector::ALL)
        }
        Command::AdvanceMaintenance { name, replaces, occurrence } => {
            maintenance::advance(context, name, *replaces, *occurrence)
        }
        Command::DeclareMaintenance(declaration) => maintenance::declare(context, declaration),
        Command::CoverViews(change) => maintenance::cover_views(context, change),
        Command::AdoptScopedMaintenance { name, version, window, within } => {
            maintenance::adopt(context, name, *version, (Some(window), within))
        }
        Command::AdoptMaintenance { name, version, window } => {
            maintenance::adopt(context, name, *version, (window.as_ref(), &Selector::ALL))
        }
        Command::SetConfig(document) => set_config::apply(context, document, None),
        Command::StageConfig { version, part, specs } => {
            adopt_config::stage(context, *version, *part, specs)
        }
        Command::AdoptConfig { version, parts } => {
            adopt_config::adopt(context, *version, 0..*parts, &Owner::Config, None)?
        }
        Command::ApplyConfig(step) => apply_config(context, step)?,
        Command::AdmitNode { key, facts } => nodes::admit(context, key, facts),
        Command::JoinNode { key, facts, shown: displayed } => {
            nodes::join(context, key, facts, displayed)
        }
        Command::RegisterNodeKey { node, key } => nodes::register_key(context, *node, *key),
        Command::AllowNode { node } => nodes::allow(context, *node),
        Command::DescribeNode { node, facts } => nodes::describe(context, *node, facts),
        Command::SetNodeState { node, standing, left } => {
            nodes::set_state(context, *node, *standing, *left)
        }
        Command::ReplaceNode { node, left } => nodes::replace(context, *node, *left),
        Command::RestartLock(change) => restart_lock::apply(context, *change),
        Command::SwapKv(swap) => kv::swap(context, std::slice::from_ref(swap)),
        Command::SwapAllKv(swaps) => kv::swap(context, swaps),
        Command::Kv(change) => kv::apply(context, change),
        Command::Samples(batch) => journal::samples(context, batch),
        Command::Keyframe(hash, bytes) => journal::keyframe(context, *hash, bytes),
        Command::DeleteSeries(deletion) => journal::delete_series(context, deletion),
        Command::Forwarded { receiver, upto } => journal::forwarded(context, receiver, upto),
        Command::Backfill(late) => backfill::apply(context, late)?,
    })
}

/// First part number of a configuration from `config apply`, so that its parts do not collide with those of a file.
const APPLIED_PART_BASE: u32 = 1 << 31;

fn apply_config(context: &mut Context<'_>, step: &ApplyConfigStep) -> std::io::Result<Reply> {
    let applied = |parts: u32| APPLIED_PART_BASE..APPLIED_PART_BASE.saturating_add(parts);
    match step {
        ApplyConfigStep::Document { document, by } => {
            Ok(set_config::apply(context, document, Some(by)))
        }
        ApplyConfigStep::Stage { version, part, specs } => {
            Ok(adopt_config::stage(context, *version, APPLIED_PART_BASE | part, specs))
        }
        ApplyConfigStep::Adopt { version, parts } => {
            adopt_config::adopt(context, *version, applied(*parts), &Owner::Applied, None)
        }
        ApplyConfigStep::RollBack { version, parts, restores, is_applied: true } => {
            let parts = applied(*parts);
            adopt_config::adopt(context, *version, parts, &Owner::Applied, Some(*restores))
        }
        ApplyConfigStep::RollBack { version, parts, restores, is_applied: false } => {
            adopt_config::adopt(context, *version, 0..*parts, &Owner::Config, Some(*restores))
        }
    }
}

fn is_for_meta(command: &Command) -> bool {
    if let Command::ApplyConfig(step) = command {
        return matches!(**step, ApplyConfigStep::Document { .. });
    }
    if let Command::Audited(audited) = command {
        return audited.action.is_for_meta();
    }
    matches!(
        command,
        Command::SetMaintenance { .. }
            | Command::SetFencedMaintenance { .. }
            | Command::SetRecurringMaintenance(_)
            | Command::AdvanceMaintenance { .. }
            | Command::DeclareMaintenance(_)
            | Command::SetConfig(_)
            | Command::AdmitNode { .. }
            | Command::JoinNode { .. }
            | Command::RegisterNodeKey { .. }
            | Command::AllowNode { .. }
            | Command::DescribeNode { .. }
            | Command::SetNodeState { .. }
            | Command::ReplaceNode { .. }
            | Command::RestartLock(_)
            | Command::Samples(_)
            | Command::Keyframe(..)
            | Command::DeleteSeries(_)
            | Command::Kv(_)
            | Command::SwapKv(_)
            | Command::SwapAllKv(_)
            | Command::Forwarded { .. }
            | Command::RecordAttempt(_)
            | Command::ExpireAudit { of_attempts: true, .. }
    )
}

fn is_for_all(command: &Command) -> bool {
    matches!(
        command,
        Command::Bootstrap(_)
            | Command::TermStarted
            | Command::Tick
            | Command::DiskWasFull
            | Command::RaiseRules(_)
            | Command::ExpireAudit { of_attempts: false, .. }
    )
}
