//! Access tokens and authenticated API calls.
//!
//! Invariant: only the path and query of a link in a response are used, so a token is never sent to another host.

use std::time::{Duration, SystemTime};

use cloud::{
    CallError, Caller, Credential, ErrorClass, Http, Paginator, Reply, SecretWatch, Service,
    TokenCache,
    json::{self, text, with_endpoint},
};
use reqwest::{Method, Url};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::identity::{Identity, SdkTransport};

/// Resource Manager refills its token bucket at 25 reads per second for each subscription.
pub(crate) const RESOURCE_MANAGER: Service =
    Service { name: "management", per_second: 10.0, is_shared: false };
const MANAGEMENT: &str = "https://management.azure.com";
/// Timeout for getting a token. The SDK would retry the instance metadata service for more than a minute.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of requests for one asynchronous operation.
const MAX_POLLS: usize = 15;

/// Identity, tokens and HTTP client of a source.
pub(crate) struct Session {
    pub(crate) transport: SdkTransport,
    identity: Identity,
    secret_watch: SecretWatch,
    tokens: [TokenCache<String>; 3],
}

/// Token audiences; each API needs its own token.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Audience {
    Management,
    Metrics,
    Storage,
}

impl Session {
    pub(crate) fn new(http: Http, endpoint: Option<Url>, identity: Identity) -> Self {
        let secret_watch = identity.secret.as_ref().map(Credential::watch).unwrap_or_default();
        Self {
            transport: SdkTransport { http, endpoint },
            identity,
            secret_watch,
            tokens: Default::default(),
        }
    }

    /// Makes a call (POST if there is a body), and polls an asynchronous operation until it completes.
    pub(crate) async fn call(
        &self,
        caller: &Caller,
        service: Service,
        url: &Url,
        body: Option<&Value>,
    ) -> Result<Value, CallError> {
        let (mut url, mut body) = (url.clone(), body);
        for _ in 0..MAX_POLLS {
            let reply = match caller.call(service, async || self.send(&url, body).await).await? {
                Ok(response) => return Ok(response),
                Err(later) => later,
            };
            (url, body) = (link(reply.header("location").unwrap_or_default())?, None);
            let pause = self
                .transport
                .http
                .retry_after(reply.header("retry-after"))
                .unwrap_or(Duration::from_secs(1));
            sleep(pause.min(Duration::from_secs(10))).await;
        }
        Err(CallError::new(
            ErrorClass::Transient,
            format!("{}: the asynchronous operation did not complete in time", service.name),
        ))
    }

    /// Follows the pages of a Resource Manager list.
    pub(crate) async fn list(
        &self,
        caller: &Caller,
        mut url: Url,
    ) -> Result<Vec<Value>, CallError> {
        let mut paginator = Paginator::default();
        let mut all = Vec::new();
        loop {
            let mut page = self.call(caller, RESOURCE_MANAGER, &url, None).await?;
            let missing = || CallError::invalid_response("`value` is missing");
            all.append(page["value"].as_array_mut().ok_or_else(missing)?);
            if !paginator.advance(page["nextLink"].as_str(), all.len())? {
                return Ok(all);
            }
            url = link(text(&page["nextLink"]))?;
        }
    }

    /// Returns the response body, or the 202 reply with the location to poll.
    async fn send(
        &self,
        url: &Url,
        body: Option<&Value>,
    ) -> Result<Result<Value, Reply>, CallError> {
        let SdkTransport { http, endpoint } = &self.transport;
        let is_metrics =
            url.host_str().is_some_and(|host| host.ends_with(".metrics.monitor.azure.com"));
        let audience = if is_metrics { Audience::Metrics } else { Audience::Management };
        let token = self.token(audience).await?;
        let request = http.request(
            if body.is_some() { Method::POST } else { Method::GET },
            with_endpoint(url.clone(), endpoint.as_ref()),
        );
        let reply = http
            .send(
                body.into_iter()
                    .fold(request.bearer_auth(token), |request, body| request.json(body)),
            )
            .await?;
        if reply.status == 202 {
            return Ok(Err(reply));
        }
        let response =
            json::body(http, &reply, |error, by_status| classify(&reply, error, by_status));
        if response.as_ref().is_err_and(|trouble| trouble.cause == ErrorClass::Credentials) {
            self.tokens[audience as usize].invalidate();
        }
        response.map(Ok)
    }

