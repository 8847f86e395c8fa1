//! A proxy in front of the three mock clouds that counts calls, issues tokens and injects faults.
//!
//! For scripts and manual use, `PUT /_faults` on any of its ports accepts a list of [`Rule`]s.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

use anyhow::Result;
use axum::{
    Router,
    body::Bytes,
    extract::DefaultBodyLimit,
    http::{HeaderMap, Method, Uri},
};
use parking_lot::Mutex;
use regex::bytes::Regex;
use serde_json::json;
use tokio::{net::TcpListener, sync::watch};
use tokio_util::task::AbortOnDropHandle;

use super::{
    Cloud, Fault, Rule, SECRETS,
    azure::Azure,
    faults, gaps,
    messages::{CloudRequest, CloudResponse, between},
};

/// The node's own AWS access key.
pub(super) const OWN_KEY: &str = "AKIAOFTHENODE";

/// The backend that serves a cloud's requests.
pub(super) enum Backend {
    Server(String),
    Azure(Arc<Azure>),
}

/// Call counters since the last reset.
#[derive(Debug, Clone, Default)]
pub struct CallCounts {
    /// Calls by action.
    pub calls: BTreeMap<String, u64>,
    /// Series requested from CloudWatch, which AWS would charge for.
    pub series: u64,
    /// Calls that had no recorded response.
    pub fresh: u64,
    /// Calls affected by a fault.
    pub faulted: u64,
}

/// The running proxy. It stops on drop.
pub struct Proxy {
    urls: Vec<String>,
    shared: Arc<Shared>,
    _serving: Vec<AbortOnDropHandle<()>>,
}

struct Shared {
    behind: [Backend; 3],
    client: reqwest::Client,
    state: Mutex<State>,
    /// Incremented whenever the rules change.
    changed: watch::Sender<u64>,
}

#[derive(Default)]
struct State {
    rules: Vec<Rule>,
    count: CallCounts,
    /// Issued keys and tokens, each with its cloud and account.
    issued: HashMap<String, (Cloud, String)>,
    expired: HashSet<String>,
    recorded: Option<HashMap<String, CloudResponse>>,
    /// See [`Proxy::copy_account`].
    original_account: Option<String>,
}

impl Proxy {
    pub(super) async fn start(backend: [Backend; 3]) -> Result<Self> {
        let client = reqwest::Client::builder().no_proxy().build()?;
        let shared = Arc::new(Shared {
            behind: backend,
            client,
            state: Mutex::default(),
            changed: watch::Sender::new(0),
        });
        let (mut urls, mut serving) = (Vec::new(), Vec::new());
        for cloud in Cloud::ALL {
            let (listener, shared) = (TcpListener::bind("127.0.0.1:0").await?, Arc::clone(&shared));
            urls.push(format!("http://{}", listener.local_addr()?));
            let router = Router::new().fallback(
                async move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
                    shared
                        .respond(CloudRequest { cloud, method, uri, headers, body })
                        .await
                        .into_response()
                },
            );
            let serve = async {
                drop(axum::serve(listener, router.layer(DefaultBodyLimit::disable())).await);
            };
            serving.push(AbortOnDropHandle::new(tokio::spawn(serve)));
        }
        Ok(Self { urls, shared, _serving: serving })
    }

    /// The endpoint URL of a cloud.
    #[must_use]
    pub fn url(&self, cloud: Cloud) -> String {
        self.urls[cloud as usize].clone()
    }

    /// Replaces the active fault rules.
    pub fn set(&self, rules: impl IntoIterator<Item = Rule>) {
        self.shared.set(rules.into_iter().collect());
    }

    /// Returns the counters.
    #[must_use]
    pub fn count(&self) -> CallCounts {
        self.shared.state.lock().count.clone()
    }

    /// Returns the counters and resets them.
    #[must_use]
    pub fn take_count(&self) -> CallCounts {
        std::mem::take(&mut self.shared.state.lock().count)
    }

    /// Starts recording responses: a repeated call gets the recorded response immediately.
    pub fn record(&self) {
        self.shared.state.lock().recorded.get_or_insert_default();
    }

    /// Gives every other AWS account a copy of the responses that were recorded for this one, with ids of its own. The
    /// accounts must differ in their last two digits.
    pub fn copy_account(&self, account: &str) {
        self.shared.state.lock().original_account = Some(account.to_owned());
    }
}

