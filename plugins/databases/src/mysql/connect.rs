//! Opens a connection, starts TLS and logs in.
//!
//! Invariant: a handshake is completed whenever the server permits that, even if the check has already failed. Servers
//! block a host after `max_connect_errors` abandoned handshakes, but do not count a denied login.

use client::{
    Budget, ProbeError,
    error::Phase,
    graceful_close::Stream,
    login::TlsMode,
    timings::Timings,
    tls::{Peer, TlsCredentials},
};
use tokio::{io::BufReader, net::TcpStream};

use super::{
    auth::{Greeting, Login, Security},
    connection::{Connection, within},
    errors::Error,
    grants::Account,
    wire::Wire,
};
use crate::target::Target;

/// The user of a login that only ends a handshake, as in the `tcp` check.
const ANONYMOUS: &str = "bellwether";

/// Opens the connections of one check.
#[derive(Default)]
pub(super) struct Connector {
    /// True if TLS is optional and its handshake failed, as with servers that only have TLS 1.1.
    avoids_tls: bool,
}

/// A connection between the greeting and the login.
struct Greeted {
    wire: Wire<BufReader<Box<dyn Stream>>>,
    peer: Peer,
    greeting: Greeting,
    security: Security,
    /// The reason that the connection must not carry the credentials.
    distrust: Option<ProbeError>,
}

impl Connector {
    pub(super) async fn connect(
        &mut self,
        target: &Target,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<Connection, ProbeError> {
        // Files are read first, so that a missing one abandons no handshake.
        let password = target.server.password(budget).await?.unwrap_or_default();
        let credentials = target.server.tls_credentials(budget).await?;
        let avoided_tls = self.avoids_tls;
        let mut greeted = self.open(target, &credentials, budget, timings).await;
        if self.avoids_tls && !avoided_tls {
            greeted = self.open(target, &credentials, budget, timings).await;
        }
        let connection = greeted?.log_in(target, &password, budget).await;
        // The server may since have got working TLS, and require it.
        self.avoids_tls &= connection.is_ok();
        connection
    }

    async fn open(
        &mut self,
        target: &Target,
        credentials: &TlsCredentials,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<Greeted, ProbeError> {
        let (stream, address) = target.server.dial(budget, timings).await?;
        let (mut wire, peer) = (Wire { stream, sequence: 0 }, Peer::plain(address));
        let greeting = read_greeting(&mut wire, &peer, target, budget).await?;
        if !greeting.offers_tls || target.server.tls == TlsMode::Disabled || self.avoids_tls {
            let reason = "TLS: the server does not offer it; enable it there, or set `tls: false`";
            let distrust =
                (target.server.tls == TlsMode::Required).then(|| ProbeError::failed(reason));
            let wire = buffered(wire.stream, wire.sequence);
            return Ok(Greeted { wire, peer, greeting, security: Security::Plain, distrust });
        }
        let security =
            if target.server.verifies_tls() { Security::Verified } else { Security::Encrypted };
        let request = login(target, &[], security).tls_request();
        let sent = wire.write(&request).await;
        sent.map_err(|error| peer.classify_error(&error, Phase::Handshake))?;
        let started =
            target.server.tls_handshake((wire.stream, address), credentials, budget, timings);
        let (session, distrust) = started.await.inspect_err(|_| {
            self.avoids_tls =
                target.server.tls == TlsMode::Preferred && !budget.remaining().is_zero();
        })?;
        let (peer, wire) = (session.peer(), buffered(session.into_stream(), wire.sequence));
        Ok(Greeted { wire, peer, greeting, security, distrust })
    }
}

impl Greeted {
    async fn log_in(
        self,
        target: &Target,
        password: &[u8],
        budget: Budget,
    ) -> Result<Connection, ProbeError> {
        let Self { mut wire, peer, greeting, security, distrust } = self;
        let (login, is_mariadb) = (login(target, password, security), greeting.is_mariadb);
        if let Some(error) = distrust {
            let anonymous = Login { user: ANONYMOUS, password: &[], ..login };
            let _ = within(budget, anonymous.authenticate(&mut wire, greeting)).await;
            return Err(error);
        }
        let account = Account::of(login.user);
        match within(budget, login.authenticate(&mut wire, greeting)).await {
            Ok(()) => Connection::start(wire, peer, account, is_mariadb, budget).await,
            Err(error) => Err(error.classify(&peer, &account)),
        }
    }
}

fn login<'a>(target: &'a Target, password: &'a [u8], security: Security) -> Login<'a> {
    let user = target.server.user.as_deref().unwrap_or_default();
    // A pasted URL names the application's database, which the documented grants do not open. Only `queries` need it.
    let database = target.database.as_deref().filter(|_| !target.queries.is_empty());
    Login { user, password, database, security }
}

fn buffered(stream: impl Stream, sequence: u8) -> Wire<BufReader<Box<dyn Stream>>> {
    Wire { stream: BufReader::new(Box::new(stream)), sequence }
}

async fn read_greeting(
    wire: &mut Wire<TcpStream>,
    peer: &Peer,
    target: &Target,
    budget: Budget,
) -> Result<Greeting, ProbeError> {
    let greeting = within(budget, wire.read()).await.and_then(|packet| Greeting::parse(&packet));
    let account = || Account::of(target.server.user.as_deref().unwrap_or_default());
    greeting.map_err(|error| match error {
        Error::Timeout => {
            let address = peer.address();
            let reason = format!(
                "timed out while waiting for the greeting ({address}); the server is frozen or starting, or is not MySQL"
            );
            ProbeError::timed_out(Phase::Waiting, address).map_reason(|_| reason)
        }
        Error::TooLarge(_) => Error::Protocol.classify(peer, &account()),
        other => other.classify(peer, &account()),
    })
}
