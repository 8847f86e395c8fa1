//! Google Cloud credentials and authenticated API calls.

use std::time::Duration;

use cloud::{
    CallError, Caller, Credential, ErrorClass, Http, Paginator, SecretValue, SecretWatch, Service,
    TokenCache,
    json::{self, items, text, with_endpoint},
};
use google_cloud_auth::credentials::{
    self, CacheableResource, Credentials, external_account, impersonated, service_account,
    user_account,
};
use reqwest::{Method, Url, header::HeaderMap};
use serde_json::Value;
use tokio::time::Instant;

/// The credentials file is reloaded at this interval, in case the key was rotated. The library refreshes tokens itself.
const CREDENTIALS_TTL: Duration = Duration::from_secs(3_600);
const TOKEN_TIMEOUT: Duration = Duration::from_secs(20);

/// A Google Cloud API.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Api {
    pub(crate) service: Service,
    /// The base URL.
    pub(crate) base: &'static str,
}

/// Credentials and HTTP client of a source.
pub(crate) struct Session {
    pub(crate) http: Http,
    /// Id and start of a BigQuery job that may exist, and whose result has not been read.
    pub(crate) pending_job: tokio::sync::Mutex<Option<(String, Instant)>>,
    endpoint: Option<Url>,
    source: Option<Credential>,
    secret_watch: SecretWatch,
    credentials: TokenCache<Credentials>,
}

impl Api {
    /// Builds a URL; the path segments are percent-encoded.
    pub(crate) fn url(self, path: &[&str], query: &[(&str, &str)]) -> Url {
        let mut url = Url::parse(self.base).expect("the base is a URL");
        url.path_segments_mut().expect("the base URL has a path").extend(path);
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    }
}

impl Session {
    pub(crate) fn new(http: Http, endpoint: Option<Url>, source: Option<Credential>) -> Self {
        let secret_watch = source.as_ref().map(Credential::watch).unwrap_or_default();
        Self {
            http,
            pending_job: None.into(),
            endpoint,
            source,
            secret_watch,
            credentials: TokenCache::default(),
        }
    }

    /// Makes a call (POST if there is a body). The response's `kind` must start with `kind`, which may be empty.
    pub(crate) async fn call(
        &self,
        caller: &Caller,
        api: Api,
        (url, kind): (&Url, &str),
        body: Option<&Value>,
    ) -> Result<Value, CallError> {
        let attempt = async || {
            let method = if body.is_some() { Method::POST } else { Method::GET };
            let request = self
                .http
                .request(method, with_endpoint(url.clone(), self.endpoint.as_ref()))
                .headers(self.headers().await?);
            let reply = self
                .http
                .send(body.into_iter().fold(request, |request, body| request.json(body)))
                .await?;
            let response = json::body(&self.http, &reply, classify);
            if response.as_ref().is_err_and(|error| error.cause == ErrorClass::Credentials) {
                self.credentials.invalidate();
            }
            // An empty list has no `items`, so only `kind` distinguishes it from another server's response.
            response.and_then(|response| {
                if text(&response["kind"]).starts_with(kind) {
                    Ok(response)
                } else {
                    Err(CallError::invalid_response("not from Google Cloud"))
                }
            })
        };
        caller.call(api.service, attempt).await
    }

    /// Follows the pages of a list and collects the items of each.
    pub(crate) async fn list(
        &self,
        caller: &Caller,
        api: Api,
        (url, kind): (&Url, &str),
        mut take: impl FnMut(&mut Value) -> Vec<Value>,
    ) -> Result<Vec<Value>, CallError> {
        let (mut paginator, mut all) = (Paginator::default(), Vec::new());
        loop {
            let mut url = url.clone();
            if let Some(token) = paginator.token() {
                url.query_pairs_mut().append_pair("pageToken", &token);
            }
            let mut page = self.call(caller, api, (&url, kind), None).await?;
            all.extend(take(&mut page));
            if !paginator.advance(page["nextPageToken"].as_str(), all.len())? {
                return Ok(all);
            }
        }
    }

    async fn headers(&self) -> Result<HeaderMap, CallError> {
        if self.secret_watch.take_change() {
            self.credentials.invalidate();
        }
        let credentials = self
            .credentials
            .get(async { Ok((load(self.source.as_ref())?, CREDENTIALS_TTL)) })
            .await?;
        let result = tokio::time::timeout(
            TOKEN_TIMEOUT,
            credentials.headers(hyper::http::Extensions::new()),
        )
        .await;
        let trouble = match result {
            Ok(Ok(CacheableResource::New { data, .. })) => return Ok(data),
            Ok(Ok(CacheableResource::NotModified)) => {
                CallError::new(ErrorClass::NoCredentials, "no token")
            }
            Ok(Err(error)) => CallError::from_error(ErrorClass::NoCredentials, NO_TOKEN, &error),
            Err(_) => CallError::timed_out(
                ErrorClass::NoCredentials,
                format!("{NO_TOKEN}: the request timed out"),
            ),
        };
        // The library never retries credentials that were rejected.
        self.credentials.invalidate();
        Err(trouble)
    }
}