impl Shared {
    fn set(&self, rules: Vec<Rule>) {
        let state = &mut *self.state.lock();
        let expires = |cloud: Cloud| {
            rules.iter().any(|rule| rule.cloud == cloud && rule.fault == Fault::Expired)
        };
        state.expired.extend(
            state
                .issued
                .iter()
                .filter(|(_, (cloud, _))| expires(*cloud))
                .map(|(key, _)| key.clone()),
        );
        state.rules = rules;
        self.changed.send_modify(|changes| *changes += 1);
    }

    async fn respond(&self, request: CloudRequest) -> CloudResponse {
        if request.uri.path() == "/_faults" {
            let read = serde_json::from_slice(&request.body).map(|rules| self.set(rules));
            return read.map_or_else(
                |error| CloudResponse::new(400, format!("{error}\n")),
                |()| CloudResponse::new(204, ""),
            );
        }
        let mut changed = self.changed.subscribe();
        let (faults, is_expired) = self.state.lock().match_faults(&request);
        if faults.contains(&Fault::Dark) {
            let _ = changed.changed().await;
            return CloudResponse::new(504, "");
        }
        let instead = faults
            .iter()
            .find_map(|fault| fault.intercept(&request))
            .or_else(|| is_expired.then(|| faults::expired(&request)));
        let response = match instead {
            Some(response) => response,
            None => self.recorded(&request).await,
        };
        faults.iter().fold(response, |response, fault| fault.alter_response(&request, response))
    }

    async fn recorded(&self, request: &CloudRequest) -> CloudResponse {
        let key = self.state.lock().replay_key(request);
        if let Some(response) =
            self.state.lock().recorded.as_ref().and_then(|recorded| recorded.get(&key))
        {
            return response.clone();
        }
        if let Some(response) = self.state.lock().copy_response(request, &key) {
            return response;
        }
        let response = self
            .fresh(request)
            .await
            .unwrap_or_else(|error| CloudResponse::new(502, error.to_string()));
        let mut state = self.state.lock();
        state.note_key(request, &response);
        state.count.fresh += 1;
        state
            .recorded
            .iter_mut()
            .filter(|_| response.status == 200)
            .for_each(|recorded| drop(recorded.insert(key.clone(), response.clone())));
        response
    }

    async fn fresh(&self, request: &CloudRequest) -> Result<CloudResponse> {
        if request.cloud != Cloud::Aws
            && let Some(response) = self.state.lock().authenticate(request)
        {
            return Ok(response);
        }
        match &self.behind[request.cloud as usize] {
            Backend::Azure(azure) => Ok(azure.respond(request)),
            Backend::Server(url) if request.action() == "DescribeVolumeStatus" => {
                Ok(gaps::volume_status(self.forward(url, &gaps::volumes(request)).await?))
            }
            Backend::Server(url) => match gaps::google_stub(request) {
                Some(response) => Ok(response),
                None => self.forward(url, request).await,
            },
        }
    }

    async fn forward(&self, url: &str, requested: &CloudRequest) -> Result<CloudResponse> {
        let mut headers = requested.headers.clone();
        headers.remove("content-length");
        let request = self
            .client
            .request(requested.method.clone(), format!("{url}{}", requested.uri))
            .headers(headers);
        let response = request.body(requested.body.clone()).send().await?;
        let (status, mut headers) = (response.status().as_u16(), response.headers().clone());
        headers.remove("date");
        Ok(CloudResponse { status, headers, body: response.bytes().await? })
    }
}

