//! `Audited`: applies a change and records the caller in the audit log.
//!
//! Each entry contains the SHA-256 digest of the previous one. Tampering with an entry therefore requires rewriting all
//! later entries, and the last digest is known elsewhere.

use model::{Labels, hexadecimal, selector::Selector};
use sha2::{Digest, Sha256};

use super::{Context, maintenance, nodes, register, remove, sinks, tokens, turns};
use crate::{
    base::name::GroupName,
    command::{Asked, Audited, DeclareOutcome, Deed, Refusal, Reply},
    state::{AuditHead, AuditLine},
    store::keys::Kind,
};

/// Maximum number of audit entries per group. The oldest is deleted first.
pub(super) const MOST: u64 = 100_000;

pub(super) fn apply(context: &mut Context<'_>, audited: &Audited) -> Reply {
    let Audited { deed, asked } = audited;
    // An entry must be a single line, even if a faulty node sends control characters.
    if deed.text.bytes().any(|byte| byte < b' ') {
        return Reply::Refused(Refusal::WrongGroup);
    }
    if let Err(refusal) = within(context, &deed.within, asked) {
        return Reply::Refused(refusal);
    }
    let replaces = generation(context, asked);
    let reply = done(context, &deed.within, asked);
    if has_changed(context, &reply) {
        append(context, deed, replaces);
    }
    reply
}

fn done(context: &mut Context<'_>, reach: &Selector, asked: &Asked) -> Reply {
    match asked {
        Asked::Elsewhere => Reply::Done,
        Asked::Register(registration) => register::apply(context, registration),
        Asked::Remove(removal) => remove::apply(context, removal),
        Asked::SetMaintenance { name, window } => {
            maintenance::set(context, name, window.as_ref(), reach)
        }
        Asked::StandNode { node, standing, left } => nodes::stand(context, *node, *standing, *left),
        Asked::AllowNode { node } => nodes::allow(context, *node),
        Asked::ChangeSink(change) => sinks::change(context, change),
        Asked::AddToken(token) => tokens::add(context, token),
        Asked::RevokeToken(id) => tokens::revoke(context, id),
        Asked::Turn(change) => turns::apply(context, *change),
        Asked::ReplaceNode { node, left } => nodes::replace(context, *node, *left),
    }
}

/// Checks that both the existing and the new resource are within the caller's scope.
fn within(context: &Context<'_>, reach: &Selector, asked: &Asked) -> Result<(), Refusal> {
    let present = |id| context.resource(id).map(|row| &row.spec.labels);
    let (former, next) = match asked {
        Asked::Register(registration) => {
            (present(&registration.spec.id), Some(&registration.spec.labels))
        }
        Asked::Remove(removal) => (present(&removal.id), None),
        _ => return Ok(()),
    };
    let is_beyond = |labels: &Labels| !reach.matches(labels);
    match next {
        // Do not reveal that a resource outside the scope exists.
        None if former.is_some_and(is_beyond) => Err(Refusal::NotFound),
        Some(next) if is_beyond(next) || former.is_some_and(is_beyond) => {
            Err(Refusal::OutOfReach(reach.to_string()))
        }
        _ => Ok(()),
    }
}

/// Returns the generation that the action is about to replace or remove.
fn generation(context: &Context<'_>, asked: &Asked) -> Option<u64> {
    let id = match asked {
        Asked::Register(registration) => &registration.spec.id,
        Asked::Remove(removal) => &removal.id,
        _ => return None,
    };
    context.resource(id).map(|row| row.identity.generation.0)
}

fn has_changed(context: &Context<'_>, reply: &Reply) -> bool {
    match reply {
        Reply::Refused(_) | Reply::Declared { outcome: DeclareOutcome::Unchanged, .. } => false,
        // An unchanged maintenance window retains its old version.
        Reply::Version(version) => *version == context.revision.0,
        _ => true,
    }
}

fn append(context: &mut Context<'_>, deed: &Deed, replaces: Option<u64>) {
    let head = context.state.audit;
    let number = head.number.saturating_add(1);
    let group = GroupName(context.keys.group());
    let replaces = replaces.map_or_else(|| "null".to_owned(), |generation| generation.to_string());
    let text = if deed.text.is_empty() { "{}" } else { &deed.text };
    let entry = format!(
        "{{\"log\":\"{group}\",\"number\":{number},\"previous\":\"{}\",\"at\":\"{}\",\"replaces\":{replaces},\"deed\":{text}}}",
        hexadecimal(&head.digest),
        context.wall(),
    );
    let digest = Sha256::digest(&entry).into();
    context.put(context.keys.number(Kind::Audit, number), &AuditLine { digest, entry });
    context.state.audit = AuditHead { number, digest };
    if let Some(over) = number.checked_sub(MOST).filter(|over| *over > 0) {
        context.delete(context.keys.number(Kind::Audit, over));
    }
}
