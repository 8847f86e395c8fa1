//! Forwards the API's subscription requests to the sink.

use std::sync::Arc;

use actors::Actors;
use api::{
    SubscriptionAction, SubscriptionCall, SubscriptionHook, SubscriptionHookError,
    SubscriptionStatus,
};
use kit::sink::{EventSink, Subscription, SubscriptionChange, SubscriptionError};

pub(super) fn hook(actors: &Arc<Actors>) -> SubscriptionHook {
    let find = actors.sink_source();
    Arc::new(move |SubscriptionCall { sink: name, action }| {
        let sink = find(&name);
        Box::pin(async move {
            let Some(sink) = sink else {
                let detail = format!(
                    "this node runs no sink {name:?}; use a node that does: `bellwether sink list -o json` lists them"
                );
                return Err(SubscriptionHookError::NotFound(detail));
            };
            act(sink.as_ref(), action).await
        })
    })
}

async fn act(
    sink: &dyn EventSink,
    action: SubscriptionAction,
) -> Result<Vec<SubscriptionStatus>, SubscriptionHookError> {
    let Some(subscriptions) = sink.subscriptions() else {
        let (name, kind) = (sink.name(), sink.kind());
        let detail = format!("{name} is a sink of kind {kind}, which has no subscriptions");
        return Err(SubscriptionHookError::Conflict(detail));
    };
    let (name, change) = match action {
        SubscriptionAction::List => {
            let found = subscriptions.list().await.map_err(|error| to_api_error(&error))?;
            return Ok(found.into_iter().map(status).collect());
        }
        SubscriptionAction::Create(name, from) => (name, SubscriptionChange::Create(from)),
        SubscriptionAction::Reset(name, to) => (name, SubscriptionChange::Reset(to)),
        SubscriptionAction::Delete(name) => (name, SubscriptionChange::Delete),
    };
    subscriptions.change(&name, change).await.map_err(|error| to_api_error(&error))?;
    Ok(Vec::new())
}

fn status(found: Subscription) -> SubscriptionStatus {
    let Subscription { name, kind, consumers, backlog, last_acknowledged } = found;
    SubscriptionStatus { name, kind, consumers, backlog, last_acknowledged }
}

fn to_api_error(error: &SubscriptionError) -> SubscriptionHookError {
    let detail = error.to_string();
    match error {
        SubscriptionError::NotFound(_) => SubscriptionHookError::NotFound(detail),
        SubscriptionError::Conflict { .. } => SubscriptionHookError::Conflict(detail),
        SubscriptionError::Unavailable { .. } | SubscriptionError::Sink(_) => {
            SubscriptionHookError::Unavailable(detail)
        }
    }
}
