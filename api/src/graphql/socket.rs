//! The `graphql-transport-ws` protocol. The library's own loop is not used because it enforces no limits and sends
//! non-standard close codes, which clients use to decide whether to reconnect.

use std::{collections::HashMap, sync::Arc, time::Duration};

use async_graphql::{Pos, Request, ServerError};
use axum::{
    extract::{
        FromRequestParts, Request as Call,
        ws::{CloseFrame, Message, WebSocket, WebSocketUpgrade},
    },
    http::{
        HeaderValue,
        header::{AUTHORIZATION, UPGRADE},
        request::Parts,
    },
    response::{IntoResponse, Response},
};
use futures_util::{
    StreamExt,
    stream::{self, AbortHandle, BoxStream, SelectAll},
};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, interval_at, timeout},
};
use tokio_util::task::AbortOnDropHandle;

use super::{SCHEMA, bounds};
use crate::{
    access::{self, Asked},
    error::{ApiError, Kind},
    layer,
    state::ApiState,
};

const PROTOCOL: &str = "graphql-transport-ws";
const LARGEST: usize = 64 * 1024;
/// Maximum number of concurrent operations per socket.
const OPERATIONS: usize = 100;
/// Time allowed for a client to authenticate.
const GREETING: Duration = Duration::from_secs(5);

/// A message from the client.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Said {
    ConnectionInit {
        #[serde(default)]
        payload: Value,
    },
    Subscribe {
        id: String,
        payload: Box<Request>,
    },
    Complete {
        id: String,
    },
    Ping,
    Pong,
}

/// The close code and reason of a socket.
struct Closed(u16, String);

fn closed<T>(code: u16, why: &str) -> Result<T, Closed> {
    Err(Closed(code, why.to_owned()))
}

/// Upgrades to a WebSocket. A plain GET returns the schema.
pub(super) async fn open(Asked(api): Asked, call: Call) -> Result<Response, ApiError> {
    let (mut parts, _) = call.into_parts();
    if !parts.headers.contains_key(UPGRADE) {
        return Ok(SCHEMA.sdl().into_response());
    }
    // Browsers let any page open a WebSocket and send the session cookie with it, so check the origin.
    layer::check_site(&api.hooks().hosts, &parts.headers, &parts.uri)?;
    let upgrade = WebSocketUpgrade::from_request_parts(&mut parts, &()).await;
    let upgrade = upgrade.map_err(|why| ApiError::invalid_at("Upgrade", why.body_text()))?;
    let upgrade = upgrade.protocols([PROTOCOL]).max_message_size(LARGEST).max_frame_size(LARGEST);
    if upgrade.selected_protocol().is_none() {
        return Err(ApiError::invalid_at("Sec-WebSocket-Protocol", format!("expected {PROTOCOL}")));
    }
    let busy = |_| {
        ApiError::new(Kind::TooMany, "too many WebSockets are waiting to authenticate; retry in a moment")
    };
    let door = Arc::clone(api.greetings()).try_acquire_owned().map_err(busy)?;
    Ok(upgrade.read_buffer_size(4 * 1024).on_upgrade(async move |mut socket| {
        let Err(Closed(code, why)) = serve(&mut socket, api, parts, door).await;
        // The reason in a close frame is limited to 123 bytes.
        let reason = why[..why.floor_char_boundary(123)].into();
        let _ = socket.send(Message::Close(Some(CloseFrame { code, reason }))).await;
    }))
}

/// Messages from all operations: the operation id, the message, and true if it is the operation's last.
type Answers = SelectAll<BoxStream<'static, (String, Value, bool)>>;

async fn serve(
    socket: &mut WebSocket,
    api: ApiState,
    parts: Parts,
    door: OwnedSemaphorePermit,
) -> Result<std::convert::Infallible, Closed> {
    let greeted = timeout(GREETING, greet(socket, &api, parts)).await;
    let api = greeted.unwrap_or_else(|_| closed(4408, "Connection initialisation timeout"))?;
    // An upgraded socket no longer counts as a connection, so count it as a watch.
    let _room =
        crate::watch::admit(&api).map_err(|error| Closed(1013, error.detail().to_owned()))?;
    drop(door);
    send(socket, json!({"type": "connection_ack"})).await?;
    let (mut answers, mut open) = (Answers::new(), HashMap::<String, AbortHandle>::new());
    let every = api.limits().heartbeat;
    let mut beat = interval_at(Instant::now() + every, every);
    loop {
        tokio::select! {
            () = api.shutdown().cancelled() => return closed(1001, "the node is stopping; connect to another node"),
            _ = beat.tick() => {
                still_counts(&api)?;
                send(socket, json!({"type": "ping"})).await?;
            }
            Some((id, answer, is_last)) = answers.next() => {
                if is_last {
                    open.remove(&id);
                }
                send(socket, answer).await?;
            }
            said = hear(socket) => match said? {
                Said::ConnectionInit { .. } => return closed(4429, "Too many initialisation requests"),
                Said::Ping => send(socket, json!({"type": "pong"})).await?,
                Said::Pong => {}
                Said::Complete { id } => open.remove(&id).iter().for_each(AbortHandle::abort),
                Said::Subscribe { id, .. } if open.contains_key(&id) => {
                    return closed(4409, &format!("Subscriber for {id} already exists"));
                }
                Said::Subscribe { id, payload } => {
                    still_counts(&api)?;
                    match begin(&api, *payload, open.len()) {
                        Err(error) => send(socket, refused(&id, &[error])).await?,
                        Ok(results) => {
                            let (told, handle) = stream::abortable(told(id.clone(), results));
                            answers.push(told.boxed());
                            open.insert(id, handle);
                        }
                    }
                }
            },
        }
    }
}

