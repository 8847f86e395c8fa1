//! The client of the REST contract.

mod credentials;
mod redirect;
mod silence;
mod stream;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use client::http::{Builder, Proxy, read_body, root_cause};
use reqwest::{
    Method, RequestBuilder, Response, StatusCode, Url,
    header::{HeaderMap, HeaderValue, LINK, RETRY_AFTER},
};
use serde_json::Value;
use tokio::time::sleep;

use super::{
    error::{CliError, Refusal},
    output::note,
};
pub(crate) use credentials::{Credentials, SOCKET};
use silence::{disbelief, shown};

/// How long a connection may take.
const CONNECT: Duration = Duration::from_secs(5);
/// How long an answer may take, body included.
const ANSWER: Duration = Duration::from_secs(30);
/// How long one may take to something that every shard takes in.
const LONG: Duration = Duration::from_secs(300);
/// A watch that says nothing for so long is taken for dead; keep-alives come far more often.
const SILENCE: Duration = Duration::from_secs(60);
/// A write that the node could not do yet, or does not know the outcome of, is repeated so often.
const REPEATS: usize = 2;
const BETWEEN: Duration = Duration::from_secs(1);
/// The name of a write. A node gives it one, under which it may be repeated and is done once.
const KEY: &str = "idempotency-key";
/// The largest answer, in bytes.
const MAX_BODY: usize = 64 << 20;
/// How often a request may be sent on.
const MAX_HOPS: usize = 10;
/// The most pages that a list is followed for.
const MAX_PAGES: usize = 10_000;

/// The paths of the contract, part by part.
pub(crate) const RESOURCES: [&str; 4] = ["api", "v1", "infrastructure", "resources"];
/// Maintenance windows.
pub(crate) const MAINTENANCE: [&str; 4] = ["api", "v1", "infrastructure", "maintenance"];
/// The stream of changes.
pub(crate) const WATCH: [&str; 4] = ["api", "v1", "infrastructure", "watch"];

