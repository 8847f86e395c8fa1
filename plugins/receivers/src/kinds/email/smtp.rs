//! One SMTP transaction, in which the server accepts or rejects each recipient separately (RFC 5321, section 3.3).

use std::{sync::Arc, time::Duration};

use alerts::Outcome;
use base64::{Engine, engine::general_purpose::STANDARD};
use client::{
    Phase, ProbeError, SecretString,
    dns::system::lookup,
    error::{attempt_of, with_blame},
    scrub::Redactor,
};
use endpoint::Token;
use lettre::{
    Address, Message,
    transport::smtp::{
        self,
        authentication::{Credentials, Mechanism},
        client::{AsyncSmtpConnection, CertificateStore, Identity, TlsParameters, TlsVersion},
        commands::{Data, Mail, Rcpt},
        extension::{ClientId, Extension, MailBodyParameter, MailParameter},
    },
};
use tokio::time::timeout;
use tracing::warn;

use super::BoxError;
use crate::{
    Policy, RenderedMessage, http::Tls, message::truncate, oauth2::TokenSource,
    receipt::ServiceReceipt, setting::Setting,
};

/// A mail and the server settings, owned so that retries can outlive the notification.
pub(super) struct Delivery {
    pub(super) channel: String,
    pub(super) timeout: Duration,
    from: Option<Address>,
    content: Vec<u8>,
    smarthost: String,
    policy: Option<Policy>,
    hello: ClientId,
    tls: Tls,
    implicit_tls: Option<bool>,
    require_tls: bool,
    /// Identity, user name and password.
    login: [SecretString; 3],
    tokens: Option<TokenSource>,
}

impl Delivery {
    pub(super) fn new(rendered_message: &RenderedMessage, mail: &Message) -> Self {
        Self {
            channel: rendered_message.integration.channel.name.clone(),
            timeout: rendered_message.integration.channel.timeout.as_duration(),
            from: mail.envelope().from().cloned(),
            content: mail.formatted(),
            smarthost: rendered_message.text("smarthost").to_owned(),
            policy: rendered_message
                .policy
                .clone()
                .filter(|_| rendered_message.is_own("smarthost")),
            hello: ClientId::Domain(rendered_message.text("hello").to_owned()),
            tls: match rendered_message.integration.settings.get("tls_config") {
                Some(Setting::Tls(given)) => given.clone(),
                _ => Tls::default(),
            },
            implicit_tls: rendered_message.value("force_implicit_tls").as_bool(),
            require_tls: rendered_message.value("require_tls") == true,
            login: ["auth_identity", "auth_username", "auth_password"]
                .map(|key| rendered_message.text(key).into()),
            tokens: token_source(rendered_message),
        }
    }

    /// Sends the mail to the recipients that the server accepts, and returns its receipt and those that it deferred with
    /// 4xx.
    ///
    /// # Errors
    ///
    /// Fails if no recipient is known to have received the mail.
    pub(super) async fn attempt(
        &self,
        to: &[Address],
    ) -> Result<(ServiceReceipt, Vec<Address>), Outcome> {
        let preparing = async {
            let mut connection = self.connect().await?;
            let deferred = self.envelope(&mut connection, to).await?;
            connection.command(Data).await.map_err(|reason| self.failed(&reason))?;
            Ok::<_, Outcome>((connection, deferred))
        };
        // Times out before the attempt's deadline, which would leave the outcome unknown.
        let (mut connection, deferred) =
            timeout(self.timeout * 9 / 10, Box::pin(preparing)).await.map_err(|_| {
                Outcome::NotSent(
                    "the mail server did not respond in time; raise `timeout` if it is slow"
                        .to_owned(),
                    None,
                )
            })??;
        // Without a response to the end of the data, the server may have accepted the mail (RFC 1047).
        let reply = connection.message(&self.content).await.map_err(|reason| {
            if reason.status().is_some() {
                self.failed(&reason)
            } else {
                Outcome::Unknown(self.describe(&reason))
            }
        })?;
        let receipt = ServiceReceipt::from_smtp(&reply)?;
        // The mail is accepted regardless of the response to QUIT.
        let _ = timeout(Duration::from_millis(200), connection.quit()).await;
        Ok((receipt, deferred))
    }