/// Authenticates the client by the request's headers, or by `authorization` in its first message.
async fn greet(
    socket: &mut WebSocket,
    api: &ApiState,
    mut parts: Parts,
) -> Result<ApiState, Closed> {
    let payload = loop {
        match hear(socket).await? {
            Said::ConnectionInit { payload } => break payload,
            Said::Ping => send(socket, json!({"type": "pong"})).await?,
            Said::Pong => {}
            Said::Subscribe { .. } | Said::Complete { .. } => return closed(4401, "Unauthorized"),
        }
    };
    if let Some(given) = payload["authorization"].as_str().or(payload["Authorization"].as_str()) {
        let given =
            HeaderValue::from_str(given).or(closed(4400, "`authorization` is not a valid header value"))?;
        parts.headers.insert(AUTHORIZATION, given);
    }
    let caller = access::admit(api, access::Call::AskGraphql, &parts.headers, &parts.extensions);
    let caller = caller.await.map_err(|error| Closed(4403, error.detail().to_owned()))?;
    Ok(api.asked_by(caller))
}

fn still_counts(api: &ApiState) -> Result<(), Closed> {
    if api.caller().still_counts(api.shards()) {
        Ok(())
    } else {
        closed(4403, crate::watch::UNKNOWN)
    }
}

type Results = BoxStream<'static, async_graphql::Response>;

fn begin(api: &ApiState, mut request: Request, open: usize) -> Result<Results, ServerError> {
    api.pace().asks(api.caller()).map_err(error)?;
    if open >= OPERATIONS {
        let detail = format!("a socket may have at most {OPERATIONS} operations; complete one");
        return Err(error(ApiError::new(Kind::TooMany, detail)));
    }
    let is_subscription = bounds::check(&mut request)?;
    let (request, api) = (request.data(api.clone()), api.clone());
    if is_subscription {
        layer::spared(&api, 0).map_err(error)?;
        return Ok(SCHEMA.execute_stream(request).boxed());
    }
    // Run in a separate task: the query may hold shared permits while this socket is blocked on its client.
    let asked = AbortOnDropHandle::new(tokio::spawn(async move { answer(&api, request).await }));
    let answer = async move {
        let failed = |_| Err(ApiError::new(Kind::Internal, "internal error while executing the query"));
        let answer = asked.await.unwrap_or_else(failed);
        answer.unwrap_or_else(|why| async_graphql::Response::from_errors(vec![error(why)]))
    };
    Ok(stream::once(answer).boxed())
}

/// Executes a query under the same limits as an HTTP request.
async fn answer(api: &ApiState, request: Request) -> Result<async_graphql::Response, ApiError> {
    let _room = (layer::admitted(api)?, api.pace().call(api.caller())?);
    let (_memory, limit) = (layer::spared(api, layer::AT_ONCE)?, api.limits().request_timeout);
    let late =
        |_| ApiError::new(Kind::Unavailable, format!("timed out after {limit:?}; retry the query"));
    timeout(limit, SCHEMA.execute(request)).await.map_err(late)
}

fn error(error: ApiError) -> ServerError {
    let error = async_graphql::Error::from(error).into_server_error(Pos::default());
    ServerError { locations: Vec::new(), ..error }
}

/// Converts results to protocol messages. A result without data ends its operation.
fn told(id: String, results: Results) -> impl futures_util::Stream<Item = (String, Value, bool)> {
    stream::unfold(Some((id, results)), |open| async move {
        let (id, mut results) = open?;
        let (message, is_last) = match results.next().await {
            None => (json!({"type": "complete", "id": id}), true),
            Some(result) if result.data == async_graphql::Value::Null => {
                (refused(&id, &result.errors), true)
            }
            Some(result) => (json!({"type": "next", "id": id, "payload": result}), false),
        };
        Some(((id.clone(), message, is_last), (!is_last).then_some((id, results))))
    })
}

fn refused(id: &str, errors: &[ServerError]) -> Value {
    json!({"type": "error", "id": id, "payload": errors})
}

async fn hear(socket: &mut WebSocket) -> Result<Said, Closed> {
    loop {
        return match socket.recv().await {
            Some(Ok(Message::Ping(_) | Message::Pong(_))) => continue,
            Some(Ok(Message::Text(text))) => serde_json::from_str(&text)
                .map_err(|why| Closed(4400, format!("the message cannot be read: {why}"))),
            Some(Ok(Message::Binary(_))) => closed(4400, "expected text"),
            Some(Err(_)) => closed(1009, &format!("a message may have at most {LARGEST} bytes")),
            Some(Ok(Message::Close(_))) | None => closed(1000, ""),
        };
    }
}

async fn send(socket: &mut WebSocket, message: Value) -> Result<(), Closed> {
    socket.send(Message::Text(message.to_string().into())).await.or(closed(1001, ""))
}
