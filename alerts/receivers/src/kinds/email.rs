//! Mail, by SMTP. The messages of a group make one thread.
//!
//! Invariant: a recipient that is malformed, unknown or deferred does not keep the mail from the others.

mod deferred;
mod smtp;

use alerts::Outcome;
use lettre::{
    Message,
    address::Envelope,
    message::{
        Mailbox, Mailboxes, MultiPart, SinglePart,
        header::{HeaderName, HeaderValue, To},
    },
};
use model::Millis;
use tracing::warn;

use super::{Kind, Sent};
use crate::{
    Post,
    check::expect,
    keys::{Key, Takes},
    post::cut,
};

pub(super) const KIND: Kind = Kind {
    key: "email_configs",
    keys: &[
        Key::template("to", "").check(check_to),
        Key::template("from", "").global("smtp_from", None).check(check_from),
        Key::new("smarthost", Takes::HostAndPort).global("smtp_smarthost", None),
        Key::new("hello", Takes::Text).or("localhost").global("smtp_hello", None),
        Key::new("auth_username", Takes::Text)
            .with("auth_password")
            .global("smtp_auth_username", None),
        Key::new("auth_identity", Takes::Text).global("smtp_auth_identity", None),
        Key::new("auth_password", Takes::Text)
            .file("auth_password_file")
            .global("smtp_auth_password", Some("smtp_auth_password_file")),
        Key::new("require_tls", Takes::Flag).or("true").global("smtp_require_tls", None),
        Key::new("force_implicit_tls", Takes::Flag).global("smtp_force_implicit_tls", None),
        Key::new("tls_config", Takes::Tls).global("smtp_tls_config", None),
        Key::new("headers", Takes::Tree),
        Key::new("threading", Takes::Tree),
        Key::template("subject", r#"{{ template "email.default.subject" . }}"#).required(),
        Key::template("text", r#"{{ template "email.default.text" . }}"#).required(),
        Key::new("html", Takes::Html).or(r#"{{ template "email.default.html" . }}"#).content(),
    ],
    needs: &[&["to"], &["from"], &["smarthost"]],
    send_resolved: false,
    pace: Millis(20),
    send: |post| Box::pin(send(post)),
};

type Fault = Box<dyn std::error::Error>;

async fn send(post: &Post) -> Sent {
    let (to, malformed) = recipients(post.text("to"));
    let channel = &post.integration.channel.name;
    for recipient in malformed {
        warn!(
            channel,
            recipient = cut(recipient, 300),
            "skipped a malformed mail address; fix `to`"
        );
    }
    let mail = mail(post, to)
        .map_err(|why| Outcome::Refused(format!("the mail cannot be made: {why}")))?;
    let delivery = smtp::Delivery::new(post, &mail);
    // This message supersedes the previous one, which must not arrive after it.
    deferred::cancel(channel, &post.letter.group_id);
    let later = delivery.attempt(mail.envelope().to()).await?;
    deferred::retry(&post.letter.group_id, delivery, later);
    Ok(())
}

/// The valid mailboxes of a list, and its malformed entries.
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
            "{:?} is no mail address, and gets no mail; expected such as ann@example.net, Bob <bob@example.net>",
            cut(malformed[0], 100)
        )),
        (valid, _) => expect(!valid.is_empty(), "at least one mail address"),
    }
}

fn check_from(from: &str) -> Result<(), String> {
    let what = format!(
        "one mail address, such as monitor@example.net, found {:?}; sending will fail",
        cut(from, 100)
    );
    expect(from.parse::<Mailbox>().is_ok(), &what)
}

/// The id that the messages of a group refer to; none if `threading` is turned off.
fn thread(post: &Post) -> Option<String> {
    let threading = post.value("threading");
    if alerts::truth(&threading["enabled"]) == Ok(false) {
        return None;
    }
    let is_daily = threading["thread_by_date"] == "daily";
    let day = if is_daily { format!(".{:.10}", post.now.to_string()) } else { String::new() };
    Some(format!("<{}{day}@bellwether>", post.letter.group_id))
}

fn mail(post: &Post, to: Vec<Mailbox>) -> Result<Message, Fault> {
    let line = |text: &str| cut(&text.trim().replace(char::is_control, " "), 900);
    let from =
        post.text("from").trim().parse::<Mailbox>().map_err(|why| format!("`from`: {why}"))?;
    if to.is_empty() {
        return Err("`to` has no valid mail address".into());
    }
    // Whatever `headers` say.
    let envelope =
        Envelope::new(Some(from.email.clone()), to.iter().map(|one| one.email.clone()).collect())?;
    let mut builder = Message::builder()
        .envelope(envelope)
        .from(from)
        .mailbox(To::from(Mailboxes::from(to)))
        .subject(line(post.text("subject")));
    builder = builder.message_id(Some(format!("<{}@bellwether>", post.letter.id)));
    if let Some(thread) = thread(post) {
        builder = builder.in_reply_to(thread.clone()).references(thread);
    }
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
        .filter(|(_, value)| !value.trim().is_empty())
    {
        builder = builder.raw_header(HeaderValue::new(
            HeaderName::new_from_ascii(name.to_owned())?,
            line(value),
        ));
    }
    let remarks = post.remarks(false);
    let text = SinglePart::plain(format!("{remarks}{}", post.text("text")));
    // Readers show the HTML if there is some, which would hide a text of the user's.
    if post.text("html").trim().is_empty() || post.is_plain("html") && !post.is_plain("text") {
        return Ok(builder.singlepart(text)?);
    }
    let html = SinglePart::html(format!("{}{}", remarks.replace('\n', "<br>"), post.text("html")));
    Ok(builder.multipart(MultiPart::alternative().singlepart(text).singlepart(html))?)
}
