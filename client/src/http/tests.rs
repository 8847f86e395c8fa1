use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
    task::JoinHandle,
};

use super::*;

/// A server on loopback that responds with what `respond` makes of each request head.
pub(super) struct Server {
    pub(super) port: u16,
    task: JoinHandle<()>,
}

impl Server {
    pub(super) async fn start(respond: impl Fn(&str) -> String + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let task = tokio::spawn(async move {
            loop {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                let mut head = String::new();
                while stream.read_line(&mut head).await.unwrap() > "\r\n".len() {}
                stream.write_all(respond(&head).as_bytes()).await.unwrap();
            }
        });
        Self { port, task }
    }

    pub(super) fn url(&self, path: &str) -> Url {
        format!("http://127.0.0.1:{}{path}", self.port).parse().unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(super) fn ok(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

pub(super) fn redirect(status: u16, to: &str) -> String {
    format!("HTTP/1.1 {status} Moved\r\nconnection: close\r\nlocation: {to}\r\n\r\n")
}

/// Settings that do not depend on the CAs of this machine.
pub(super) fn plain() -> Builder {
    Builder { ca_certificates: Some(Vec::new()), ..Builder::default() }
}

async fn get(builder: Builder, url: Url) -> reqwest::Result<Response> {
    builder.build()?.get(url).send().await
}

#[tokio::test]
async fn a_body_over_the_limit_is_rejected() {
    let server = Server::start(|_| ok("12345")).await;
    for (max_bytes, expected) in [(5, Some(&b"12345"[..])), (4, None)] {
        let mut response = get(plain(), server.url("/")).await.unwrap();
        assert_eq!(read_body(&mut response, max_bytes).await.unwrap().as_deref(), expected);
    }
}

#[tokio::test]
async fn reading_stops_at_the_limit() {
    let server =
        Server::start(|_| "HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\n12345".into()).await;
    let mut response = get(plain(), server.url("/")).await.unwrap();
    assert_eq!(read_prefix(&mut response, 4).await.unwrap(), b"12345");
    let rest = read_prefix(&mut response, 99).await.unwrap_err();
    assert_eq!(ErrorKind::of(&rest), ErrorKind::Interrupted);
}

#[tokio::test]
async fn only_redirects_that_keep_the_method_and_the_origin_are_followed() {
    let other = Server::start(|_| ok("")).await;
    let elsewhere = other.url("/");
    let server = Server::start(move |head| match head.split(' ').nth(1).unwrap() {
        "/two" => redirect(308, "/one"),
        "/one" => redirect(307, "/"),
        "/found" => redirect(302, "/"),
        "/away" => redirect(307, elsewhere.as_str()),
        _ => ok(""),
    })
    .await;
    for (path, max_redirects, status) in [
        ("/one", 0, 307),
        ("/two", 1, 307),
        ("/two", 2, 200),
        ("/found", 5, 302),
        ("/away", 5, 307),
    ] {
        let response = get(Builder { max_redirects, ..plain() }, server.url(path)).await.unwrap();
        assert_eq!(response.status(), status, "{path}, {max_redirects}");
    }
}

#[tokio::test]
async fn the_proxy_is_used_except_for_hosts_in_no_proxy() {
    let (server, proxy) = (Server::start(ok).await, Server::start(|_| ok("proxy")).await);
    for (no_proxy, expected) in [("", "proxy"), ("127.0.0.1", "user-agent: bellwether/")] {
        let proxy = Proxy::Url { url: proxy.url("/"), no_proxy: no_proxy.to_owned() };
        let response = get(Builder { proxy, ..plain() }, server.url("/")).await.unwrap();
        let body = response.text().await.unwrap();
        assert!(body.contains(expected), "{body}");
    }
}

#[tokio::test]
async fn errors_are_classified_and_described_without_the_url() {
    // Bound but not listening, so that connections are refused and no other test can take the port.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let url: Url = format!("http://{}/hunter2", closed.local_addr().unwrap()).parse().unwrap();
    for describe in [describe, describe_chain] {
        let error = get(plain(), url.clone()).await.unwrap_err();
        assert_eq!(ErrorKind::of(&error), ErrorKind::Connect);
        let (cause, text) = (root_cause(&error), describe(error));
        assert!(cause.starts_with("Connection refused"), "{cause}");
        assert!(text.ends_with(&cause) && !text.contains("hunter2"), "{text}");
    }

    let invalid = plain().build().unwrap().get(url.clone()).header("a b", "").send().await;
    assert_eq!(ErrorKind::of(&invalid.unwrap_err()), ErrorKind::InvalidRequest);

    let _silent = closed.listen(1).unwrap();
    let hasty = Builder { timeout: Some(Duration::from_millis(20)), ..plain() };
    assert_eq!(ErrorKind::of(&get(hasty, url).await.unwrap_err()), ErrorKind::Timeout);
}

#[test]
fn a_ca_file_without_a_certificate_is_rejected() {
    assert_eq!(parse_ca_certificates(b"hello").unwrap_err(), "it has no PEM certificate");
}
