//! A healthy target on loopback, which lives in 2001. It has its own threads, so a pause of the runtime does not stop it.

use std::{
    io::{self, Read, Write},
    net::{TcpListener, TcpStream, UdpSocket},
    path::PathBuf,
    sync::Arc,
    thread,
    time::Duration,
};

use model::WallTime;
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use rustls::{
    ServerConfig, ServerConnection, StreamOwned, crypto::aws_lc_rs, pki_types::PrivateKeyDer,
};
use tempfile::TempDir;

pub(super) const HOST: &str = "target.example";
/// 2001-09-09. By the machine's clock, the target's certificate and domain have expired.
pub(super) const TRUE_TIME: WallTime = WallTime(1_000_000_000_000);
/// Seconds from 1900 to 1970 (RFC 5905, section 6).
const NTP_EPOCH: u64 = 2_208_988_800;
const NTP_PACKET_BYTES: usize = 48;
const DNS_RESPONSE_FLAG: u8 = 0x80;
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
const RDAP_RECORD: &str =
    r#"{"events": [{"eventAction": "expiration", "eventDate": "2003-01-01T00:00:00Z"}]}"#;

pub(super) struct Target {
    /// Responds over TLS to any request with an RDAP record.
    pub(super) tls_port: u16,
    /// Responds to NTP and DNS.
    pub(super) udp_port: u16,
    pub(super) ca_file: PathBuf,
    pub(super) community_file: PathBuf,
    _directory: TempDir,
}

impl Target {
    pub(super) fn start() -> Self {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([HOST.to_owned()]).unwrap();
        params.not_before = date_time_ymd(2000, 1, 1);
        params.not_after = date_time_ymd(2003, 1, 1);
        let certificate = params.self_signed(&key).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let ca_file = directory.path().join("ca.pem");
        std::fs::write(&ca_file, certificate.pem()).unwrap();
        let community_file = directory.path().join("community.txt");
        std::fs::write(&community_file, "public").unwrap();
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], key)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let tls_port = listener.local_addr().unwrap().port();
        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        let udp_port = socket.local_addr().unwrap().port();
        let config = Arc::new(config);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let config = Arc::clone(&config);
                thread::spawn(move || serve_tls(stream, config));
            }
        });
        thread::spawn(move || serve_udp(&socket));
        Self { tls_port, udp_port, ca_file, community_file, _directory: directory }
    }
}

fn serve_tls(mut stream: TcpStream, config: Arc<ServerConfig>) -> io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    let mut first = [1];
    stream.peek(&mut first)?;
    // PostgreSQL's request for TLS has eight bytes, and begins with its length.
    if first == [0] {
        stream.read_exact(&mut [0; 8])?;
        stream.write_all(b"S")?;
    }
    let connection = ServerConnection::new(config).map_err(io::Error::other)?;
    let mut stream = StreamOwned::new(connection, stream);
    if stream.read(&mut [0; 4_096])? > 0 {
        let length = RDAP_RECORD.len();
        write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{RDAP_RECORD}")?;
    }
    stream.conn.send_close_notify();
    stream.flush()
}

fn serve_udp(socket: &UdpSocket) -> io::Result<()> {
    let mut request = [0; 512];
    loop {
        let (length, client) = socket.recv_from(&mut request)?;
        if length == NTP_PACKET_BYTES {
            let now = ((TRUE_TIME.0.unsigned_abs() / 1_000 + NTP_EPOCH) << 32).to_be_bytes();
            let reply = [&[0x24, 2][..], &[0; 22], &request[40..length], &now, &now].concat();
            socket.send_to(&reply, client)?;
        } else {
            request[2] |= DNS_RESPONSE_FLAG;
            socket.send_to(&request[..length], client)?;
        }
    }
}
