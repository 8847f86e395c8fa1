//! The servers that a script's nodes connect to: HTTP, Docker's socket and Redis. Scripts supply the responses.

use std::{
    collections::{BTreeMap, HashSet},
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    sync::Arc,
};

use anyhow::Result;
use axum::{
    Router,
    http::{StatusCode, Uri},
};
use bellwether_tests::receiver::{Call, Receiver, Reply};
use parking_lot::Mutex;
use reqwest::Url;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream, UnixListener},
    task::JoinSet,
};

use crate::{pattern, recording::parse_body};

/// Elasticsearch's responses to these have one item for each requested one, so a script cannot supply them.
const BULK: &str = "/elasticsearch/_bulk";
const MULTI_GET: &str = "/elasticsearch/_mget";
/// Headers that describe the HTTP client and not the message.
const TRANSPORT_HEADERS: [&str; 5] =
    ["accept", "accept-encoding", "content-length", "host", "user-agent"];

pub(crate) struct Mocks {
    http: Receiver,
    docker: PathBuf,
    redis: SocketAddr,
    replies: Replies,
    _servers: JoinSet<std::io::Result<()>>,
    _directory: TempDir,
}

/// Responses, each with the pattern of its requests.
#[derive(Clone, Default)]
struct Replies(Arc<Mutex<Vec<(String, Reply)>>>);

impl Mocks {
    pub(crate) async fn start() -> Result<Self> {
        let replies = Replies::default();
        let for_http = replies.clone();
        let http = Receiver::listen(Ipv4Addr::LOCALHOST.into(), move |call| for_http.http(call))?;
        let directory = tempfile::tempdir()?;
        let docker = directory.path().join("docker.sock");
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let redis = listener.local_addr()?;
        let mut servers = JoinSet::new();
        servers.spawn(replies.clone().serve_docker(UnixListener::bind(&docker)?));
        servers.spawn(replies.clone().serve_redis(listener));
        Ok(Self { http, docker, redis, replies, _servers: servers, _directory: directory })
    }

    /// Returns the addresses, by their names in scripts.
    pub(crate) fn variables(&self) -> BTreeMap<String, String> {
        BTreeMap::from([
            ("MOCK".to_owned(), self.http.url.replace("http://", "")),
            ("DOCKER".to_owned(), self.docker.display().to_string()),
            ("REDIS".to_owned(), self.redis.to_string()),
        ])
    }

    pub(crate) fn set(&self, prefix: &str, reply: Reply) {
        self.replies.0.lock().push((format!("{prefix}*"), reply));
    }

    /// Returns the HTTP requests whose path has this prefix.
    pub(crate) fn sent(&self, prefix: &str) -> Result<Vec<Value>> {
        self.http.calls(prefix).iter().map(describe).collect()
    }

    /// Returns the documents of the indices with this prefix. As in Elasticsearch, an id is stored once.
    pub(crate) fn indexed(&self, prefix: &str) -> Result<Vec<Value>> {
        let mut seen = HashSet::new();
        let mut documents = Vec::new();
        for call in self.http.calls(BULK) {
            let mut lines = str::from_utf8(&call.bytes)?.lines().map(serde_json::from_str::<Value>);
            while let (Some(action), Some(document)) = (lines.next(), lines.next()) {
                let action = action?;
                let index = action["create"]["_index"].as_str().unwrap_or_default();
                if index.starts_with(prefix) && seen.insert(action.to_string()) {
                    documents.push(json!({"_index": index, "_source": document?}));
                }
            }
        }
        Ok(documents)
    }
}

impl Replies {
    /// Returns the matching response that was set last.
    fn get(&self, request: &str) -> Reply {
        let replies = self.0.lock();
        let found = replies.iter().rfind(|(requests, _)| pattern::matches(requests, request));
        found.map_or_else(|| Reply::of(200, "{}"), |(_, reply)| reply.clone())
    }

    fn http(&self, call: &Call) -> Reply {
        let text = String::from_utf8_lossy(&call.bytes);
        let body = if call.path.starts_with(BULK) {
            let count = text.lines().count() / 2;
            json!({"items": vec![json!({"create": {"status": 201}}); count]})
        } else if call.path.starts_with(MULTI_GET) {
            let count = call.body["docs"].as_array().map_or(0, Vec::len);
            json!({"docs": vec![json!({"found": true}); count]})
        } else {
            return self.get(&format!("{} {text}", call.path));
        };
        Reply::of(200, &body.to_string())
    }

    async fn serve_docker(self, listener: UnixListener) -> std::io::Result<()> {
        let respond = move |uri: Uri| async move {
            let Reply { status, body, .. } = self.get(uri.path());
            (StatusCode::from_u16(status).unwrap_or_default(), [("api-version", "1.52")], body)
        };
        axum::serve(listener, Router::new().fallback(respond)).await
    }

    async fn serve_redis(self, listener: TcpListener) -> std::io::Result<()> {
        let mut connections = JoinSet::new();
        loop {
            let (stream, _) = listener.accept().await?;
            connections.spawn(self.clone().redis_connection(stream));
        }
    }

    /// Serves RESP 2, in which a command is a list of strings, each preceded by a line with its length.
    async fn redis_connection(self, stream: TcpStream) -> Result<()> {
        let mut lines = BufReader::new(stream).lines();
        while let Some(header) = lines.next_line().await? {
            let mut words = Vec::new();
            for _ in 0..header.trim_start_matches('*').parse::<u8>()? {
                lines.next_line().await?;
                words.extend(lines.next_line().await?);
            }
            let response = match words.first().map(String::as_str) {
                Some("INFO") => {
                    let text = self.get("INFO").body;
                    format!("${}\r\n{text}\r\n", text.len())
                }
                Some("SLOWLOG") => "*0\r\n".to_owned(),
                _ => "+OK\r\n".to_owned(),
            };
            lines.get_mut().write_all(response.as_bytes()).await?;
        }
        Ok(())
    }
}

fn describe(call: &Call) -> Result<Value> {
    let mut headers = BTreeMap::new();
    for (name, value) in &call.headers {
        if !TRANSPORT_HEADERS.contains(&name.as_str()) {
            headers.insert(name.as_str(), value.to_str()?);
        }
    }
    let text = String::from_utf8_lossy(&call.bytes);
    let body = if headers.get("content-type") == Some(&"application/x-www-form-urlencoded") {
        Url::parse(&format!("form:?{text}"))?.query_pairs().collect()
    } else {
        parse_body(&text)
    };
    Ok(json!({"method": call.method.as_str(), "path": call.path, "headers": headers, "body": body}))
}