const NO_TOKEN: &str =
    "cannot get a token; check `credentials_file` or GOOGLE_APPLICATION_CREDENTIALS";

/// Moves an array out of a page.
pub(crate) fn take_array(page: &mut Value, key: &str) -> Vec<Value> {
    page.get_mut(key).and_then(Value::as_array_mut).map(std::mem::take).unwrap_or_default()
}

fn load(source: Option<&Credential>) -> Result<Credentials, CallError> {
    let Some(source) = source else {
        return credentials::Builder::default()
            .build()
            .map_err(|error| CallError::from_error(ErrorClass::NoCredentials, NO_TOKEN, &error));
    };
    parse(&source.value().map_err(unavailable)?, &source.to_string())
}

fn unavailable(reason: String) -> CallError {
    CallError::new(ErrorClass::NoCredentials, reason)
}

fn parse(value: &SecretValue, source: &str) -> Result<Credentials, CallError> {
    let unusable = |reason: &str| unavailable(format!("{source} {reason}"));
    let bytes = value.read_blocking().map_err(unavailable)?;
    // The parse error is not quoted, because the file contains a key.
    let key: Value =
        serde_json::from_slice(&bytes).map_err(|_| unusable("is not valid UTF-8 JSON"))?;
    let built = match text(&key["type"]) {
        "service_account" => service_account::Builder::new(key).build(),
        // The other types can run programs, read files of the node, and name further servers.
        _ if matches!(value, SecretValue::Stored(_)) => {
            return Err(unusable("is stored, so it must be a service account key"));
        }
        "external_account" => external_account::Builder::new(key).build(),
        "impersonated_service_account" => impersonated::Builder::new(key).build(),
        "authorized_user" => user_account::Builder::new(key).build(),
        _ => return Err(unusable("has no supported credentials `type`")),
    };
    built.map_err(|_| unusable("is missing fields required by its `type`; download it again"))
}

/// Classifies an error. Google also uses 403 for rate limiting.
fn classify(error: &Value, by_status: ErrorClass) -> ErrorClass {
    let mut reasons = items(&error["errors"])
        .iter()
        .chain(items(&error["details"]))
        .map(|one| text(&one["reason"]));
    let is_throttled = text(&error["status"]) == "RESOURCE_EXHAUSTED"
        || reasons.any(|reason| {
            ["rateLimitExceeded", "userRateLimitExceeded", "RATE_LIMIT_EXCEEDED"].contains(&reason)
        });
    match by_status {
        ErrorClass::Throttled(_) => by_status,
        _ if is_throttled => ErrorClass::Throttled(None),
        _ => by_status,
    }
}

#[cfg(test)]
mod tests {
    use cloud::testing::MockResponse;
    use serde_json::json;

    use super::{SecretValue, parse};
    use crate::testing::{MockGoogle, error};

    #[test]
    fn stored_credentials_of_another_type_than_a_key_are_rejected() {
        let key = json!({"type": "external_account", "credential_source": {"file": "token"}});
        let value = SecretValue::Stored(key.to_string().into());
        let error = parse(&value, "the secret").expect_err("it is rejected").to_string();
        assert!(error.contains("must be a service account key"), "{error}");
    }

    #[tokio::test]
    async fn incomplete_response_is_an_error_not_an_empty_list() {
        let cases = [
            (error(403, "rateLimitExceeded"), "compute: throttled (rateLimitExceeded"),
            (error(403, "forbidden"), "permission denied"),
            (error(401, "authError"), "authentication failed"),
            (error(429, "tooMany").with("retry-after", "60"), "throttled"),
            (
                MockResponse::new(200, json!({"error": {"code": 503, "message": "later"}})),
                "failed (HTTP 200: later",
            ),
            (
                MockResponse::new(200, "{\"kind\": \"compute#diskAggregatedList\", \"items\": {"),
                "invalid response",
            ),
            (MockResponse::new(200, "{}"), "not from Google"),
            (
                MockResponse::new(
                    200,
                    json!({"kind": "compute#diskAggregatedList", "nextPageToken": "again"}),
                ),
                "does not terminate",
            ),
        ];
        let tried = cases.map(async |(response, expected)| {
            let trouble = MockGoogle::start(move |_| response.clone())
                .await
                .list("volumes")
                .await
                .unwrap_err();
            assert!(
                trouble.to_string().contains(expected),
                "{trouble} does not contain {expected}"
            );
        });
        futures_util::future::join_all(tried).await;
    }
}
