//! API tokens, stored in `meta`.

use std::sync::Arc;

use super::Context;
use crate::{
    command::{Refusal, Reply, Token},
    store::keys::Kind,
};

/// Maximum number of tokens, including login sessions.
const MOST: usize = 50_000;

pub(super) fn add(context: &mut Context<'_>, token: &Token) -> Reply {
    forget_expired(context);
    if let Some(known) = context.state.tokens.get(&token.id) {
        // A retry whose first response was lost.
        let is_repeat = known.digest == token.digest;
        return if is_repeat { Reply::Done } else { Reply::Refused(Refusal::KeyReused) };
    }
    if context.state.tokens.len() >= MOST {
        let full = format!("the limit of {MOST} tokens is reached; revoke unused tokens");
        return Reply::Refused(Refusal::Full(full));
    }
    let token = Token { made_at: context.wall(), ..token.clone() };
    context.put(context.keys.text(Kind::Token, &token.id), &token);
    context.state.tokens.insert(token.id.clone(), Arc::new(token));
    Reply::Done
}

pub(super) fn revoke(context: &mut Context<'_>, id: &str) -> Reply {
    match context.state.tokens.remove(id) {
        Some(_) => {
            context.delete(context.keys.text(Kind::Token, id));
            Reply::Done
        }
        None => Reply::Refused(Refusal::NotFound),
    }
}

fn forget_expired(context: &mut Context<'_>) {
    let now = context.clock();
    let is_over = |token: &Arc<Token>| token.expires_at.is_some_and(|at| at <= now);
    let tokens = context.state.tokens.iter().filter(|(_, token)| is_over(token));
    for id in tokens.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
        context.state.tokens.remove(&id);
        context.delete(context.keys.text(Kind::Token, &id));
    }
}
