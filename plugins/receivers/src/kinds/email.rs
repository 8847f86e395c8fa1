//! Email over SMTP. The notifications of a group form one thread.
//!
//! Invariant: a malformed, unknown or deferred recipient does not block delivery to the others.

mod deferred;
mod smtp;

use alerts::{BOOLEAN, Outcome};
use endpoint::keys::OAUTH2;
use lettre::{
    Message,
    address::Envelope,
    message::{
        Mailbox, Mailboxes, MultiPart, SinglePart,
        header::{HeaderName, HeaderValue, To},
    },
};
use model::{
    Millis,
    decode::word,
    kind::{CustomType, Key, SCALAR, ValueType},
};
use serde_json::json;
use tracing::warn;

use super::{Kind, SendResult};
use crate::{
    RenderedMessage,
    check::expect,
    declared::{CONTENT, NON_BLANK, TEMPLATE, TLS_CONFIG, TREE, file},
    message::truncate,
};

const SMARTHOST: CustomType = CustomType {
    read: |value| {
        let text = word(value)?;
        let is_valid = text
            .rsplit_once(':')
            .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
        expect(is_valid, "a host and a port, such as mail.example.net:587").map(|()| text.into())
    },
    schema: || json!({"title": "host:port", "type": "string"}),
};

pub(super) const KIND: Kind = Kind {
    key: "email_configs",
    about: "Email over SMTP.",
    keys: &[
        Key::new("to", TEMPLATE, "Recipients, separated by commas. Required."),
        Key::new("from", TEMPLATE, "Sender address. Required.").global("smtp_from"),
        Key::new("smarthost", ValueType::Custom(&SMARTHOST), "SMTP server. Required.")
            .global("smtp_smarthost"),
        Key::new("hello", SCALAR, "Host name sent in EHLO.")
            .defaults_to("localhost")
            .global("smtp_hello"),
        Key::new("auth_username", SCALAR, "User name for SMTP authentication.")
            .global("smtp_auth_username"),
        Key::new("auth_identity", SCALAR, "Authorization identity for SMTP PLAIN authentication.")
            .global("smtp_auth_identity"),
        Key::new("auth_password", SCALAR, "Password for SMTP authentication.")
            .global("smtp_auth_password"),
        file("auth_password_file").global("smtp_auth_password_file"),
        Key {
            about: "OAuth 2.0 client whose token replaces the password (XOAUTH2).",
            ..OAUTH2.global("smtp_oauth2")
        },
        Key::new("require_tls", BOOLEAN, "Require an encrypted SMTP connection.")
            .defaults_to("true")
            .global("smtp_require_tls"),
        Key::new(
            "force_implicit_tls",
            BOOLEAN,
            "Use TLS from the start instead of STARTTLS. Defaults to true on port 465.",
        )
        .global("smtp_force_implicit_tls"),
        TLS_CONFIG.global("smtp_tls_config"),
        Key::new("headers", TREE, "Additional message headers, by name."),
        Key::new(
            "threading",
            TREE,
            "`enabled: false` turns threading off; `thread_by_date: daily` starts a new thread each day.",
        ),
        Key::new("subject", NON_BLANK, "Subject line.")
            .defaults_to(r#"{{ template "email.default.subject" . }}"#),
        Key::new("text", NON_BLANK, "Plain text body.")
            .defaults_to(r#"{{ template "email.default.text" . }}"#),
        Key::new("html", CONTENT, "HTML body. `''` sends plain text only.")
            .defaults_to(r#"{{ template "email.default.html" . }}"#),
    ],
    validators: &[("to", check_to), ("from", check_from)],
    dependencies: &[("auth_username", "auth_password|oauth2"), ("oauth2", "auth_username")],
    html: |_| Some("html"),
    required: &[&["to"], &["from"], &["smarthost"]],
    send_resolved: false,
    min_interval: Millis(20),
    send: |post| Box::pin(send(post)),
    acknowledge: None,
    poll: None,
};

type BoxError = Box<dyn std::error::Error>;

async fn send(rendered_message: &RenderedMessage) -> SendResult {
    let (to, malformed) = recipients(rendered_message.text("to"));
    let channel = &rendered_message.integration.channel.name;
    for recipient in malformed {
        warn!(
            channel,
            recipient = truncate(recipient, 300),
            "skipped a malformed mail address; fix `to`"
        );
    }
    let mail = mail(rendered_message, to)
        .map_err(|reason| Outcome::Refused(format!("cannot build the email: {reason}")))?;
    let delivery = smtp::Delivery::new(rendered_message, &mail);
    // This message supersedes the previous one, which must not arrive after it.
    deferred::cancel(channel, &rendered_message.notification.group_id);
    let (receipt, later) = delivery.attempt(mail.envelope().to()).await?;
    deferred::retry(&rendered_message.notification.group_id, delivery, later);
    Ok(receipt)
}

/// Splits a list into valid mailboxes and malformed entries.
fn recipients(list: &str) -> (Vec<Mailbox>, Vec<&str>) {
    let mut is_quoted = false;
    let entries = list.split(|found| {
        is_quoted ^= found == '"';
        !is_quoted && matches!(found, ',' | ';' | '\n')
    });
    let (mut valid, mut malformed) = (Vec::new(), Vec::new());
    if let Ok(all) = list.trim().parse::<Mailboxes>() {
        return (all.into(), malformed);
    }
    for entry in entries.map(str::trim).filter(|entry| !entry.is_empty()) {
        match entry.parse() {
            Ok(mailbox) => valid.push(mailbox),
            Err(_) => malformed.push(entry),
        }
    }
    (valid, malformed)
}

fn check_to(list: &str) -> Result<(), String> {
    match recipients(list) {
        (_, malformed) if !malformed.is_empty() => Err(format!(
            "{:?} is not a valid mail address and is skipped; expected a list such as ann@example.net, Bob \
             <bob@example.net>",
            truncate(malformed[0], 100)
        )),
        (valid, _) => expect(!valid.is_empty(), "at least one mail address"),
    }
}

fn check_from(from: &str) -> Result<(), String> {
    let what = format!(
        "one mail address, such as monitor@example.net, found {:?}; sending will fail",
        truncate(from, 100)
    );
    expect(from.parse::<Mailbox>().is_ok(), &what)
}

/// Returns the id that a group's messages refer to, or `None` if `threading` is disabled.
fn thread(rendered_message: &RenderedMessage) -> Option<String> {
    let threading = rendered_message.value("threading");
    if alerts::parse_bool(&threading["enabled"]) == Ok(false) {
        return None;
    }
    let is_daily = threading["thread_by_date"] == "daily";
    let day =
        if is_daily { format!(".{:.10}", rendered_message.now.to_string()) } else { String::new() };
    Some(format!("<{}{day}@bellwether>", rendered_message.notification.group_id))
}

fn mail(rendered_message: &RenderedMessage, to: Vec<Mailbox>) -> Result<Message, BoxError> {
    let line = |text: &str| truncate(&text.trim().replace(char::is_control, " "), 900);
    let from = rendered_message
        .text("from")
        .trim()
        .parse::<Mailbox>()
        .map_err(|reason| format!("`from`: {reason}"))?;
    if to.is_empty() {
        return Err("`to` has no valid mail address".into());
    }
    // Set explicitly, so that `headers` cannot change the envelope.
    let envelope =
        Envelope::new(Some(from.email.clone()), to.iter().map(|one| one.email.clone()).collect())?;
    let mut builder = Message::builder()
        .envelope(envelope)
        .from(from)
        .mailbox(To::from(Mailboxes::from(to)))
        .subject(line(rendered_message.text("subject")));
    builder =
        builder.message_id(Some(format!("<{}@bellwether>", rendered_message.notification.id)));
    if let Some(thread) = thread(rendered_message) {
        builder = builder.in_reply_to(thread.clone()).references(thread);
    }
    let own = rendered_message
        .value("headers")
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, value)| (&**name, value.as_str().unwrap_or_default()));
    let own = own.filter(|(name, value)| {
        !name.eq_ignore_ascii_case("from") || value.parse::<Mailbox>().is_ok()
    });
    // Suppresses out-of-office replies (RFC 3834).
    for (name, value) in [("Auto-Submitted", "auto-generated")]
        .into_iter()
        .chain(own)
        .filter(|(_, value)| !value.trim().is_empty())
    {
        builder = builder.raw_header(HeaderValue::new(
            HeaderName::new_from_ascii(name.to_owned())?,
            line(value),
        ));
    }
    let notices = rendered_message.notices(false);
    let text = SinglePart::plain(format!("{notices}{}", rendered_message.text("text")));
    // Mail clients prefer the HTML part, so the default HTML would hide a custom text.
    if rendered_message.text("html").trim().is_empty()
        || rendered_message.is_plain("html") && !rendered_message.is_plain("text")
    {
        return Ok(builder.singlepart(text)?);
    }
    let html = SinglePart::html(format!(
        "{}{}",
        notices.replace('\n', "<br>"),
        rendered_message.text("html")
    ));
    Ok(builder.multipart(MultiPart::alternative().singlepart(text).singlepart(html))?)
}
