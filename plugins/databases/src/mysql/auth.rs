//! The server's greeting, and the authentication that follows it.
//!
//! Invariant: the password is never sent unencrypted. The login enables neither local files nor multiple statements.

use aws_lc_rs::rsa::{OAEP_SHA1_MGF1SHA1, OaepPublicEncryptingKey, PublicEncryptingKey};
use mysql_common::{
    auth::plugins::{
        caching_sha2_password::scramble_sha256, mysql_native_password::scramble_native,
    },
    constants::{CapabilityFlags as Flags, UTF8MB4_GENERAL_CI},
    io::ParseBuf,
    packets::{AuthPlugin, AuthSwitchRequest, HandshakePacket, HandshakeResponse, SslRequest},
    proto::MySerialize,
};
use rustls::pki_types::{SubjectPublicKeyInfoDer, pem::PemObject};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{
    errors::Error,
    wire::{EOF, MAX_PACKET, OK, Wire},
};

const PROTOCOL_VERSION: u8 = 10;
const NONCE_BYTES: usize = 20;
/// The longest login has a change of plugin, a request for the password, the server's key and the result.
const MAX_ROUNDS: usize = 5;
/// The first byte of a plugin's own packets, and the two messages of `caching_sha2_password`.
const MORE_DATA: u8 = 1;
const CACHE_HIT: u8 = 3;
const CACHE_MISS: u8 = 4;
/// The requests for the server's RSA key.
const SHA256_KEY_REQUEST: u8 = 1;
const CACHING_SHA2_KEY_REQUEST: u8 = 2;

/// The protection of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Security {
    Plain,
    Encrypted,
    Verified,
}

/// The first packet from a server.
pub(super) struct Greeting {
    pub(super) offers_tls: bool,
    pub(super) is_mariadb: bool,
    plugin: AuthPlugin<'static>,
    nonce: Vec<u8>,
}

/// The data of one login.
pub(super) struct Login<'a> {
    pub(super) user: &'a str,
    pub(super) password: &'a [u8],
    pub(super) database: Option<&'a str>,
    pub(super) security: Security,
}

impl Greeting {
    pub(super) fn parse(packet: &[u8]) -> Result<Self, Error> {
        // The library reads the length of the nonce as a signed byte, which would overflow.
        let nonce_length = packet.iter().skip_while(|byte| **byte != 0).nth(21);
        if packet.first() != Some(&PROTOCOL_VERSION) || nonce_length.is_none_or(|n| *n > 127) {
            return Err(Error::Protocol);
        }
        let packet: HandshakePacket<'_> =
            ParseBuf(packet).parse(()).map_err(|_| Error::Protocol)?;
        let nonce = [packet.scramble_1_ref(), packet.scramble_2_ref().unwrap_or_default()].concat();
        Ok(Self {
            offers_tls: packet.capabilities().contains(Flags::CLIENT_SSL),
            is_mariadb: packet.server_version_str().contains("MariaDB"),
            // The server asks for another plugin if the account has one.
            plugin: match packet.auth_plugin_name_ref() {
                Some(b"caching_sha2_password") => AuthPlugin::CachingSha2Password,
                _ => AuthPlugin::MysqlNativePassword,
            },
            nonce: nonce.into_iter().take(NONCE_BYTES).collect(),
        })
    }
}

