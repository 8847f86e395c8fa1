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
use serde_json::json;
use tokio::{net::TcpListener, sync::watch};
use tokio_util::task::AbortOnDropHandle;

use super::{
    Cloud, Fault, Rule, SECRETS,
    answers::{Answer, Asked, between},
    azure::Azure,
    faults, gaps,
};

/// The node's own AWS access key.
pub(super) const OWN_KEY: &str = "AKIAOFTHENODE";

/// The backend that serves a cloud's requests.
pub(super) enum Behind {
    Server(String),
    Azure(Arc<Azure>),
}

/// Call counters since the last reset.
#[derive(Debug, Clone, Default)]
pub struct Count {
    /// Calls by action.
    pub calls: BTreeMap<String, u64>,
    /// Series requested from CloudWatch, which AWS would charge for.
    pub series: u64,
    /// Calls that had no recorded response.
    pub fresh: u64,
    /// Calls affected by a fault.
    pub struck: u64,
}

/// The running proxy. It stops on drop.
pub struct Proxy {
    urls: Vec<String>,
    shared: Arc<Shared>,
    _serving: Vec<AbortOnDropHandle<()>>,
}

struct Shared {
    behind: [Behind; 3],
    client: reqwest::Client,
    state: Mutex<State>,
    /// Incremented whenever the rules change.
    changed: watch::Sender<u64>,
}

#[derive(Default)]
struct State {
    rules: Vec<Rule>,
    count: Count,
    /// Issued keys and tokens, each with its cloud and account.
    issued: HashMap<String, (Cloud, String)>,
    expired: HashSet<String>,
    recorded: Option<HashMap<String, Answer>>,
}

