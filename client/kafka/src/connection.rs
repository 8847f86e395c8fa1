//! One connection to a broker (<https://kafka.apache.org/protocol>).
//!
//! Invariant: one request is outstanding at a time. With more, the broker could reject one write and store the next.

use std::{collections::HashMap, io, time::Duration};

use bytes::{BufMut, Bytes, BytesMut};
use client::{
    Budget, Client, Phase, ProbeError,
    dial::Endpoint,
    error::own_fault,
    timings::Timings,
    tls::{Identity, Peer},
};
use kafka_protocol::{
    messages::{ApiVersionsRequest, RequestHeader, ResponseHeader},
    protocol::{Decodable, Encodable, HeaderVersion},
};
use model::spec::Origin;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    time::{Instant, timeout},
};

use crate::{Error, ErrorKind, Tls, request::Request, sasl::Login};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// The time that a broker may wait for others. It reports the cause before [`REQUEST_TIMEOUT`] ends.
pub(crate) const BROKER_TIMEOUT_MS: i32 = 15_000;
const MAX_RESPONSE_BYTES: u32 = 32 << 20;
const CHECK_LISTENER: &str =
    "check that the broker is running and reachable, and that TLS and SASL match its listener";

trait Stream: AsyncRead + AsyncWrite + Send + Sync + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Sync + Unpin> Stream for S {}

pub(crate) struct Connection {
    /// `HOST:PORT`, for errors.
    pub(crate) address: String,
    /// Absent during a request, and therefore after one that failed or was dropped.
    stream: Option<Box<dyn Stream>>,
    peer: Peer,
    correlation_id: i32,
    /// The broker's highest version of each request.
    versions: HashMap<i16, i16>,
    /// The credentials and the time to present them again, if the broker limits the session (KIP-368).
    pub(crate) renewal: Option<(Login, Instant)>,
}

impl Connection {
    /// Connects and negotiates versions, but does not authenticate.
    pub(crate) async fn open(
        (client, origin): (&Client, Origin),
        endpoint: &Endpoint,
        tls: Option<&Tls>,
    ) -> Result<Self, Error> {
        let address = format!("{}:{}", endpoint.host, endpoint.port);
        let dialed = Box::pin(dial((client, origin), endpoint, tls)).await;
        let (stream, peer) = dialed.map_err(|error| unavailable(&address, error))?;
        let (stream, versions) = (Some(stream), HashMap::new());
        let mut connection =
            Self { address, stream, peer, correlation_id: 0, versions, renewal: None };
        let response = connection.send(&ApiVersionsRequest::default()).await?;
        Error::check(&connection.address, response.error_code, None)?;
        let keys = response.api_keys.iter();
        connection.versions = keys.map(|key| (key.api_key, key.max_version)).collect();
        Ok(connection)
    }

    /// Returns true if the broker implements our version of a request. It closes the connection on an unknown one.
    pub(crate) fn supports<R: Request>(&self) -> bool {
        self.versions.get(&R::KEY).is_some_and(|max| *max >= R::VERSION)
    }

    /// Sends a request and waits for its response, after renewing a SASL session that is about to expire.
    pub(crate) async fn request<R: Request>(&mut self, request: &R) -> Result<R::Response, Error> {
        if let Some((login, _)) = self.renewal.take_if(|(_, due)| *due <= Instant::now()) {
            login.authenticate(self).await?;
        }
        self.send(request).await
    }

    /// Sends a request and waits for its response.
    pub(crate) async fn send<R: Request>(&mut self, request: &R) -> Result<R::Response, Error> {
        let version = self.versions.get(&R::KEY).map_or(R::VERSION, |max| R::VERSION.min(*max));
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let frame = encode(request, version, self.correlation_id).map_err(|problem| {
            Error::new(ErrorKind::Misconfigured, &self.address, problem, "upgrade the broker")
        })?;
        let mut body = self.exchange(&frame).await?;
        ResponseHeader::decode(&mut body, R::Response::header_version(version))
            .and_then(|_| R::Response::decode(&mut body, version))
            .map_err(|error| Error::invalid(&self.address, error))
    }

