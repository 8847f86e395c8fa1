//! Tests of whole connections.

mod dial;

use std::fmt::Write;

use futures_util::FutureExt;
use model::WallTime;
use tokio::io::duplex;

use crate::{
    Error, Receiver, Sender, ServerIdentity, accept, channel, handshake,
    protocol::{Changes, FromAgent, Hello, MAX_MESSAGE_BYTES, Record, Secret, SeriesReport},
    tls::MAX_HELLO_BYTES,
};

fn hello(name: String) -> FromAgent {
    let (secret, token) = (Secret::generate(), Some(Secret::generate()));
    FromAgent::Hello(Hello {
        protocol: 1,
        version: "1".into(),
        name,
        secret,
        token,
        instance: 1,
        can_scrape: true,
        can_assess: true,
        rules: model::health::RULES,
    })
}

fn upload(text: String) -> FromAgent {
    let record = Record::Series { target: vec![], at: WallTime(1), report: SeriesReport::Up(text) };
    FromAgent::Upload { number: 1, is_backlog: false, records: vec![record] }
}

/// Returns a report whose names do not compress, and in which one value in ten depends on `round`.
fn report(series: u64, round: u64) -> FromAgent {
    let mut text = String::new();
    for n in 0..series {
        let (name, value) = (crate::KeyPin::of(&n.to_be_bytes()), round * u64::from(n % 10 == 0));
        writeln!(text, "{name} {value}").unwrap();
    }
    upload(text)
}

fn pair(buffer: usize) -> (Sender<FromAgent>, Receiver<FromAgent>) {
    let (a, b) = duplex(buffer);
    let (sender, _) = channel::split::<_, ()>(Box::new(a), 0);
    (sender, channel::split::<(), _>(Box::new(b), MAX_MESSAGE_BYTES).1)
}

#[tokio::test]
async fn names_cross_the_wire_once() {
    let (mut sender, mut receiver) = pair(1 << 20);
    let mut sizes = Vec::new();
    for round in 0..8 {
        let (message, before) = (report(1_000, round), sender.bytes());
        sender.send(&message).await.unwrap();
        assert_eq!(receiver.receive().await, Ok(message));
        sizes.push(sender.bytes() - before);
    }
    assert!(sizes[1..].iter().all(|size| size * 20 < sizes[0]), "{sizes:?}");
    assert_eq!(sender.bytes(), receiver.bytes());
}

#[test]
fn cancelled_calls_corrupt_nothing() {
    let (mut sender, mut receiver) = pair(3);
    let messages = [report(20, 0), upload(String::new()), report(20, 1)];
    let mut received = Vec::new();
    for message in messages.iter().chain([&report(20, 2)]) {
        let before = sender.bytes();
        while sender.bytes() == before {
            assert!(sender.send(message).now_or_never().is_none());
            received.extend(receiver.receive().now_or_never().map(Result::unwrap));
        }
    }
    assert_eq!(received, messages);
}

#[tokio::test]
async fn only_the_first_message_has_the_small_limit_which_applies_after_decompression() {
    let identity = ServerIdentity::generate().unwrap();
    let large = hello("a".repeat(MAX_HELLO_BYTES));
    for is_first in [true, false] {
        let (agent, node) = duplex(1 << 16);
        let (agent, node) = tokio::join!(handshake(agent, identity.pin()), accept(node, &identity));
        let ((mut sender, _), (_, mut receiver)) = (agent.unwrap(), node.unwrap());
        if !is_first {
            sender.send(&hello("a".into())).await.unwrap();
            receiver.receive().await.unwrap();
        }
        sender.send(&large).await.unwrap();
        let expected =
            if is_first { Err(Error::TooLarge(MAX_HELLO_BYTES)) } else { Ok(large.clone()) };
        assert_eq!(receiver.receive().await, expected);
    }
}

#[tokio::test]
async fn a_message_that_is_too_large_is_not_sent_and_the_connection_survives() {
    let (mut sender, mut receiver) = pair(1 << 16);
    let large = upload("a".repeat(MAX_MESSAGE_BYTES));
    assert_eq!(sender.send(&large).await, Err(Error::TooLarge(MAX_MESSAGE_BYTES)));
    sender.send(&report(5, 0)).await.unwrap();
    drop(sender);
    assert_eq!(receiver.receive().await, Ok(report(5, 0)));
    assert_eq!(receiver.receive().await, Err(Error::Closed));
}

#[tokio::test]
async fn invalid_frames_are_rejected() {
    for (bytes, expected) in [
        (&b"\xff\xff\xff\xff"[..], "larger than the limit"),
        (b"\0\0\0\0", "invalid message"),
        (b"\0\0\0\x05\"New\"", "unknown variant `New`"),
        (b"\0\0\0\x04\x28\xb5\x2f\xfd", "its size is missing"),
        (b"\0\0\0\x09{", "closed the connection"),
    ] {
        let stream = Box::new(tokio::io::join(bytes, tokio::io::sink()));
        let (_, mut receiver) = channel::split::<(), FromAgent>(stream, MAX_MESSAGE_BYTES);
        let error = receiver.receive().await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn changes_from_an_agent_without_paging_are_the_last_page() {
    let text = r#"{"cursor":7,"is_complete":true,"resources":[],"feeds":[]}"#;
    let changes: Changes = serde_json::from_str(text).unwrap();
    assert!(changes.is_complete && !changes.has_more);
}