/// Parameters of a query.
pub(crate) type Query = Vec<(&'static str, String)>;

/// Asks one node.
#[derive(Debug, Clone)]
pub(crate) struct Client {
    base: Url,
    /// The same as it was typed.
    named: Url,
    http: reqwest::Client,
    /// For what every shard takes in, which may say nothing for long.
    patient: reqwest::Client,
    /// Whether it was told that the answers are out of date.
    told: Arc<AtomicBool>,
}

/// An answer that is no error.
#[derive(Debug)]
pub(crate) struct Answer {
    /// Its headers.
    pub(crate) headers: HeaderMap,
    /// Its body; null where there is none.
    pub(crate) body: Value,
}

impl Client {
    /// A client of the node at `named`, which may be a socket of this machine.
    ///
    /// # Errors
    /// It is to be asked over HTTPS, and this machine has no trusted certificates at all; or a file with credentials
    /// cannot be used.
    pub(crate) fn new(named: Url, credentials: &Credentials) -> Result<Self, CliError> {
        let socket = (named.scheme() == SOCKET).then(|| credentials::socket(&named));
        let base = match &socket {
            Some(_) => Url::parse("http://localhost/").expect("this is a URL"),
            None => named.clone(),
        };
        let (shown_to_it, authorities) = (credentials.headers()?, credentials.authorities()?);
        let local = base.host_str().is_some_and(|host| {
            let ip = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
            host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
        });
        let builder = |silence| Builder {
            // Watches and backups stream for as long as data arrives.
            timeout: None,
            connect_timeout: Some(CONNECT),
            read_timeout: Some(silence),
            headers: shown_to_it.clone(),
            // A proxy knows another localhost.
            proxy: if local { Proxy::Direct } else { Proxy::Environment },
            ca_certificates: authorities.clone(),
            unix_socket: socket.clone(),
            ..Builder::default()
        };
        let build = |silence| match builder(silence).build() {
            // A machine without trusted certificates can ask all the same: there is none to verify.
            Err(_) if base.scheme() == "http" => {
                Builder { ca_certificates: Some(Vec::new()), ..builder(silence) }.build()
            }
            built => built,
        };
        let refused = |e| CliError::Failed(format!("cannot set up HTTPS: {}", root_cause(&e)));
        let (http, patient) = (build(SILENCE).map_err(refused)?, build(LONG).map_err(refused)?);
        Ok(Self { base, named, http, patient, told: Arc::default() })
    }

    /// The node, for people.
    pub(crate) fn shown(&self) -> Url {
        shown(&self.named)
    }

    /// A GET of `path` and, below it, `rest`.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn get(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
    ) -> Result<Answer, CliError> {
        self.send(Method::GET, self.url(path, rest, query), None).await
    }

    /// A GET whose answer is no JSON document, but text.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn text(&self, path: &[&str], query: &Query) -> Result<String, CliError> {
        let answer = self.ask(&Method::GET, &self.url(path, &[], query), None, None).await?;
        let (_, body) = self.whole(answer).await?;
        String::from_utf8(body).map_err(|_| CliError::Failed("the answer is no text".to_owned()))
    }

    /// A POST of a document.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn create(&self, path: &[&str], body: &Value) -> Result<Answer, CliError> {
        self.send(Method::POST, self.url(path, &[], &Query::new()), Some(body)).await
    }

    /// A PUT, or a DELETE where there is no body.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn write(
        &self,
        path: &[&str],
        name: &str,
        body: Option<&Value>,
    ) -> Result<Answer, CliError> {
        let method = if body.is_some() { Method::PUT } else { Method::DELETE };
        self.send(method, self.url(path, &[name], &Query::new()), body).await
    }

    /// Something that every shard takes in, and that takes its time.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn apply(
        &self,
        method: Method,
        (path, rest): (&[&str], &[&str]),
        query: &Query,
        body: &Value,
    ) -> Result<Answer, CliError> {
        let complete = |request: RequestBuilder| request.timeout(LONG).json(body);
        let url = self.url(path, rest, query);
        self.read(self.follow(&self.patient, &method, url, complete).await?).await
    }

    /// A POST without a body to `path` and, below it, `rest`.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn post(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
    ) -> Result<Answer, CliError> {
        self.send(Method::POST, self.url(path, rest, query), None).await
    }

    /// A PUT without a body to `path` and, below it, `rest`.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn put(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
    ) -> Result<Answer, CliError> {
        self.send(Method::PUT, self.url(path, rest, query), None).await
    }

    /// A DELETE of `path` and, below it, `rest`.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn delete(&self, path: &[&str], rest: &[&str]) -> Result<Answer, CliError> {
        self.send(Method::DELETE, self.url(path, rest, &Query::new()), None).await
    }

    /// The pages of a list, until `most` items are there.
    ///
    /// # Errors
    /// As [`CliError`] says.
    pub(crate) async fn list(
        &self,
        path: &[&str],
        rest: &[&str],
        query: &Query,
        most: usize,
    ) -> Result<Vec<Value>, CliError> {
        let mut url = self.url(path, rest, query);
        let mut rows = Vec::new();
        for _ in 0..MAX_PAGES {
            let answer = self.send(Method::GET, url.clone(), None).await?;
            let Value::Array(page) = answer.body else {
                return Err(CliError::Failed(format!(
                    "{} did not answer with a list",
                    shown(&url)
                )));
            };
            rows.extend(page);
            if rows.len() >= most {
                rows.truncate(most);
                return Ok(rows);
            }
            let next = answer.headers.get(LINK).and_then(|link| next_page(link.to_str().ok()?));
            match next.map(|next| self.base.join(&next)) {
                None => return Ok(rows),
                // A token of ours must not go to another machine.
                Some(Ok(next)) if next.origin() == self.base.origin() => url = next,
                Some(_) => {
                    let detail = format!("{} links to another machine", shown(&url));
                    return Err(CliError::Failed(detail));
                }
            }
        }
        Err(CliError::Failed(format!(
            "there are more than {MAX_PAGES} pages; narrow the selection"
        )))
    }

    fn url(&self, path: &[&str], rest: &[&str], query: &Query) -> Url {
        let mut url = self.base.clone();
        if let Ok(mut parts) = url.path_segments_mut() {
            parts.pop_if_empty().extend(path).extend(rest);
        }
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    }

    async fn send(
        &self,
        method: Method,
        url: Url,
        body: Option<&Value>,
    ) -> Result<Answer, CliError> {
        let mut key = None;
        for _ in 0..REPEATS {
            let response = self.ask(&method, &url, body, key.as_ref()).await?;
            let Some(name) = repeatable(&response) else { return self.read(response).await };
            note("the node does not know yet whether the change was made; asking again");
            key = Some(name);
            sleep(BETWEEN).await;
        }
        let last = self.ask(&method, &url, body, key.as_ref()).await?;
        if repeatable(&last).is_some() {
            note("the change may have been made all the same: check before you run this again");
        }
        self.read(last).await
    }

    async fn ask(
        &self,
        method: &Method,
        url: &Url,
        body: Option<&Value>,
        key: Option<&HeaderValue>,
    ) -> Result<Response, CliError> {
        let complete = |request: RequestBuilder| {
            let mut request = request.timeout(ANSWER);
            if let Some(body) = body {
                request = request.json(body);
            }
            if let Some(key) = key {
                request = request.header(KEY, key);
            }
            request
        };
        self.follow(&self.http, method, url.clone(), complete).await
    }

    /// Asks, and asks again where the node sends it on to.
    async fn follow(
        &self,
        http: &reqwest::Client,
        method: &Method,
        mut url: Url,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, CliError> {
        for _ in 0..=MAX_HOPS {
            let request = complete(http.request(method.clone(), url));
            let answer = request.send().await.map_err(|e| self.unreachable(&e))?;
            match redirect::next(&self.base, method, &answer)? {
                Some(next) => url = next,
                None => return Ok(answer),
            }
        }
        Err(CliError::Failed(format!("{} redirects in a circle", self.shown())))
    }

    async fn read(&self, response: Response) -> Result<Answer, CliError> {
        let status = response.status();
        let (headers, body) = self.whole(response).await?;
        let body = match body.is_empty() || status == StatusCode::NO_CONTENT {
            true => Value::Null,
            false => serde_json::from_slice(&body).map_err(|_| {
                let node = self.shown();
                CliError::Failed(format!(
                    "{node} did not answer with JSON; is it a Bellwether node?"
                ))
            })?,
        };
        Ok(Answer { headers, body })
    }

    /// All of an answer that is no error.
    async fn whole(&self, mut response: Response) -> Result<(HeaderMap, Vec<u8>), CliError> {
        let (status, headers) = (response.status(), response.headers().clone());
        self.note_stale(&headers);
        let body = read_body(&mut response, MAX_BODY).await.map_err(|e| self.unreachable(&e))?;
        let body = body.ok_or_else(|| {
            CliError::Failed(format!("the answer is larger than {} MiB", MAX_BODY >> 20))
        })?;
        if !status.is_success() {
            let retry = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok());
            return Err(CliError::Refused(Refusal::read(status, retry, &body)));
        }
        Ok((headers, body))
    }

    /// Says once that what is shown may be out of date, because nothing is decided any more.
    fn note_stale(&self, headers: &HeaderMap) {
        let since = headers.get("bellwether-stale-since").and_then(|value| value.to_str().ok());
        if let Some(since) = since
            && !self.told.swap(true, Relaxed)
        {
            note(&format!(
                "the answer is out of date: this node has decided nothing since {since}; `curl {}readyz?verbose` says why",
                self.shown()
            ));
        }
    }

    /// Why an answer did not come, or broke off.
    pub(crate) fn unreachable(&self, error: &reqwest::Error) -> CliError {
        let (base, cause) = (self.shown(), root_cause(error));
        if let Some(remedy) = disbelief(&cause) {
            return CliError::Unreachable(format!("{base} is not believed: {cause}\n{remedy}"));
        }
        let what = match (error.is_connect(), error.is_timeout()) {
            (_, true) => format!("{base} does not answer in time"),
            (true, _) => format!("no node answers at {base}: {}", root_cause(error)),
            _ => format!("the connection to {base} broke: {}", root_cause(error)),
        };
        CliError::Unreachable(format!(
            "{what}\nstart a node with `bellwether run`, or name another with --server URL or BELLWETHER_SERVER"
        ))
    }
}

