//! The state machine: applies committed log entries. All replicated decisions are made here.
//!
//! Invariant: the result depends only on the state and the entry. There is no clock, no randomness and no hash order,
//! and the only I/O is reading records that are due to expire.

mod adopt_config;
mod audit;
mod book;
mod changes;
mod context;
mod events;
mod feed;
mod found;
mod journal;
mod maintenance;
mod nodes;
mod observe;
mod parents;
mod push;
mod register;
mod remove;
mod rules;
mod set_config;
mod sinks;
mod term;
mod tick;
mod tokens;
mod trim;
mod turns;
mod uptime;

#[cfg(test)]
mod tests;

use model::{Owner, Revision, Term, selector::Selector};

use crate::{
    command::{Applied, Command, Envelope, Proposal, Refusal, Reply},
    state::{State, StoredRequest},
    store::{
        disk::{Batch, View},
        keys::Keys,
    },
};
pub(crate) use context::Context;

/// Returns true if the next entry runs retention first. `view` must then contain everything applied so far, so that
/// every replica deletes the same records.
pub(crate) fn reads_the_store(state: &State) -> bool {
    trim::is_due(state)
}

/// Applies one entry and adds its store writes to `batch`.
pub(crate) fn apply(
    state: &mut State,
    view: &dyn View,
    keys: Keys,
    batch: &mut Batch,
    at: (Term, Revision),
    proposal: &Proposal,
) -> std::io::Result<Vec<Reply>> {
    let mut context = Context::new(state, view, keys, batch, at);
    if trim::is_due(context.state) {
        trim::trim(&mut context)?;
    }
    let former = context.wall();
    term::advance(&mut context, &proposal.stamp);
    tick::fire_due(&mut context);
    let mut replies = Vec::with_capacity(proposal.envelopes.len());
    for envelope in proposal.envelopes.iter() {
        replies.push(once(&mut context, envelope)?);
    }
    journal::repeat(&mut context, former);
    journal::write(&mut context);
    context.finish();
    Ok(replies)
}

/// Runs a command once per idempotency key; a retry gets the stored reply (SEMANTICS 17).
fn once(context: &mut Context<'_>, envelope: &Envelope) -> std::io::Result<Reply> {
    let Some(request) = &envelope.request else {
        return Ok(dispatch(context, &envelope.command));
    };
    if let Some(reply) = context.answered(request)? {
        return Ok(reply);
    }
    if context.state.requests.holds_another(request) {
        return Ok(Reply::Refused(Refusal::KeyReused));
    }
    let reply = dispatch(context, &envelope.command);
    let outcome = StoredRequest { at: context.now(), reply };
    context.keep_request(request, &outcome);
    Ok(outcome.reply)
}

fn dispatch(context: &mut Context<'_>, command: &Command) -> Reply {
    let founded = context.state.head.cluster.is_some();
    if !founded && !matches!(command, Command::Found(_) | Command::TermStarted | Command::Tick) {
        return Reply::Refused(Refusal::WrongGroup);
    }
    if context.is_meta() != is_for_meta(command) && !is_for_all(command) {
        return Reply::Refused(Refusal::WrongGroup);
    }
    match command {
        Command::Found(founding) => found::apply(context, founding),
        Command::RaiseRules(version) => rules::raise(context, *version),
        Command::TermStarted | Command::Tick => Reply::Done,
        Command::Register(registration) => register::apply(context, registration),
        Command::Remove(removal) => remove::apply(context, removal),
        Command::Observe(reports) => observe::apply(context, reports),
        Command::Push(push) => push::apply(context, push),
        Command::StartSource(_) => Reply::Version(context.revision.0),
        Command::Feed(feeding) => feed::apply(context, feeding),
        Command::DropSource(source) => feed::drop_source(context, source),
        Command::Parents(told) => parents::apply(context, told),
        Command::Audited(audited) => audit::apply(context, audited),
        Command::SinkCursor(advance) => sinks::advance(context, advance),
        Command::ChangeSink(change) => sinks::change(context, change),
        Command::Troubled { resource, reason } => tick::troubled(context, resource, reason),
        Command::SetMaintenance { name, window } => {
            maintenance::set(context, name, window.as_ref(), &Selector::ALL)
        }
        Command::AdoptWithin { name, version, window, within } => {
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
            adopt_config::adopt(context, *version, 0..*parts, &Owner::Config)
        }
        Command::Applied(step) => match &**step {
            Applied::Document { document, by } => set_config::apply(context, document, Some(by)),
            Applied::Stage { version, part, specs } => {
                adopt_config::stage(context, *version, APPLIED | part, specs)
            }
            Applied::Adopt { version, parts } => {
                let parts = APPLIED..APPLIED.saturating_add(*parts);
                adopt_config::adopt(context, *version, parts, &Owner::Applied)
            }
        },
        Command::AdmitNode { key, facts } => nodes::admit(context, key, facts),
        Command::LetIn { key, facts, shown } => nodes::let_in(context, key, facts, shown),
        Command::ShowKey { node, key } => nodes::show_key(context, *node, *key),
        Command::AllowNode { node } => nodes::allow(context, *node),
        Command::DescribeNode { node, facts } => nodes::describe(context, *node, facts),
        Command::StandNode { node, standing, left } => {
            nodes::stand(context, *node, *standing, *left)
        }
        Command::ReplaceNode { node, left } => nodes::replace(context, *node, *left),
        Command::Turn(change) => turns::apply(context, *change),
        Command::Book(change) => book::apply(context, change),
        Command::Samples(batch) => journal::samples(context, batch),
        Command::Forwarded { receiver, upto } => journal::forwarded(context, receiver, upto),
    }
}

/// First part number of a configuration from `config apply`, so that its parts do not collide with those of a file.
const APPLIED: u32 = 1 << 31;

fn is_for_meta(command: &Command) -> bool {
    if let Command::Applied(step) = command {
        return matches!(**step, Applied::Document { .. });
    }
    if let Command::Audited(audited) = command {
        return audited.asked.is_for_meta();
    }
    matches!(
        command,
        Command::SetMaintenance { .. }
            | Command::SetConfig(_)
            | Command::AdmitNode { .. }
            | Command::LetIn { .. }
            | Command::ShowKey { .. }
            | Command::AllowNode { .. }
            | Command::DescribeNode { .. }
            | Command::StandNode { .. }
            | Command::ReplaceNode { .. }
            | Command::Turn(_)
            | Command::Samples(_)
            | Command::Book(_)
            | Command::Forwarded { .. }
    )
}

fn is_for_all(command: &Command) -> bool {
    matches!(
        command,
        Command::Found(_) | Command::TermStarted | Command::Tick | Command::RaiseRules(_)
    )
}
