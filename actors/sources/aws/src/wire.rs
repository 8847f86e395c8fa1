//! Between the SDK and the network: the source's own HTTP client and clock, and what errors mean.
//!
//! Invariant: the SDK sees an XML answer only if it is whole and the one that was asked for. It would take a list that
//! breaks off for a shorter one.

use std::{
    error::Error,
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
use aws_smithy_types::DateTime;
use cloud::{Cause, Http, Reply, Trouble};
use model::WallTime;

/// See the module.
#[derive(Debug, Clone)]
pub(crate) struct Wire {
    pub(crate) http: Http,
    /// The SDK gives a machine's metadata service a second.
    pub(crate) patience: Option<Duration>,
}

impl HttpClient for Wire {
    fn http_connector(
        &self,
        settings: &HttpConnectorSettings,
        _: &RuntimeComponents,
    ) -> SharedHttpConnector {
        SharedHttpConnector::new(Self {
            http: self.http.clone(),
            patience: settings.read_timeout(),
        })
    }
}

impl HttpConnector for Wire {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let wire = self.clone();
        HttpConnectorFuture::new(async move {
            wire.send(request).await.map_err(|trouble| ConnectorError::io(trouble.into()))
        })
    }
}

/// Signatures have the cloud's time, so that they are accepted although this node's clock is off.
impl TimeSource for Wire {
    fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.http.clock.now().0.unsigned_abs())
    }
}

impl Wire {
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, Trouble> {
        let wrong =
            |error: &(dyn Error + 'static)| Trouble::of(Cause::Refused, "no request", error);
        let method = request.method().parse().map_err(|error| wrong(&error))?;
        let body = request.body().bytes().unwrap_or_default();
        let mut sent =
            self.http.request(method, request.uri().parse().map_err(|error| wrong(&error))?);
        sent = request.headers().iter().fold(sent, |sent, (name, value)| sent.header(name, value));
        if let Some(patience) = self.patience {
            sent = sent.timeout(patience);
        }
        let reply = self.http.send(sent.body(body.to_vec())).await?;
        let status = status(action(body), &reply)?.try_into().map_err(Trouble::garbled)?;
        let mut response = HttpResponse::new(status, reply.body.into());
        for (name, value) in reply.headers.iter().filter(|(_, value)| value.to_str().is_ok()) {
            response.headers_mut().append(name.clone(), value.clone());
        }
        Ok(response)
    }
}

/// What a request of the query protocol asks for.
fn action(body: &[u8]) -> Option<&str> {
    str::from_utf8(body).ok()?.strip_prefix("Action=")?.split('&').next()
}

/// The status that an answer should have had.
fn status(action: Option<&str>, reply: &Reply) -> Result<u16, Trouble> {
    let Some(action) = action.filter(|_| (200..300).contains(&reply.status)) else {
        return Ok(reply.status);
    };
    let body = reply.body.trim_ascii_end();
    let ends = |element: &str| body.ends_with(format!("</{element}>").as_bytes());
    match () {
        () if ends(&format!("{action}Response")) => Ok(reply.status),
        () if ends("Response") || ends("ErrorResponse") => Ok(500),
        () => Err(Trouble::garbled("it is cut off, or not from AWS")),
    }
}

/// What an error of the SDK means.
pub(crate) fn trouble<E: ProvideErrorMetadata + Error + 'static>(
    http: &Http,
    error: &SdkError<E, HttpResponse>,
) -> Trouble {
    let Some(response) = error.raw_response() else {
        let mut causes =
            std::iter::successors(Some(error as &(dyn Error + 'static)), |error| (*error).source());
        let ours = causes.find_map(|error| error.downcast_ref::<Trouble>());
        return ours.cloned().unwrap_or_else(|| Trouble::of(Cause::Refused, "no request", error));
    };
    let (status, pause) =
        (response.status().as_u16(), http.retry_after(response.headers().get("retry-after")));
    match error.code() {
        Some(code) => {
            Trouble::said(cause(code, status, pause), code, error.message().unwrap_or_default())
        }
        None if response.status().is_success() => {
            Trouble::of(Cause::Passing, "the answer makes no sense", error)
        }
        None => Trouble::said(Cause::of_status(status, pause), &format!("HTTP {status}"), ""),
    }
}

fn cause(code: &str, status: u16, pause: Option<Duration>) -> Cause {
    match code.strip_suffix("Exception").unwrap_or(code) {
        "RequestLimitExceeded"
        | "Throttling"
        | "RequestThrottled"
        | "TooManyRequests"
        | "SlowDown" => Cause::Throttled(pause),
        // The last four also say that the clock is off, which the answer has corrected by now.
        "ExpiredToken"
        | "InvalidClientTokenId"
        | "UnrecognizedClient"
        | "AuthFailure"
        | "RequestExpired"
        | "SignatureDoesNotMatch"
        | "InvalidSignature" => Cause::Credentials,
        "AccessDenied" | "UnauthorizedOperation" => Cause::Denied,
        "RegionDisabled" | "OptInRequired" => Cause::Refused,
        _ => Cause::of_status(status, pause),
    }
}

/// A time of the SDK.
pub(crate) fn time(time: &DateTime) -> WallTime {
    WallTime(time.secs().saturating_mul(1_000))
}