    async fn envelope(
        &self,
        connection: &mut AsyncSmtpConnection,
        to: &[Address],
    ) -> Result<Vec<Address>, Outcome> {
        let offers = |extension| connection.server_info().supports_feature(extension);
        let is_ascii = |address: &Address| AsRef::<str>::as_ref(address).is_ascii();
        let has_utf8 =
            offers(Extension::SmtpUtfEight) && !to.iter().chain(&self.from).all(is_ascii);
        let has_8_bits = offers(Extension::EightBitMime) && !self.content.is_ascii();
        let options = [
            has_utf8.then_some(MailParameter::SmtpUtfEight),
            has_8_bits.then_some(MailParameter::Body(MailBodyParameter::EightBitMime)),
        ];
        let sender = Mail::new(self.from.clone(), options.into_iter().flatten().collect());
        connection.command(sender).await.map_err(|reason| self.failed(&reason))?;
        let (mut deferred, mut failures) = (Vec::new(), Vec::new());
        for recipient in to {
            let (reason, is_deferred) = if has_utf8 || is_ascii(recipient) {
                match connection.command(Rcpt::new(recipient.clone(), Vec::new())).await {
                    Ok(_) => continue,
                    Err(reason) if reason.status().is_some() => {
                        (truncate(&self.describe(&reason), 200), reason.is_transient())
                    }
                    Err(reason) => return Err(self.failed(&reason)),
                }
            } else {
                ("the server does not support SMTPUTF8".to_owned(), false)
            };
            if is_deferred {
                warn!(channel = self.channel, %recipient, reason, "the mail server deferred a recipient; retrying");
                deferred.push(recipient.clone());
            } else {
                warn!(channel = self.channel, %recipient, reason, "the mail server rejected a recipient; fix or remove the address");
            }
            failures.push(format!("{recipient}: {reason}"));
        }
        if failures.len() < to.len() {
            return Ok(deferred);
        }
        let reason = truncate(&failures.join("; "), 600);
        Err(if deferred.is_empty() {
            Outcome::Refused(reason)
        } else {
            Outcome::NotSent(reason, None)
        })
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, Outcome> {
        let token = match &self.tokens {
            Some(tokens) => Some(tokens.token(self.timeout / 2).await?),
            None => None,
        };
        let (host, port) = self.smarthost.rsplit_once(':').unwrap_or_default();
        let tls = || {
            self.tls(host.trim_matches(['[', ']']))
                .map_err(|reason| Outcome::Refused(reason.to_string()))
        };
        let is_implicit = self.implicit_tls.unwrap_or(port == "465");
        let implicit = is_implicit.then(tls).transpose()?;
        // Per IP address, so that the next one is tried if the first is unreachable.
        let per_address = Some(self.timeout / 2);
        let servers = match &self.policy {
            Some(policy) => {
                policy.resolve(&self.smarthost, self.timeout / 2).await.map(|one| vec![one])
            }
            None => lookup(host, port.parse().unwrap_or_default(), self.timeout * 8 / 10).await,
        };
        let servers = servers.map_err(|error: ProbeError| {
            let attempt = error.attempt();
            Outcome::NotSent(with_blame(error.into_detail(), Some(attempt)), None)
        })?;
        let mut connection = AsyncSmtpConnection::connect_tokio1(
            &*servers,
            per_address,
            &self.hello,
            implicit,
            None,
        )
        .await
        .map_err(|reason| self.failed(&reason))?;
        if !is_implicit && self.require_tls {
            if !connection.can_starttls() {
                return Err(Outcome::Refused(
                    "the mail server offers no STARTTLS; set require_tls to false to send without encryption"
                        .to_owned(),
                ));
            }
            connection
                .starttls(tls()?, &self.hello)
                .await
                .map_err(|reason| self.failed(&reason))?;
        }
        if connection.is_encrypted() {
            self.verify(&connection, host).map_err(|reason| Outcome::NotSent(reason, None))?;
        }
        self.authenticate(&mut connection, host, token.as_ref()).await?;
        Ok(connection)
    }

    /// Verifies the server's chain by the cluster's time. Until then, nothing but EHLO may be sent over TLS.
    fn verify(&self, connection: &AsyncSmtpConnection, host: &str) -> Result<(), String> {
        let chain = connection.certificate_chain().map_err(|reason| reason.to_string())?;
        self.tls.options(&self.tls.read_pems()?).verify(chain, host)
    }

    async fn authenticate(
        &self,
        connection: &mut AsyncSmtpConnection,
        host: &str,
        token: Option<&Token>,
    ) -> Result<(), Outcome> {
        let [_, user, password] = self.login.each_ref().map(SecretString::expose);
        let known = [Mechanism::Xoauth2, Mechanism::Plain, Mechanism::Login];
        let usable = if token.is_some() { &known[..] } else { &known[1..] };
        let offered = connection.server_info().get_auth_mechanism(usable);
        // A relay without AUTH may share `global` with a server that needs it.
        let Some(mechanism) = offered.filter(|_| !user.is_empty()) else { return Ok(()) };
        if !connection.is_encrypted() && !["localhost", "127.0.0.1", "[::1]"].contains(&host) {
            return Err(Outcome::Refused(
                "a password is not sent without TLS; set require_tls to true".to_owned(),
            ));
        }
        if let Some((tokens, token)) = self.tokens.as_ref().zip(token) {
            if mechanism == Mechanism::Xoauth2 {
                let result = self.xoauth2(connection, token.value.expose()).await;
                return result.map_err(|outcome| tokens.after_failure(token, outcome));
            }
            if password.is_empty() {
                let reason = "the mail server does not offer XOAUTH2; set auth_password";
                return Err(Outcome::Refused(reason.to_owned()));
            }
        }
        let response = if mechanism == Mechanism::Plain {
            // lettre cannot send the authorization identity (RFC 4616).
            let message = self.plain_login();
            connection.command(format!("AUTH PLAIN {message}\r\n")).await
        } else {
            connection
                .auth(&[mechanism], &Credentials::new(user.to_owned(), password.to_owned()))
                .await
        };
        response.map(drop).map_err(|reason| self.failed(&reason))
    }

    /// lettre's implementation would hide the server's reason for a rejection.
    async fn xoauth2(
        &self,
        connection: &mut AsyncSmtpConnection,
        token: &str,
    ) -> Result<(), Outcome> {
        let user = self.login[1].expose();
        let message = STANDARD.encode(format!("user={user}\x01auth=Bearer {token}\x01\x01"));
        let mut response = connection.command(format!("AUTH XOAUTH2 {message}\r\n")).await;
        // Gmail sends an error as a challenge, and its status after an empty line.
        if response.as_ref().is_ok_and(|reply| reply.has_code(334)) {
            response = connection.command("\r\n").await;
        }
        let mut redactor = Redactor::of_secret(token);
        redactor.add(&message);
        response.map(drop).map_err(|reason| match self.failed(&reason) {
            Outcome::Refused(text) => Outcome::Refused(redactor.redact(&text)),
            Outcome::NotSent(text, delay) => Outcome::NotSent(redactor.redact(&text), delay),
            other => other,
        })
    }

    fn tls(&self, host: &str) -> Result<TlsParameters, BoxError> {
        let pems = self.tls.read_pems()?;
        let options = self.tls.options(&pems);
        let [_, certificate, key] = pems;
        let oldest = if options.no_tls12 { TlsVersion::Tlsv13 } else { TlsVersion::Tlsv12 };
        let name = options.server_name.unwrap_or_else(|| host.to_owned());
        // lettre would verify the chain by the local clock, so `Self::verify` does that. lettre still verifies the name,
        // and that the server holds the certificate's key.
        let mut builder = TlsParameters::builder(name)
            .set_min_tls_version(oldest)
            .certificate_store(CertificateStore::None)
            .dangerous_accept_invalid_certs(true);
        if let Some((certificate, key)) = certificate.zip(key) {
            let identity =
                Identity::from_pem(certificate.expose().as_bytes(), key.expose().as_bytes())?;
            builder = builder.identify_with(identity);
        }
        Ok(builder.build()?)
    }

    fn plain_login(&self) -> String {
        STANDARD.encode(self.login.each_ref().map(SecretString::expose).join("\0"))
    }

    /// Describes an error without the password, which a server may repeat as it was sent.
    fn describe(&self, reason: &smtp::Error) -> String {
        let [_, user, password] = self.login.each_ref().map(SecretString::expose);
        let mut redactor = Redactor::of_secret(password);
        redactor.add(&self.plain_login());
        redactor.exempt(user);
        redactor.redact(&reason.to_string())
    }

    fn failed(&self, reason: &smtp::Error) -> Outcome {
        if reason.is_permanent() || reason.is_client() {
            Outcome::Refused(self.describe(reason))
        } else {
            let attempt = attempt_of(reason, Phase::Connecting, "the mail server");
            Outcome::NotSent(with_blame(self.describe(reason), attempt), None)
        }
    }
}

/// Returns the integration's `oauth2`, or that of `global` unless the integration has its own password.
fn token_source(message: &RenderedMessage) -> Option<TokenSource> {
    let Some(Setting::OAuth2(oauth2)) = message.integration.settings.get("oauth2") else {
        return None;
    };
    let is_own = message.is_own("oauth2");
    let is_used =
        (is_own || !message.is_own("auth_password")) && !message.text("auth_username").is_empty();
    let policy = message.policy.clone().filter(|_| is_own);
    is_used.then(|| TokenSource { oauth2: Arc::clone(oauth2), policy })
}