/// The name under which a write may be repeated, where that may help.
fn repeatable(response: &Response) -> Option<HeaderValue> {
    let later = response.status() == StatusCode::SERVICE_UNAVAILABLE;
    response.headers().get(KEY).filter(|_| later).cloned()
}

/// The target of `rel="next"` (RFC 8288).
fn next_page(link: &str) -> Option<String> {
    link.split(',').find_map(|part| {
        let (target, parameters) = part.trim().strip_prefix('<')?.split_once('>')?;
        let next = parameters.split(';').any(|p| {
            p.trim().strip_prefix("rel=").is_some_and(|rel| rel.trim_matches('"') == "next")
        });
        next.then(|| target.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    #[tokio::test]
    async fn a_write_of_unknown_outcome_is_repeated_under_its_name() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = Client::new(
            format!("http://{}", listener.local_addr().unwrap()).parse().unwrap(),
            &Credentials::default(),
        );
        let node = tokio::spawn(async move {
            let mut asked = Vec::new();
            for answer in ["503 Service Unavailable\r\nidempotency-key: k1", "204 No Content"] {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = vec![0; 4_096];
                let length = stream.read(&mut request).await.unwrap();
                asked.push(String::from_utf8_lossy(&request[..length]).into_owned());
                let answer =
                    format!("HTTP/1.1 {answer}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
            asked
        });
        client.unwrap().write(&MAINTENANCE, "m", None).await.unwrap();
        let asked = node.await.unwrap();
        assert!(!asked[0].contains("idempotency-key"), "{}", asked[0]);
        assert!(asked[1].contains("idempotency-key: k1"), "{}", asked[1]);
    }

    #[test]
    fn the_next_page_is_found_among_links() {
        let link = "</a?x=1>; rel=\"prev\", </a?continue=b%2C>; title=x; rel=\"next\"";
        assert_eq!(next_page(link).as_deref(), Some("/a?continue=b%2C"));
        assert_eq!(next_page("</a>; rel=prev"), None);
        assert_eq!(next_page(""), None);
    }

    #[test]
    fn ids_and_queries_are_encoded() {
        let client =
            Client::new("http://127.0.0.1:1/base/".parse().unwrap(), &Credentials::default())
                .unwrap();
        let query = vec![("labels", "a in (b,c)".to_owned())];
        let url = client.url(&RESOURCES, &["a/b@c:d", "events"], &query);
        assert_eq!(
            url.as_str(),
            "http://127.0.0.1:1/base/api/v1/infrastructure/resources/a%2Fb@c:d/events?labels=a+in+%28b%2Cc%29"
        );
    }
}
