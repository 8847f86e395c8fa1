//! Records the count, duration and final status of gRPC calls by method.

use std::{collections::BTreeSet, sync::LazyLock, time::Instant};

use api_types::v1;
use axum::{
    body::Body,
    extract::{Request, State},
    http::HeaderMap,
    middleware::Next,
    response::Response,
};
use http_body_util::BodyExt;
use prost::Message;
use prost_types::FileDescriptorSet;
use tonic::{Code, Status};

use crate::{layer::spans, state::ApiState, usage::CallerSlot};

/// Label for all unknown paths, which keeps the cardinality bounded.
const UNMATCHED: &str = "unmatched";

/// The `/package.Service/Method` paths of the unary methods, and of the streaming ones.
static METHODS: LazyLock<[BTreeSet<String>; 2]> = LazyLock::new(|| {
    let described = [v1::DESCRIPTION, tonic_health::pb::FILE_DESCRIPTOR_SET];
    let mut found = [BTreeSet::new(), BTreeSet::new()];
    for file in described.iter().filter_map(|bytes| FileDescriptorSet::decode(*bytes).ok()) {
        for file in file.file {
            let package = file.package().to_owned();
            for service in file.service {
                for method in &service.method {
                    let streams = method.server_streaming() || method.client_streaming();
                    let streams = usize::from(streams);
                    let path = format!("/{package}.{}/{}", service.name(), method.name());
                    found[streams].insert(path);
                }
            }
        }
    }
    found
});

/// A call in progress. It is recorded on drop, which also covers client disconnects.
struct CallRecorder {
    api: ApiState,
    method: &'static str,
    /// Start time; `None` for streams, whose duration is not meaningful.
    began: Option<Instant>,
    code: Option<Code>,
    caller: CallerSlot,
    span: traces::Span,
}

pub(super) async fn record_metrics(
    State(api): State<ApiState>,
    mut request: Request,
    next: Next,
) -> Response {
    let (method, streams) = method(request.uri().path());
    let began = (!streams).then(Instant::now);
    let span = spans::start_grpc(&request, method);
    let caller = CallerSlot::attach(request.extensions_mut());
    let mut call_recorder = CallRecorder { api, method, began, caller, code: None, span };
    let response = call_recorder.span.scope(next.run(request)).await;
    call_recorder.code = code(response.headers());
    response.map(|body| {
        Body::new(body.map_frame(move |frame| {
            call_recorder.ends_with(frame.trailers_ref());
            frame
        }))
    })
}

/// Returns the method name, and true if it is a stream.
fn method(path: &str) -> (&'static str, bool) {
    let [unary, streams] = &*METHODS;
    match (unary.get(path), streams.get(path)) {
        (Some(path), _) => (path.trim_start_matches('/'), false),
        (None, Some(path)) => (path.trim_start_matches('/'), true),
        (None, None) => (UNMATCHED, true),
    }
}

fn code(headers: &HeaderMap) -> Option<Code> {
    Status::from_header_map(headers).map(|status| status.code())
}

impl CallRecorder {
    /// Records the final status. A method, so that the calling closure captures the whole call, not only `code`.
    fn ends_with(&mut self, trailers: Option<&HeaderMap>) {
        self.code = trailers.and_then(code).or(self.code);
    }
}

impl Drop for CallRecorder {
    fn drop(&mut self) {
        let code = self.code.unwrap_or(Code::Cancelled);
        spans::finish_grpc(&mut self.span, code);
        let took = self.began.map(|began| began.elapsed());
        self.api.grpc().record(self.method, code, took);
        // Cancelling is the normal way for a client to end a stream.
        let is_error = code != Code::Ok && (code != Code::Cancelled || took.is_some());
        self.api.usage().record(self.caller.get(), format!("gRPC {}", self.method), is_error, took);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_come_from_the_descriptors() {
        let get = "/bellwether.v1.ResourceService/GetResource";
        assert_eq!(method(get), (&get[1..], false));
        let watch = "/bellwether.v1.ResourceService/WatchResources";
        assert_eq!(method(watch), (&watch[1..], true));
        let push = "/bellwether.v1.ResourceService/PushObservations";
        assert_eq!(method(push), (&push[1..], true), "the client decides how long it lasts");
        assert_eq!(method("/grpc.health.v1.Health/Watch"), ("grpc.health.v1.Health/Watch", true));
        assert_eq!(method("/bellwether.v1.ResourceService/Get"), (UNMATCHED, true));
    }
}