impl State {
    /// Counts a call. Returns the faults that apply, and true if its credentials have expired.
    fn match_faults(&mut self, request: &CloudRequest) -> (Vec<Fault>, bool) {
        let (action, body) = (request.action(), request.text());
        let account = self.issued.get(request.credential()).map_or("", |(_, account)| account);
        let places = [account, request.header("authorization"), request.uri.path(), &body];
        let applies = |rule: &&mut Rule| {
            rule.cloud == request.cloud
                && rule.times != Some(0)
                && places.iter().any(|place| place.contains(&rule.only))
        };
        let faults: Vec<Fault> = self
            .rules
            .iter_mut()
            .filter(applies)
            .map(|rule| {
                rule.times = rule.times.map(|times| times - 1);
                rule.fault.clone()
            })
            .collect();
        self.count.faulted += u64::from(!faults.is_empty());
        self.count.series +=
            if action == "GetMetricData" { body.matches("MetricName").count() as u64 } else { 0 };
        *self.count.calls.entry(action).or_default() += 1;
        (faults, self.expired.contains(request.credential()))
    }

    /// Returns the key under which a call's response is recorded. It omits access keys, session names and times, which
    /// vary between runs.
    fn replay_key(&self, request: &CloudRequest) -> String {
        let (action, body) = (request.action(), request.text());
        let what = match action.as_str() {
            "AssumeRole" => between(&body, "RoleArn=", "&").unwrap_or_default().to_owned(),
            "GetMetricData" => body.matches("MetricName").count().to_string(),
            // Go's SDK writes the keys of a CBOR map in random order.
            "ListMetrics" => {
                let mut bytes = request.body.to_vec();
                bytes.sort_unstable();
                bytes.escape_ascii().to_string()
            }
            _ => body,
        };
        let account = self.issued.get(request.credential()).map_or("", |(_, account)| account);
        let program = request.header("user-agent").split('/').next().unwrap_or_default();
        format!("{program} {account} {} {action} {what}", request.uri)
    }

    /// Records and returns the original account's response to the same call, with the caller's ids.
    fn copy_response(&mut self, request: &CloudRequest, key: &str) -> Option<CloudResponse> {
        let original = self.original_account.as_deref()?;
        let (_, account) = self.issued.get(request.credential())?;
        let recorded = self.recorded.as_mut()?;
        let mut response = recorded.get(&key.replace(account, original))?.clone();
        // The lengths stay the same, because CBOR encodes them.
        let own_id = format!("${{1}}{}${{2}}", account.get(10..)?);
        let ids = Regex::new("(i-|vol-)[0-9a-f]{2}([0-9a-f]{6})").ok()?;
        let body = ids.replace_all(&response.body, own_id.as_bytes());
        let body = Regex::new(original).ok()?.replace_all(&body, account.as_bytes()).into_owned();
        response.body = body.into();
        recorded.insert(key.to_owned(), response.clone());
        Some(response)
    }

    fn note_key(&mut self, request: &CloudRequest, response: &CloudResponse) {
        if request.action() == "AssumeRole" {
            let xml = String::from_utf8_lossy(&response.body);
            let found =
                between(&xml, "<AccessKeyId>", "<").zip(between(&xml, "arn:aws:sts::", ":"));
            self.issued.extend(
                found.map(|(key, account)| (key.to_owned(), (Cloud::Aws, account.to_owned()))),
            );
        }
    }

    /// Issues a token, or rejects a call that has no valid one.
    fn authenticate(&mut self, request: &CloudRequest) -> Option<CloudResponse> {
        let is_known = if request.is_auth_request() {
            request.cloud == Cloud::Google || request.text().contains(SECRETS[1])
        } else {
            self.issued.contains_key(request.credential())
        };
        if !is_known {
            return Fault::Revoked.intercept(request);
        }
        request.is_auth_request().then(|| {
            let token = format!("token-{}", self.issued.len());
            self.issued.insert(token.clone(), (request.cloud, String::new()));
            CloudResponse::json(
                200,
                &json!({"access_token": token, "token_type": "Bearer", "expires_in": 3_600}),
            )
        })
    }
}