impl Proxy {
    pub(super) async fn start(behind: [Behind; 3]) -> Result<Self> {
        let client = reqwest::Client::builder().no_proxy().build()?;
        let shared = Arc::new(Shared {
            behind,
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
                    shared.answer(Asked { cloud, method, uri, headers, body }).await.into_response()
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
    pub fn count(&self) -> Count {
        self.shared.state.lock().count.clone()
    }

    /// Returns the counters and resets them.
    #[must_use]
    pub fn take_count(&self) -> Count {
        std::mem::take(&mut self.shared.state.lock().count)
    }

    /// Starts recording responses: a repeated call gets the recorded response immediately.
    pub fn record(&self) {
        self.shared.state.lock().recorded.get_or_insert_default();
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

    async fn answer(&self, asked: Asked) -> Answer {
        if asked.uri.path() == "/_faults" {
            let read = serde_json::from_slice(&asked.body).map(|rules| self.set(rules));
            return read.map_or_else(
                |error| Answer::new(400, format!("{error}\n")),
                |()| Answer::new(204, ""),
            );
        }
        let mut changed = self.changed.subscribe();
        let (faults, is_expired) = self.state.lock().strike(&asked);
        if faults.contains(&Fault::Dark) {
            let _ = changed.changed().await;
            return Answer::new(504, "");
        }
        let instead = faults
            .iter()
            .find_map(|fault| fault.instead(&asked))
            .or_else(|| is_expired.then(|| faults::expired(&asked)));
        let answer = match instead {
            Some(answer) => answer,
            None => self.recorded(&asked).await,
        };
        faults.iter().fold(answer, |answer, fault| fault.after(&asked, answer))
    }

    async fn recorded(&self, asked: &Asked) -> Answer {
        let key = self.state.lock().same_as(asked);
        if let Some(answer) =
            self.state.lock().recorded.as_ref().and_then(|recorded| recorded.get(&key))
        {
            return answer.clone();
        }
        let answer =
            self.fresh(asked).await.unwrap_or_else(|error| Answer::new(502, error.to_string()));
        let mut state = self.state.lock();
        state.note_key(asked, &answer);
        state.count.fresh += 1;
        state
            .recorded
            .iter_mut()
            .filter(|_| answer.status == 200)
            .for_each(|recorded| drop(recorded.insert(key.clone(), answer.clone())));
        answer
    }

    async fn fresh(&self, asked: &Asked) -> Result<Answer> {
        if asked.cloud != Cloud::Aws
            && let Some(answer) = self.state.lock().at_the_door(asked)
        {
            return Ok(answer);
        }
        match &self.behind[asked.cloud as usize] {
            Behind::Azure(azure) => Ok(azure.answer(asked)),
            Behind::Server(url) if asked.action() == "DescribeVolumeStatus" => {
                Ok(gaps::volume_status(self.forward(url, &gaps::volumes(asked)).await?))
            }
            Behind::Server(url) => match gaps::of_google(asked) {
                Some(answer) => Ok(answer),
                None => self.forward(url, asked).await,
            },
        }
    }

    async fn forward(&self, url: &str, asked: &Asked) -> Result<Answer> {
        let mut headers = asked.headers.clone();
        headers.remove("content-length");
        let request = self
            .client
            .request(asked.method.clone(), format!("{url}{}", asked.uri))
            .headers(headers);
        let answer = request.body(asked.body.clone()).send().await?;
        let (status, mut headers) = (answer.status().as_u16(), answer.headers().clone());
        headers.remove("date");
        Ok(Answer { status, headers, body: answer.bytes().await? })
    }
}

impl State {
    /// Counts a call. Returns the faults that apply, and true if its credentials have expired.
    fn strike(&mut self, asked: &Asked) -> (Vec<Fault>, bool) {
        let (action, body) = (asked.action(), asked.text());
        let account = self.issued.get(asked.credential()).map_or("", |(_, account)| account);
        let places = [account, asked.header("authorization"), asked.uri.path(), &body];
        let strikes = |rule: &&mut Rule| {
            rule.cloud == asked.cloud
                && rule.times != Some(0)
                && places.iter().any(|place| place.contains(&rule.only))
        };
        let faults: Vec<Fault> = self
            .rules
            .iter_mut()
            .filter(strikes)
            .map(|rule| {
                rule.times = rule.times.map(|times| times - 1);
                rule.fault.clone()
            })
            .collect();
        self.count.struck += u64::from(!faults.is_empty());
        self.count.series +=
            if action == "GetMetricData" { body.matches("MetricName").count() as u64 } else { 0 };
        *self.count.calls.entry(action).or_default() += 1;
        (faults, self.expired.contains(asked.credential()))
    }

    /// Returns the key under which a call's response is recorded. It omits access keys, session names and times, which
    /// vary between runs.
    fn same_as(&self, asked: &Asked) -> String {
        let (action, body) = (asked.action(), asked.text());
        let what = match action.as_str() {
            "AssumeRole" => between(&body, "RoleArn=", "&").unwrap_or_default().to_owned(),
            "GetMetricData" => body.matches("MetricName").count().to_string(),
            _ => body,
        };
        let account = self.issued.get(asked.credential()).map_or("", |(_, account)| account);
        let program = asked.header("user-agent").split('/').next().unwrap_or_default();
        format!("{program} {account} {} {action} {what}", asked.uri)
    }

    fn note_key(&mut self, asked: &Asked, answer: &Answer) {
        if asked.action() == "AssumeRole" {
            let xml = String::from_utf8_lossy(&answer.body);
            let found =
                between(&xml, "<AccessKeyId>", "<").zip(between(&xml, "arn:aws:sts::", ":"));
            self.issued.extend(
                found.map(|(key, account)| (key.to_owned(), (Cloud::Aws, account.to_owned()))),
            );
        }
    }

    /// Issues a token, or rejects a call that has no valid one.
    fn at_the_door(&mut self, asked: &Asked) -> Option<Answer> {
        let is_known = if asked.signs_in() {
            asked.cloud == Cloud::Google || asked.text().contains(SECRETS[1])
        } else {
            self.issued.contains_key(asked.credential())
        };
        if !is_known {
            return Fault::Revoked.instead(asked);
        }
        asked.signs_in().then(|| {
            let token = format!("token-{}", self.issued.len());
            self.issued.insert(token.clone(), (asked.cloud, String::new()));
            Answer::json(
                200,
                &json!({"access_token": token, "token_type": "Bearer", "expires_in": 3_600}),
            )
        })
    }
}
