//! Connects the AWS SDK to the source's HTTP client and clock, and classifies SDK errors.
//!
//! Invariant: the SDK gets an XML response only if it is complete and matches the request. The SDK would parse a
//! truncated list as a shorter one.

use std::{
    error::Error,
    sync::Arc,
    time::{Duration, SystemTime},
};

use aws_sdk_sts::error::{ProvideErrorMetadata, SdkError};
use aws_smithy_async::time::TimeSource;
use aws_smithy_runtime_api::client::{
    http::{
        HttpClient, HttpConnector, HttpConnectorFuture, HttpConnectorSettings, SharedHttpConnector,
    },
    orchestrator::{HttpRequest, HttpResponse},
    result::ConnectorError,
    runtime_components::RuntimeComponents,
};
use aws_smithy_runtime_api::http::StatusCode;
use aws_smithy_types::DateTime;
use cloud::{CallError, ErrorClass, Http, Reply};
use model::WallTime;
use parking_lot::Mutex;

/// HTTP client and time source for the SDK.
#[derive(Debug, Clone)]
pub(crate) struct SdkTransport {
    pub(crate) http: Http,
    /// Timeout override; the SDK allows the instance metadata service one second.
    pub(crate) timeout: Option<Duration>,
    /// If set, receives the body of a successful response, and the SDK decodes an empty one.
    pub(crate) raw_body: Option<Arc<Mutex<Vec<u8>>>>,
}

impl HttpClient for SdkTransport {
    fn http_connector(
        &self,
        settings: &HttpConnectorSettings,
        _: &RuntimeComponents,
    ) -> SharedHttpConnector {
        SharedHttpConnector::new(Self { timeout: settings.read_timeout(), ..self.clone() })
    }
}

impl HttpConnector for SdkTransport {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let sdk_transport = self.clone();
        HttpConnectorFuture::new(async move {
            sdk_transport.send(request).await.map_err(|error| ConnectorError::io(error.into()))
        })
    }
}

/// Signatures use AWS's time, so that they are accepted even if the local clock is skewed.
impl TimeSource for SdkTransport {
    fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.http.clock.now().0.unsigned_abs())
    }
}

impl SdkTransport {
    pub(crate) fn new(http: Http) -> Self {
        Self { http, timeout: None, raw_body: None }
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, CallError> {
        let invalid = |error: &(dyn Error + 'static)| {
            CallError::from_error(ErrorClass::Permanent, "cannot build the request", error)
        };
        let method = request.method().parse().map_err(|error| invalid(&error))?;
        let body = request.body().bytes().unwrap_or_default();
        let mut sent =
            self.http.request(method, request.uri().parse().map_err(|error| invalid(&error))?);
        sent = request.headers().iter().fold(sent, |sent, (name, value)| sent.header(name, value));
        if let Some(timeout) = self.timeout {
            sent = sent.timeout(timeout);
        }
        let mut reply = self.http.send(sent.body(body.to_vec())).await?;
        let status: StatusCode =
            status(action(body), &reply)?.try_into().map_err(CallError::invalid_response)?;
        if let Some((raw_body, action)) = self.raw_body.as_ref().zip(action(body))
            && status.is_success()
        {
            let empty = format!("<{action}Response></{action}Response>");
            *raw_body.lock() = std::mem::replace(&mut reply.body, empty.into_bytes());
            reply.headers.remove("content-length");
        }
        let mut response = HttpResponse::new(status, reply.body.into());
        for (name, value) in reply.headers.iter().filter(|(_, value)| value.to_str().is_ok()) {
            response.headers_mut().append(name.clone(), value.clone());
        }
        Ok(response)
    }
}

/// Extracts the action from a Query protocol request.
fn action(body: &[u8]) -> Option<&str> {
    str::from_utf8(body).ok()?.strip_prefix("Action=")?.split('&').next()
}

/// Returns the effective status of a response: a 2xx response with an error body counts as 500.
fn status(action: Option<&str>, reply: &Reply) -> Result<u16, CallError> {
    let Some(action) = action.filter(|_| (200..300).contains(&reply.status)) else {
        return Ok(reply.status);
    };
    let body = reply.body.trim_ascii_end();
    let ends = |element: &str| body.ends_with(format!("</{element}>").as_bytes());
    match () {
        () if ends(&format!("{action}Response")) => Ok(reply.status),
        () if ends("Response") || ends("ErrorResponse") => Ok(500),
        () => Err(CallError::invalid_response("truncated, or not from AWS")),
    }
}

/// Converts and classifies an SDK error.
pub(crate) fn from_sdk_error<E: ProvideErrorMetadata + Error + 'static>(
    http: &Http,
    error: &SdkError<E, HttpResponse>,
) -> CallError {
    let Some(response) = error.raw_response() else {
        let mut causes =
            std::iter::successors(Some(error as &(dyn Error + 'static)), |error| (*error).source());
        let ours = causes.find_map(|error| error.downcast_ref::<CallError>());
        return ours.cloned().unwrap_or_else(|| {
            CallError::from_error(ErrorClass::Permanent, "cannot build the request", error)
        });
    };
    let (status, pause) =
        (response.status().as_u16(), http.retry_after(response.headers().get("retry-after")));
    match error.code() {
        Some(code) => CallError::from_api(
            classify(code, status, pause),
            code,
            error.message().unwrap_or_default(),
        ),
        None if response.status().is_success() => {
            CallError::from_error(ErrorClass::Transient, "invalid response", error)
        }
        None => CallError::from_api(
            ErrorClass::from_status(status, pause),
            &format!("HTTP {status}"),
            "",
        ),
    }
}

fn classify(code: &str, status: u16, pause: Option<Duration>) -> ErrorClass {
    match code.strip_suffix("Exception").unwrap_or(code) {
        "RequestLimitExceeded"
        | "Throttling"
        | "RequestThrottled"
        | "TooManyRequests"
        | "SlowDown" => ErrorClass::Throttled(pause),
        // The last four can also indicate clock skew, which the response's `Date` has already corrected.
        "ExpiredToken"
        | "InvalidClientTokenId"
        | "UnrecognizedClient"
        | "AuthFailure"
        | "RequestExpired"
        | "SignatureDoesNotMatch"
        | "InvalidSignature" => ErrorClass::Credentials,
        "AccessDenied" | "UnauthorizedOperation" => ErrorClass::Denied,
        "RegionDisabled" | "OptInRequired" => ErrorClass::Permanent,
        _ => ErrorClass::from_status(status, pause),
    }
}

/// Converts an SDK timestamp.
pub(crate) fn time(time: &DateTime) -> WallTime {
    WallTime(time.secs().saturating_mul(1_000))
}
