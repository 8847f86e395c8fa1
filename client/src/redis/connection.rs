//! A connection to a Redis server: the login, commands, and the meaning of error replies.
//!
//! Invariant: the reply to `AUTH` is never quoted, because a server that does not know a command repeats its arguments.

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::resp::{self, ParseError, Reply};
use crate::{
    Budget, Phase, ProbeError,
    graceful_close::{Stream, shut_down},
    login::{Server, TlsMode, rejected},
    timings::Timings,
    tls::Peer,
};

const PERMISSIONS: &str = "+ping +info +slowlog|get +cluster|info";
const DEFAULT_USER: &str = "default";
/// Enough for a usual reply to `INFO`.
const READ_BYTES: usize = 8_192;

/// A connection that has logged in, if the settings have credentials.
pub struct Connection {
    stream: Box<dyn Stream>,
    peer: Peer,
    /// False while a reply is outstanding, and after an error.
    is_idle: bool,
    has_replied: bool,
}

impl Connection {
    /// Connects and logs in.
    pub async fn open(
        server: &Server,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<Self, ProbeError> {
        let password = server.password(budget).await?;
        let (socket, address) = server.dial(budget, timings).await?;
        // The protocol cannot negotiate TLS, so it is used only if required.
        let (stream, peer): (Box<dyn Stream>, _) = if server.tls == TlsMode::Required {
            let (stream, peer) = server.start_tls((socket, address), budget, timings).await?;
            (Box::new(stream), peer)
        } else {
            (Box::new(socket), Peer::plain(address))
        };
        let mut connection = Self { stream, peer, is_idle: true, has_replied: false };
        connection.log_in(named_user(server), password.as_deref(), budget).await?;
        Ok(connection)
    }

    async fn log_in(
        &mut self,
        user: Option<&str>,
        password: Option<&[u8]>,
        budget: Budget,
    ) -> Result<(), ProbeError> {
        let command: &[&[u8]] = match (user, password) {
            (None, None) => return Ok(()),
            (None, Some(password)) => &[b"AUTH", password],
            // A user with `nopass` accepts any password.
            (Some(user), password) => &[b"AUTH", user.as_bytes(), password.unwrap_or_default()],
        };
        match self.call(command, budget).await? {
            Reply::Status(_) => Ok(()),
            Reply::Error(error) => Err(unavailable(&error).unwrap_or_else(|| login(&error, user))),
            _ => Err(self.not_redis()),
        }
    }

    /// Sends a command and reads its reply.
    pub async fn call(&mut self, command: &[&[u8]], budget: Budget) -> Result<Reply, ProbeError> {
        if !std::mem::replace(&mut self.is_idle, false) {
            return Err(ProbeError::failed("an earlier command did not finish"));
        }
        let address = self.peer.address();
        budget.run(self.exchange(command), || ProbeError::timed_out(Phase::Waiting, address)).await
    }

    async fn exchange(&mut self, command: &[&[u8]]) -> Result<Reply, ProbeError> {
        // A full server sends its error and closes at once, so the read explains a failed write.
        if self.stream.write_all(&resp::encode(command)).await.is_ok() {
            self.stream.flush().await.ok();
        }
        let mut received = Vec::new();
        loop {
            self.read_more(&mut received).await?;
            match resp::parse(&received) {
                Ok((reply, length)) => {
                    (self.is_idle, self.has_replied) = (length == received.len(), true);
                    return Ok(reply);
                }
                Err(ParseError::Incomplete) => {}
                Err(ParseError::Invalid) => return Err(self.with_tls_hint(self.not_redis())),
                Err(ParseError::TooLarge) => return Err(self.too_large()),
            }
        }
    }

    async fn read_more(&mut self, received: &mut Vec<u8>) -> Result<(), ProbeError> {
        received.reserve(READ_BYTES);
        let error = match self.stream.read_buf(received).await {
            Ok(0) => std::io::ErrorKind::UnexpectedEof.into(),
            Ok(_) => return Ok(()),
            Err(error) => error,
        };
        Err(self.with_tls_hint(self.peer.classify_error(&error, Phase::Waiting)))
    }

    /// A TLS port drops a connection that starts in plain text.
    fn with_tls_hint(&self, error: ProbeError) -> ProbeError {
        if self.has_replied || self.peer.is_secured() {
            return error;
        }
        error.map_reason(|reason| format!("{reason}; if it requires TLS, set `tls: true`"))
    }

    /// Returns the error for a reply that Redis would not send.
    pub fn not_redis(&self) -> ProbeError {
        let address = self.peer.address();
        ProbeError::failed(format!("{address} does not respond as a Redis server; check the port"))
    }

    fn too_large(&self) -> ProbeError {
        let (address, limit) = (self.peer.address(), resp::MAX_BYTES >> 20);
        ProbeError::failed(format!(
            "the response from {address} is too large (limit: {limit} MiB); check that it is a Redis server"
        ))
    }

    /// Returns true if the connection can take another command.
    pub fn is_idle(&self) -> bool {
        self.is_idle
    }

    /// Closes the connection gracefully.
    pub async fn close(mut self) {
        shut_down(&mut self.stream).await;
    }
}

/// Returns the user unless it is the default one, whose name Redis 5 does not accept.
fn named_user(server: &Server) -> Option<&str> {
    server.user.as_deref().filter(|user| *user != DEFAULT_USER)
}

/// Recognizes the errors that any command can get, including `AUTH`.
fn unavailable(error: &str) -> Option<ProbeError> {
    let reason = match error.split(' ').next()? {
        "ERR" if error.starts_with("ERR max number of clients") => {
            "the server is full: it has reached `maxclients`; close idle clients or raise the limit"
        }
        "LOADING" => "the server is starting: it is loading its data",
        "BUSY" => "a script or module blocks the server; stop it with SCRIPT KILL or FUNCTION KILL",
        "DENIED" => {
            return Some(rejected(
                "the server is in protected mode and accepts only local clients; set a password on it",
            ));
        }
        _ => return None,
    };
    Some(ProbeError::failed(reason))
}

/// Explains an error reply to `AUTH`.
fn login(error: &str, user: Option<&str>) -> ProbeError {
    let has = |text| error.contains(text);
    rejected(match user {
        Some(_) if has("wrong number of arguments") => {
            "the server has no users before Redis 6; remove `user`".to_owned()
        }
        Some(user) => format!(
            "the server rejected the login; check the password, or create the user: ACL SETUSER {} on >… -@all {PERMISSIONS}",
            quote(user)
        ),
        None if has("no password is set") || has("without any password configured") => {
            "the server's default user has no password; set `user`, or remove the password"
                .to_owned()
        }
        None => {
            "the server rejected the password; check it, and whether `user` is needed".to_owned()
        }
    })
}

/// Explains an error reply to another command. It is a failure only if the server serves no client.
pub fn explain(error: &str, command: &str, server: &Server) -> ProbeError {
    unavailable(error).unwrap_or_else(|| {
        rejected(match error.split(' ').next() {
            Some("NOAUTH") => {
                "the server requires a password; set `password_file` or `password_secret`"
                    .to_owned()
            }
            // Without `-@all`, because applications may share the user.
            Some("NOPERM") => format!(
                "the user may not run {command}; run: ACL SETUSER {} {PERMISSIONS}",
                quote(named_user(server).unwrap_or(DEFAULT_USER))
            ),
            _ => format!("the server or a proxy rejected {command}: {error}"),
        })
    })
}

/// Quotes a name for `redis-cli`, if it needs that.
fn quote(name: &str) -> String {
    if name.contains(['"', '\'', '\\', ' ']) { format!("{name:?}") } else { name.to_owned() }
}
