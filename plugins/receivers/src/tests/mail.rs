//! SMTP, against a server whose responses depend on the recipient's name.

use std::time::Duration;

use alerts::Outcome;
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    time::{sleep, timeout},
};

use super::{BLANK_TEMPLATE, alert, notification, oauth2::issuer, send};

#[derive(Debug, Default)]
struct Received {
    auth: Option<String>,
    to: Vec<String>,
    text: String,
}

struct Server {
    config: Value,
    mails: UnboundedReceiver<Received>,
}

impl Server {
    async fn start(mut config: Value, ehlo: &'static str, greeting_delay: Duration) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        config["smarthost"] = listener.local_addr().unwrap().to_string().into();
        (config["from"], config["require_tls"]) = ("m@example.org".into(), false.into());
        let (sender, mails) = unbounded_channel();
        tokio::spawn(async move {
            for number in 0.. {
                let (stream, _) = listener.accept().await.unwrap();
                sleep(greeting_delay).await;
                // The client may hang up at any point.
                let _ = session(stream, ehlo, number == 0, &sender).await;
            }
        });
        Self { config, mails }
    }

    async fn plain(config: Value) -> Self {
        Self::start(config, "250 relay", Duration::ZERO).await
    }

    /// The group is named after the port, because retries are cancelled by group across tests.
    async fn send(&self) -> Outcome {
        let group = self.config["smarthost"].as_str().unwrap().replace(':', ".");
        send("email", &self.config, notification(&group, vec![alert("critical", true)])).await
    }

    async fn next(&mut self) -> Received {
        timeout(Duration::from_secs(120), self.mails.recv()).await.unwrap().unwrap()
    }
}

async fn session(
    stream: TcpStream,
    ehlo: &str,
    is_first: bool,
    mails: &UnboundedSender<Received>,
) -> std::io::Result<()> {
    let (read, mut write) = stream.into_split();
    let (mut lines, mut mail) = (BufReader::new(read).lines(), Received::default());
    write.write_all(b"220 relay\r\n").await?;
    while let Some(line) = lines.next_line().await? {
        let response = match &line[..4] {
            "EHLO" => ehlo,
            "AUTH" => {
                mail.auth = Some(line);
                "235 ok"
            }
            "RCPT" if line.contains("<left@") => "550 no such user",
            "RCPT" if line.contains("<grey@") && is_first => "451 greylisted",
            "RCPT" => {
                mail.to.extend(line.split(['<', '@']).nth(1).map(str::to_owned));
                "250 ok"
            }
            "DATA" => {
                write.write_all(b"354 go on\r\n").await?;
                while let Some(line) = lines.next_line().await?.filter(|line| line != ".") {
                    mail.text += &(line + "\n");
                }
                mails.send(std::mem::take(&mut mail)).unwrap();
                "250 ok"
            }
            _ => "250 ok",
        };
        write.write_all(format!("{response}\r\n").as_bytes()).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_bad_recipient_blocks_no_other_and_a_deferred_one_alone_is_retried() {
    let to = "left@example.org, a@example.org, no address; grey@example.org, jörg@example.org, b@example.org";
    let mut server = Server::plain(json!({"to": to})).await;
    assert_eq!(server.send().await, Outcome::Sent);
    assert_eq!(server.next().await.to, ["a", "b"]);
    assert_eq!(server.next().await.to, ["grey"]);
}

#[tokio::test]
async fn mail_without_an_accepted_recipient_fails_and_names_the_recipients() {
    let outcome = Server::plain(json!({"to": "left@example.org"})).await.send().await;
    assert!(
        matches!(&outcome, Outcome::Refused(reason) if reason.contains("left@example.org")),
        "{outcome:?}"
    );
    let outcome =
        Server::plain(json!({"to": "left@example.org, grey@example.org"})).await.send().await;
    assert!(
        matches!(&outcome, Outcome::NotSent(reason, _) if reason.contains("grey@example.org")),
        "{outcome:?}"
    );
}

#[tokio::test]
async fn credentials_are_sent_only_if_the_server_offers_auth() {
    let config = json!({"to": "a@example.org", "auth_identity": "i", "auth_username": "u", "auth_password": "p"});
    for (ehlo, auth) in
        [("250 relay", None), ("250-relay\r\n250 AUTH PLAIN", Some("AUTH PLAIN aQB1AHA="))]
    {
        let mut server = Server::start(config.clone(), ehlo, Duration::ZERO).await;
        assert_eq!(server.send().await, Outcome::Sent);
        assert_eq!(server.next().await.auth.as_deref(), auth);
    }
}

#[tokio::test]
async fn the_greeting_may_take_as_long_as_timeout_allows() {
    let outcome = async |timeout: &str| {
        let config = json!({"to": "a@example.org", "timeout": timeout});
        Server::start(config, "250 relay", Duration::from_millis(5_500)).await.send().await
    };
    let (long, short) = tokio::join!(outcome("2m"), outcome("100ms"));
    assert!(matches!((&long, &short), (Outcome::Sent, Outcome::NotSent(..))), "{long:?} {short:?}");
}

#[tokio::test]
async fn a_blank_subject_or_body_is_replaced_by_the_default() {
    for blank in ["", BLANK_TEMPLATE] {
        let config = json!({"to": "a@example.org", "subject": blank, "text": blank, "html": blank, "headers": {"Subject": blank}});
        let mut server = Server::plain(config).await;
        assert_eq!(server.send().await, Outcome::Sent);
        let text = server.next().await.text;
        let (head, body) = text.split_once("\n\n").unwrap();
        let has_subject =
            head.lines().any(|line| line.starts_with("Subject:") && line.contains("disk is"));
        assert!(has_subject && body.contains("disk is critical"), "{text}");
    }
}

#[tokio::test]
async fn threading_can_be_turned_off_or_limited_to_a_day() {
    for (threading, expected) in [
        (json!({"enabled": false}), None),
        (json!({"enabled": true, "thread_by_date": "daily"}), Some(true)),
        (json!({"enabled": true}), Some(false)),
    ] {
        let mut server =
            Server::plain(json!({"to": "a@example.org", "threading": threading})).await;
        assert_eq!(server.send().await, Outcome::Sent);
        let text = server.next().await.text;
        let references = text.lines().find(|line| line.starts_with("References:"));
        assert_eq!(references.map(|line| line.contains(".1970-01-01@")), expected, "{text}");
    }
}

#[tokio::test]
async fn a_token_replaces_the_password() {
    let config = json!({"to": "a@example.org", "auth_username": "u", "oauth2": issuer().await.0});
    let ehlo = "250-relay\r\n250 AUTH LOGIN XOAUTH2";
    let mut server = Server::start(config.clone(), ehlo, Duration::ZERO).await;
    assert_eq!(server.send().await, Outcome::Sent);
    let expected = format!("AUTH XOAUTH2 {}", STANDARD.encode("user=u\x01auth=Bearer t0\x01\x01"));
    assert_eq!(server.next().await.auth, Some(expected));

    let server = Server::start(config, "250-relay\r\n250 AUTH PLAIN", Duration::ZERO).await;
    assert!(matches!(server.send().await, Outcome::Refused(reason) if reason.contains("XOAUTH2")));
}