impl Login<'_> {
    /// Returns the packet that precedes the TLS handshake.
    pub(super) fn tls_request(&self) -> Vec<u8> {
        serialize(&SslRequest::new(self.capabilities(), MAX_PACKET, UTF8MB4_GENERAL_CI as u8))
    }

    fn capabilities(&self) -> Flags {
        let mut flags = Flags::CLIENT_LONG_PASSWORD
            | Flags::CLIENT_PROTOCOL_41
            | Flags::CLIENT_TRANSACTIONS
            | Flags::CLIENT_SECURE_CONNECTION
            | Flags::CLIENT_PLUGIN_AUTH;
        flags.set(Flags::CLIENT_SSL, self.security != Security::Plain);
        flags.set(Flags::CLIENT_CONNECT_WITH_DB, self.database.is_some());
        flags
    }

    pub(super) async fn authenticate(
        &self,
        wire: &mut Wire<impl AsyncRead + AsyncWrite + Unpin>,
        greeting: Greeting,
    ) -> Result<(), Error> {
        let Greeting { plugin, mut nonce, .. } = greeting;
        wire.write(&self.response(plugin, &nonce)?).await?;
        for _ in 0..MAX_ROUNDS {
            let packet = wire.read().await?;
            let response = match &packet[..] {
                [OK, ..] => return Ok(()),
                [MORE_DATA, CACHE_HIT] => continue,
                [MORE_DATA, CACHE_MISS] => Ok(self.password_or(CACHING_SHA2_KEY_REQUEST)),
                [MORE_DATA, key @ ..] => self.encrypt(key, &nonce),
                [EOF, ..] => {
                    let switch: AuthSwitchRequest<'_> =
                        ParseBuf(&packet).parse(()).map_err(|_| Error::Protocol)?;
                    nonce = switch.plugin_data().to_vec();
                    self.proof(&switch.auth_plugin(), &nonce)
                }
                _ => return Err(Error::Protocol),
            };
            // An empty response makes the server deny the login; it would count a missing one as an aborted connection.
            wire.write(response.as_deref().unwrap_or_default()).await?;
            response?;
        }
        Err(Error::Protocol)
    }

    fn response(&self, plugin: AuthPlugin<'_>, nonce: &[u8]) -> Result<Vec<u8>, Error> {
        let oldest_version = (5, 7, 0);
        Ok(serialize(&HandshakeResponse::new(
            Some(self.proof(&plugin, nonce)?),
            oldest_version,
            Some(self.user.as_bytes()),
            self.database.map(str::as_bytes),
            Some(plugin),
            self.capabilities(),
            None,
            MAX_PACKET,
        )))
    }

    /// Returns the first message of a plugin.
    fn proof(&self, plugin: &AuthPlugin<'_>, nonce: &[u8]) -> Result<Vec<u8>, Error> {
        let password = self.password;
        match plugin.as_bytes() {
            b"mysql_native_password" => {
                Ok(scramble_native(nonce, password).map(Vec::from).unwrap_or_default())
            }
            b"caching_sha2_password" => {
                let nonce = nonce.first_chunk().ok_or(Error::Protocol)?;
                Ok(scramble_sha256(nonce, password).map(Vec::from).unwrap_or_default())
            }
            b"sha256_password" => Ok(self.password_or(SHA256_KEY_REQUEST)),
            b"mysql_clear_password" if self.security == Security::Verified => Ok(self.terminated()),
            b"mysql_clear_password" => Err(Error::Unsupported(
                "the server asks for the password as clear text, which needs verified TLS; set `tls: true`".to_owned(),
            )),
            other => Err(Error::Unsupported(format!(
                "the account's authentication plugin {} is not supported; use caching_sha2_password or mysql_native_password",
                String::from_utf8_lossy(&other[..other.len().min(64)])
            ))),
        }
    }

    /// The SHA-256 plugins take the password itself over TLS, and otherwise encrypted with the server's key.
    fn password_or(&self, key_request: u8) -> Vec<u8> {
        let needs_key = self.security == Security::Plain && !self.password.is_empty();
        if needs_key { vec![key_request] } else { self.terminated() }
    }

    fn terminated(&self) -> Vec<u8> {
        [self.password, &[0]].concat()
    }

    fn encrypt(&self, pem: &[u8], nonce: &[u8]) -> Result<Vec<u8>, Error> {
        let encrypted = || {
            let der = SubjectPublicKeyInfoDer::from_pem_slice(pem).ok()?;
            let key =
                OaepPublicEncryptingKey::new(PublicEncryptingKey::from_der(&der).ok()?).ok()?;
            let masked = self.terminated().into_iter().zip(nonce.iter().cycle());
            let masked: Vec<u8> = masked.map(|(byte, mask)| byte ^ mask).collect();
            let mut output = vec![0; key.ciphertext_size()];
            Some(key.encrypt(&OAEP_SHA1_MGF1SHA1, &masked, &mut output, None).ok()?.to_vec())
        };
        let detail = "the password cannot be encrypted with the server's RSA key; use TLS";
        encrypted().ok_or_else(|| Error::Unsupported(detail.to_owned()))
    }
}

fn serialize(packet: &impl MySerialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    packet.serialize(&mut bytes);
    bytes
}