    async fn exchange(&mut self, frame: &[u8]) -> Result<Bytes, Error> {
        let exchanged = async {
            let mut stream = self.stream.take().ok_or(io::ErrorKind::NotConnected)?;
            stream.write_all(frame).await?;
            stream.flush().await?;
            let body = read_frame(&mut stream, self.correlation_id).await?;
            self.stream = Some(stream);
            io::Result::Ok(body)
        };
        let exchanged = timeout(REQUEST_TIMEOUT, exchanged).await;
        exchanged.unwrap_or_else(|elapsed| Err(elapsed.into())).map_err(|error| {
            unavailable(&self.address, self.peer.classify_error(&error, Phase::Waiting))
        })
    }
}

/// Returns the time limit for connecting, or for reading a secret.
pub(crate) fn budget() -> Budget {
    Budget::until(Instant::now() + CONNECT_TIMEOUT)
}

async fn dial(
    (client, origin): (&Client, Origin),
    endpoint: &Endpoint,
    tls: Option<&Tls>,
) -> Result<(Box<dyn Stream>, Peer), ProbeError> {
    let (budget, timings) = (budget(), &mut Timings::default());
    let (stream, address) = client.dialer(origin).dial(endpoint, budget, timings).await?;
    let Some(tls) = tls.filter(|tls| tls.enabled != Some(false)) else {
        return Ok((Box::new(stream), Peer::plain(address)));
    };
    let identity = Identity::new(&endpoint.host.to_string()).map_err(ProbeError::failed)?;
    let certificates = tls.certificates();
    certificates.authorize(&client.secrets, origin, &endpoint.destinations())?;
    let trust = certificates.trust(&client.tls, true);
    let own = certificates.client_files();
    let credentials = client.tls.credentials(&trust, own.as_ref(), budget).await?;
    let (stream, peer) =
        client.tls.connect((stream, address), (&identity, &credentials), budget, timings).await?;
    Ok((Box::new(stream), peer))
}

fn unavailable(address: &str, error: ProbeError) -> Error {
    let attempt = Some(Box::new(error.attempt()));
    let remedy = own_fault(error.attempt()).unwrap_or(CHECK_LISTENER);
    // The TLS client names the key that checks use.
    let problem = error.into_detail().replace("client_cert_file", "tls.cert_file and tls.key_file");
    Error { attempt, ..Error::new(ErrorKind::Unavailable, address, problem, remedy) }
}

fn encode<R: Request>(request: &R, version: i16, correlation_id: i32) -> Result<BytesMut, String> {
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_correlation_id(correlation_id)
        .with_client_id(Some("bellwether".into()));
    let mut frame = BytesMut::new();
    frame.put_u32(0);
    header
        .encode(&mut frame, R::header_version(version))
        .and_then(|()| request.encode(&mut frame, version))
        .map_err(|error| {
            format!("cannot encode request {} in version {version}: {error}", R::KEY)
        })?;
    let length = u32::try_from(frame.len() - 4).map_err(|error| error.to_string())?;
    frame[..4].copy_from_slice(&length.to_be_bytes());
    Ok(frame)
}

/// Reads a response. The correlation id keeps the replies of other protocols away from the decoder.
async fn read_frame(stream: &mut Box<dyn Stream>, correlation_id: i32) -> io::Result<Bytes> {
    let length = stream.read_u32().await?;
    if length > MAX_RESPONSE_BYTES {
        let limit = MAX_RESPONSE_BYTES >> 20;
        return Err(io::Error::other(format!(
            "received more than {limit} MiB, or no Kafka message"
        )));
    }
    let mut body = vec![0; length as usize];
    stream.read_exact(&mut body).await?;
    if !body.starts_with(&correlation_id.to_be_bytes()) {
        return Err(io::Error::other("received no Kafka message"));
    }
    Ok(body.into())
}
