//! Opens connections to an API server or a kubelet: directly or through a proxy, with or without TLS.

use std::{
    env, error::Error, fmt, future::ready, io, net::SocketAddr, sync::Arc, time::Duration, vec,
};

use client::{dns::system::lookup, error::ResolveError};
use futures_util::{TryFutureExt, future::BoxFuture};
use hyper::Uri;
use hyper_util::{
    client::{
        legacy::connect::{
            Connected, Connection, HttpConnector,
            dns::Name,
            proxy::{SocksV5, Tunnel},
        },
        proxy::matcher::{Intercept, Matcher},
    },
    rt::TokioIo,
};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::TlsConnector;
use tower::{Service, service_fn};

use crate::api_error::root_cause;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Ends before [`CONNECT_TIMEOUT`], which would hide that the resolver is at fault.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(9);
const TCP_KEEPALIVE: Duration = Duration::from_secs(30);

/// A connection of any kind.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

impl Connection for Box<dyn Stream> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

/// A proxy that cannot be reached or rejects this node, which says nothing about the cluster.
#[derive(Debug)]
pub(crate) struct ProxyError(String);

impl fmt::Display for ProxyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for ProxyError {}

/// The route to a server and its TLS settings.
#[derive(Clone)]
pub(super) struct Connector {
    pub(super) tls: Arc<ClientConfig>,
    /// The name to send and verify instead of the URL's host.
    pub(super) server_name: Option<String>,
    pub(super) proxy: Option<Intercept>,
}

/// Returns the proxy for a server: `configured`, or else the one in the environment, which never applies to loopback.
pub(super) fn proxy_for(
    server: &Uri,
    configured: Option<&str>,
) -> Result<Option<Intercept>, String> {
    if let Some(url) = configured {
        let invalid = "the kubeconfig's `proxy-url` is not an http, https or socks5 URL";
        return Ok(Some(
            Matcher::builder().all(url).build_lossy().intercept(server).ok_or(invalid)?,
        ));
    }
    let variable = |name: &str| {
        let mut values = [env::var(name), env::var(name.to_lowercase())].into_iter().flatten();
        values.find(|value| !value.is_empty()).unwrap_or_default()
    };
    let direct = format!("localhost,127.0.0.0/8,::1,{}", variable("NO_PROXY"));
    let matcher = Matcher::builder().http(variable("HTTP_PROXY")).https(variable("HTTPS_PROXY"));
    Ok(matcher.no(direct).build_lossy().intercept(server))
}

impl Connector {
    pub(super) fn connect(
        &self,
        server: Uri,
    ) -> BoxFuture<'static, io::Result<TokioIo<Box<dyn Stream>>>> {
        let connector = self.clone();
        Box::pin(async move {
            let stream = timeout(CONNECT_TIMEOUT, connector.open(&server)).await??;
            Ok(TokioIo::new(stream))
        })
    }

    async fn open(&self, server: &Uri) -> io::Result<Box<dyn Stream>> {
        let stream: Box<dyn Stream> = match &self.proxy {
            Some(proxy) => tunnel(self.open_proxy(proxy.uri()).await?, proxy, server).await?,
            None => Box::new(dial(server.clone()).await?),
        };
        self.secure(stream, server, self.server_name.as_deref()).await
    }

    async fn open_proxy(&self, proxy: &Uri) -> io::Result<Box<dyn Stream>> {
        let default_port = match proxy.scheme_str() {
            Some("http") => 80,
            Some("https") => 443,
            _ => 1_080,
        };
        let address = with_port(proxy, default_port)?;
        let open = async { self.secure(Box::new(dial(address).await?), proxy, None).await };
        open.await.map_err(|error| {
            let reason = format!("cannot connect to the proxy {proxy}: {}", root_cause(&error));
            io::Error::other(ProxyError(reason))
        })
    }

    /// Starts TLS if the URL's scheme is `https`.
    async fn secure(
        &self,
        stream: Box<dyn Stream>,
        url: &Uri,
        name: Option<&str>,
    ) -> io::Result<Box<dyn Stream>> {
        if url.scheme_str() != Some("https") {
            return Ok(stream);
        }
        let name = name.or(url.host()).unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(name.to_owned()).map_err(io::Error::other)?;
        let secured = TlsConnector::from(Arc::clone(&self.tls)).connect(name, stream).await?;
        Ok(Box::new(secured))
    }
}

fn with_port(url: &Uri, default_port: u16) -> io::Result<Uri> {
    let (host, port) = (url.host().unwrap_or_default(), url.port_u16().unwrap_or(default_port));
    format!("http://{host}:{port}").parse().map_err(io::Error::other)
}

async fn dial(url: Uri) -> io::Result<TcpStream> {
    let mut connector = HttpConnector::new_with_resolver(service_fn(resolve));
    connector.enforce_http(false);
    connector.set_nodelay(true);
    connector.set_keepalive(Some(TCP_KEEPALIVE));
    let connecting = connector.call(url);
    connecting.await.map(TokioIo::into_inner).map_err(io::Error::other)
}

async fn resolve(name: Name) -> Result<vec::IntoIter<SocketAddr>, ResolveError> {
    lookup(name.as_str(), 0, RESOLVE_TIMEOUT).await.map(Vec::into_iter).map_err(ResolveError)
}

/// Makes the proxy at the other end of `stream` connect to the server.
fn tunnel(
    stream: Box<dyn Stream>,
    proxy: &Intercept,
    server: &Uri,
) -> BoxFuture<'static, io::Result<Box<dyn Stream>>> {
    let default_port = if server.scheme_str() == Some("https") { 443 } else { 80 };
    let (server, url) = (with_port(server, default_port).unwrap_or_default(), proxy.uri().clone());
    let mut stream = Some(TokioIo::new(stream));
    let once = service_fn(move |_: Uri| {
        ready(stream.take().ok_or(io::ErrorKind::NotConnected).map_err(io::Error::from))
    });
    let failed = {
        let url = url.clone();
        move |reason: String| {
            let message = format!("the proxy {url} did not connect: {reason}");
            // hyper-util does not export the types of these errors.
            if reason.contains("auth") || reason.contains("credentials") {
                io::Error::other(ProxyError(message))
            } else {
                io::Error::other(message)
            }
        }
    };
    if url.scheme_str().is_some_and(|scheme| scheme.starts_with("socks")) {
        let mut socks = SocksV5::new(url, once);
        if let Some((user, password)) = proxy.raw_auth() {
            socks = socks.with_auth(user.to_owned(), password.to_owned());
        }
        let opening = socks.call(server).map_err(move |error| failed(error.to_string()));
        return Box::pin(opening.map_ok(TokioIo::into_inner));
    }
    let mut http =
        proxy.basic_auth().cloned().into_iter().fold(Tunnel::new(url, once), Tunnel::with_auth);
    let opening = http.call(server).map_err(move |error| failed(error.to_string()));
    Box::pin(opening.map_ok(TokioIo::into_inner))
}