    /// Returns a token for an API. The secret is read again for each new token, in case it was rotated.
    pub(crate) async fn token(&self, audience: Audience) -> Result<String, CallError> {
        let origin = [MANAGEMENT, "https://metrics.monitor.azure.com", "https://storage.azure.com"]
            [audience as usize];
        if self.secret_watch.take_change() {
            self.tokens.iter().for_each(TokenCache::invalidate);
        }
        let fetch = async {
            let credential = self.identity.credential(&self.transport)?;
            let result = timeout(
                TOKEN_TIMEOUT,
                credential.get_token(&[&format!("{origin}/.default")], None),
            )
            .await;
            let response = result.map_err(|_| {
                CallError::timed_out(
                    ErrorClass::NoCredentials,
                    "cannot get a token: the request timed out; check `identity`",
                )
            })?;
            let token = response.map_err(|error| self.identity.token_error(&error))?;
            let left = SystemTime::from(token.expires_on)
                .duration_since(SystemTime::now())
                .unwrap_or_default();
            Ok((token.token.secret().to_owned(), left / 2))
        };
        self.tokens[audience as usize].get(fetch).await
    }
}

/// Builds a Resource Manager URL.
pub(crate) fn management_url(path: &str, query: &[(&str, &str)]) -> Url {
    let mut url = Url::parse(MANAGEMENT).expect("the URL is valid");
    url.set_path(path);
    url.query_pairs_mut().extend_pairs(query);
    url
}

/// Resolves a link from a response against the Resource Manager host.
pub(crate) fn link(written: &str) -> Result<Url, CallError> {
    let url = Url::parse(written)
        .map_err(|_| CallError::invalid_response("a link is not a valid URL"))?;
    Ok(with_endpoint(url, Url::parse(MANAGEMENT).ok().as_ref()))
}

/// Classifies an error. Resource Graph reports when its quota resets in its own header, as `00:00:03`.
fn classify(reply: &Reply, error: &Value, by_status: ErrorClass) -> ErrorClass {
    let seconds = |span: &str| {
        span.split(':')
            .try_fold(0_u64, |sum, part| sum.checked_mul(60)?.checked_add(part.parse().ok()?))
    };
    let back =
        reply.header("x-ms-user-quota-resets-after").and_then(seconds).map(Duration::from_secs);
    match (by_status, text(&error["code"])) {
        (ErrorClass::Throttled(pause), _) => ErrorClass::Throttled(pause.or(back)),
        (_, "RateLimiting" | "TooManyRequests") => ErrorClass::Throttled(back),
        _ => by_status,
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::MockResponse;
    use serde_json::json;

    use crate::testing::{MockAzure, error, page};

    #[tokio::test]
    async fn incomplete_response_is_an_error_not_an_empty_list() {
        let with = |key: &str, value| {
            let mut page = page(&[]);
            page[key] = value;
            MockResponse::new(200, page)
        };
        let cases = [
            (
                error(429, "RateLimiting").with("x-ms-user-quota-resets-after", "00:01:00"),
                "throttled (RateLimiting",
            ),
            (error(529, "Busy").with("retry-after", "60"), "throttled"),
            (error(401, "ExpiredAuthenticationToken"), "authentication failed"),
            (error(403, "AuthorizationFailed"), "permission denied"),
            (error(200, "InternalServerError"), "failed (InternalServerError"),
            (MockResponse::new(200, "{}"), "invalid response"),
            (with("totalRecords", json!(7)), "0 of 7"),
            (with("resultTruncated", json!("true")), "truncated"),
            (with("$skipToken", json!("again")), "does not terminate"),
        ];
        let tried = cases.map(async |(response, expected)| {
            let listed = MockAzure::start(move |_| response.clone()).await.list("resources").await;
            let trouble =
                listed.map_or_else(Some, |listing| listing.partial_error).expect(expected);
            assert!(
                trouble.to_string().contains(expected),
                "{trouble} does not contain {expected}"
            );
        });
        futures_util::future::join_all(tried).await;
    }

    #[tokio::test]
    async fn revoked_secret_is_reported_with_the_entra_id_error() {
        let mock_azure = MockAzure::start(|_| MockResponse::new(200, page(&[]))).await;
        std::fs::write(&mock_azure.secret, "revoked").unwrap();
        let error = mock_azure.list("resources").await.unwrap_err();
        assert_eq!(error.cause, cloud::ErrorClass::NoCredentials);
        let error = error.to_string();
        assert!(error.contains("AADSTS7000215") && !error.contains("revoked"), "{error}");
    }
}
