//! Mail, by SMTP. The messages of a group make one thread.

use std::time::Duration;

use alerts::Outcome;
use lettre::{
    Message,
    address::Envelope,
    message::{
        Mailbox, Mailboxes, MultiPart, SinglePart,
        header::{HeaderName, HeaderValue, To},
    },
    transport::smtp::{
        self,
        authentication::{Credentials, Mechanism},
        client::{AsyncSmtpConnection, Certificate, CertificateStore, Identity, TlsParameters},
        extension::ClientId,
    },
};
use model::Millis;

use super::{Kind, Sent};
use crate::{
    Post,
    http::Tls,
    keys::{Key, Setting, Takes},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "email_configs",
    keys: &[
        Key::template("to", ""),
        Key::template("from", "").global("smtp_from", None),
        Key::new("smarthost", Takes::HostAndPort).global("smtp_smarthost", None),
        Key::new("hello", Takes::Text).or("localhost").global("smtp_hello", None),
        Key::new("auth_username", Takes::Text).global("smtp_auth_username", None),
        Key::new("auth_identity", Takes::Text).global("smtp_auth_identity", None),
        Key::new("auth_password", Takes::Text)
            .file("auth_password_file")
            .global("smtp_auth_password", Some("smtp_auth_password_file")),
        Key::new("require_tls", Takes::Flag).or("true").global("smtp_require_tls", None),
        Key::new("force_implicit_tls", Takes::Flag).global("smtp_force_implicit_tls", None),
        Key::new("tls_config", Takes::Tls).global("smtp_tls_config", None),
        Key::new("headers", Takes::Tree),
        // It always threads.
        Key::new("threading", Takes::Tree),
        Key::template("subject", r#"{{ template "email.default.subject" . }}"#),
        Key::template("text", r#"{{ template "email.default.text" . }}"#),
        Key::new("html", Takes::Html).or(r#"{{ template "email.default.html" . }}"#),
    ],
    needs: &[&["to"], &["from"], &["smarthost"]],
    send_resolved: false,
    pace: Millis(20),
    send: |post| Box::pin(send(post)),
};

const CONNECTING: Duration = Duration::from_secs(5);
type Fault = Box<dyn std::error::Error>;

async fn send(post: &Post) -> Sent {
    let mail =
        mail(post).map_err(|why| Outcome::Refused(format!("the mail cannot be made: {why}")))?;
    let connecting = tokio::time::timeout(CONNECTING, Box::pin(connect(post))).await;
    let mut connection = connecting
        .map_err(|_| Outcome::NotSent("the mail server does not answer".to_owned(), None))??;
    // Without an answer to the end of the text, the server may have it (RFC 1047).
    connection.send(mail.envelope(), &mail.formatted()).await.map_err(|why| {
        if why.is_transient() || why.is_permanent() || why.is_client() {
            failed(&why)
        } else {
            Outcome::Unknown(why.to_string())
        }
    })?;
    // It has the mail, whatever it says to this.
    let _ = tokio::time::timeout(Duration::from_millis(200), connection.quit()).await;
    Ok(())
}

fn failed(why: &smtp::Error) -> Outcome {
    if why.is_permanent() || why.is_client() {
        Outcome::Refused(why.to_string())
    } else {
        Outcome::NotSent(why.to_string(), None)
    }
}

async fn connect(post: &Post) -> Result<AsyncSmtpConnection, Outcome> {
    let (address, hello) =
        (post.text("smarthost"), ClientId::Domain(post.text("hello").to_owned()));
    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    let tls = || {
        tls(post, host.trim_matches(['[', ']'])).map_err(|why| Outcome::Refused(why.to_string()))
    };
    let is_implicit = post.value("force_implicit_tls").as_bool().unwrap_or(port == "465");
    let implicit = is_implicit.then(tls).transpose()?;
    let mut connection = AsyncSmtpConnection::connect_tokio1(address, None, &hello, implicit, None)
        .await
        .map_err(|why| failed(&why))?;
    if !is_implicit && post.value("require_tls") == true {
        if !connection.can_starttls() {
            return Err(Outcome::Refused(
                "the mail server offers no STARTTLS; set require_tls to false to do without"
                    .to_owned(),
            ));
        }
        connection.starttls(tls()?, &hello).await.map_err(|why| failed(&why))?;
    }
    if !post.text("auth_username").is_empty() {
        if !connection.is_encrypted() && !["localhost", "127.0.0.1", "[::1]"].contains(&host) {
            return Err(Outcome::Refused(
                "a password is not sent without TLS; set require_tls to true".to_owned(),
            ));
        }
        let credentials = Credentials::new(
            post.text("auth_username").to_owned(),
            post.text("auth_password").to_owned(),
        );
        connection
            .auth(&[Mechanism::Plain, Mechanism::Login], &credentials)
            .await
            .map_err(|why| failed(&why))?;
    }
    Ok(connection)
}

fn tls(post: &Post, host: &str) -> Result<TlsParameters, Fault> {
    let given = match post.integration.settings.get("tls_config") {
        Some(Setting::Tls(given)) => given,
        _ => &Tls::default(),
    };
    let [authorities, certificate, key] = given.texts()?;
    let mut builder = TlsParameters::builder(host.to_owned())
        .dangerous_accept_invalid_certs(given.insecure_skip_verify);
    if let Some(authorities) = authorities {
        builder = builder
            .certificate_store(CertificateStore::None)
            .add_root_certificate(Certificate::from_pem(authorities.as_bytes())?);
    }
    if let Some((certificate, key)) = certificate.zip(key) {
        builder =
            builder.identify_with(Identity::from_pem(certificate.as_bytes(), key.as_bytes())?);
    }
    Ok(builder.build()?)
}

fn mail(post: &Post) -> Result<Message, Fault> {
    let line = |text: &str| cut(&text.trim().replace(char::is_control, " "), 900);
    let thread = format!("<{}@bellwether>", post.letter.group_id);
    let (from, to) = (
        post.text("from").trim().parse::<Mailbox>()?,
        post.text("to").trim().parse::<Mailboxes>()?,
    );
    // Whatever `headers` say.
    let envelope =
        Envelope::new(Some(from.email.clone()), to.iter().map(|one| one.email.clone()).collect())?;
    let mut builder = Message::builder()
        .envelope(envelope)
        .from(from)
        .mailbox(To::from(to))
        .subject(line(post.text("subject")));
    builder = builder
        .message_id(Some(format!("<{}@bellwether>", post.letter.id)))
        .in_reply_to(thread.clone())
        .references(thread);
    let own = post
        .value("headers")
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, value)| (&**name, value.as_str().unwrap_or_default()));
    let own = own.filter(|(name, value)| {
        !name.eq_ignore_ascii_case("from") || value.parse::<Mailbox>().is_ok()
    });
    // So that no notice of absence is sent back (RFC 3834).
    for (name, value) in [("Auto-Submitted", "auto-generated")]
        .into_iter()
        .chain(own)
        .filter(|(_, value)| !value.is_empty())
    {
        builder = builder.raw_header(HeaderValue::new(
            HeaderName::new_from_ascii(name.to_owned())?,
            line(value),
        ));
    }
    let remarks = post.remarks(false);
    let text = SinglePart::plain(format!("{remarks}{}", post.text("text")));
    // Readers show the HTML if there is some, which would hide a text of the user's.
    if post.text("html").is_empty() || post.is_plain("html") && !post.is_plain("text") {
        return Ok(builder.singlepart(text)?);
    }
    let html = SinglePart::html(format!("{}{}", remarks.replace('\n', "<br>"), post.text("html")));
    Ok(builder.multipart(MultiPart::alternative().singlepart(text).singlepart(html))?)
}
