//! Tests of DNS checks against well-behaved and faulty name servers.

use std::{net::SocketAddr, sync::Arc};

use hickory_proto::{
    op::{Message, MessageType, OpCode, ResponseCode},
    rr::{
        Name, RData, Record,
        rdata::{A, CNAME, MX, TXT},
    },
};
use kit::Probes;
use model::{Miss, spec::Origin};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, UdpSocket},
};

use crate::testing::{
    BRIEF, KINDS, TEST_TIMEOUT, assert_passed, metric, miss, probes, reason, run_check,
    run_check_from, run_check_within, shared_with_policy,
};

/// Starts a UDP name server that replies to each datagram with the datagrams that `answer` returns.
pub(super) async fn server(answer: impl Fn(&[u8]) -> Vec<Vec<u8>> + Send + 'static) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a free port");
    let address = socket.local_addr().expect("it is bound");
    tokio::spawn(async move {
        let mut buffer = [0; 1_024];
        while let Ok((length, from)) = socket.recv_from(&mut buffer).await {
            for datagram in answer(&buffer[..length]) {
                socket.send_to(&datagram, from).await.ok();
            }
        }
    });
    address
}

pub(super) fn name(text: &str) -> Name {
    Name::from_ascii(text).expect("a name")
}

pub(super) fn record(owner: &str, data: RData) -> Record {
    Record::from_rdata(name(owner), 60, data)
}

/// Builds a response to `question` with these records.
pub(super) fn answer(question: &[u8], code: ResponseCode, records: Vec<Record>) -> Message {
    let question = Message::from_vec(question).expect("the query is valid");
    let mut message = Message::new(question.metadata.id, MessageType::Response, OpCode::Query);
    message.metadata.response_code = code;
    message.add_queries(question.queries);
    message.add_answers(records);
    message
}

pub(super) fn encoded(message: &Message) -> Vec<u8> {
    message.to_vec().expect("it can be encoded")
}

pub(super) async fn server_of(code: ResponseCode, records: Vec<Record>) -> SocketAddr {
    server(move |question| vec![encoded(&answer(question, code, records.clone()))]).await
}

fn check(server: SocketAddr, kind: &str, expect: &[&str]) -> Value {
    json!({"dns": {
        "name": "shop.example", "type": kind, "server": server.to_string(), "expect": expect}})
}

#[tokio::test]
async fn answer_with_the_expected_values_passes() {
    let server = server_of(
        ResponseCode::NoError,
        vec![
            record("shop.example.", RData::CNAME(CNAME(name("web.example.")))),
            record("WEB.example.", RData::A(A::new(192, 0, 2, 1))),
            record("web.example.", RData::A(A::new(192, 0, 2, 2))),
            record("evil.example.", RData::A(A::new(192, 0, 2, 66))),
        ],
    )
    .await;
    let result = run_check(check(server, "A", &["192.0.2.2"])).await;
    assert_passed(&result);
    assert_eq!(metric(&result, "answers"), Some(2.0), "records of unrelated names are ignored");
    assert!(metric(&result, "duration_ms").is_some_and(|ms| ms > 0.0));
    assert_passed(&run_check(check(server, "CNAME", &["web.example"])).await);
    assert_eq!(
        reason(run_check(check(server, "A", &["192.0.2.66"])).await),
        r#"the answer for shop.example does not contain "192.0.2.66"; got 192.0.2.1, 192.0.2.2"#
    );
}

#[tokio::test]
async fn values_are_normalized_before_comparison() {
    let texts = vec!["v=spf1 ".to_owned(), "-all".to_owned()];
    let server = server_of(
        ResponseCode::NoError,
        vec![
            record("shop.example.", RData::MX(MX::new(10, name("Mail.example.")))),
            record(
                "shop.example.",
                RData::TXT(TXT::try_new(texts.into_iter().map(String::into_bytes)).unwrap()),
            ),
        ],
    )
    .await;
    for value in ["10 mail.example", "10 MAIL.example.", "mail.example"] {
        assert_passed(&run_check(check(server, "MX", &[value])).await);
    }
    assert_passed(&run_check(check(server, "TXT", &["v=spf1 -all"])).await);
    assert!(
        reason(run_check(check(server, "TXT", &["V=SPF1 -all"])).await)
            .contains("does not contain")
    );
}

#[test]
fn host_name_alone_matches_only_mx_and_srv() {
    use hickory_proto::rr::RecordType;

    use super::answer::is_match;

    assert!(is_match("0 5 5060 SIP.example.", "sip.example", RecordType::SRV));
    assert!(!is_match("10 mail.example", "20 mail.example", RecordType::MX));
    assert!(!is_match("10 mail.example", "example", RecordType::MX));
    assert!(!is_match("v=spf1 -all", "-all", RecordType::TXT));
}

#[tokio::test]
async fn error_response_from_the_configured_server_is_a_failure() {
    for (code, expected) in [
        (ResponseCode::NXDomain, "NXDOMAIN: shop.example does not exist"),
        (ResponseCode::NoError, "shop.example has no A record"),
    ] {
        let server = server_of(code, Vec::new()).await;
        assert_eq!(reason(run_check(check(server, "A", &[])).await), expected);
    }
    for (code, word) in [
        (ResponseCode::ServFail, "SERVFAIL"),
        (ResponseCode::Refused, "REFUSED"),
        (ResponseCode::FormErr, "FORMERR"),
    ] {
        let server = server_of(code, Vec::new()).await;
        let reason = reason(run_check(check(server, "A", &[])).await);
        assert_eq!(reason, format!("{server} returned {word} for shop.example"));
    }
}

#[tokio::test]
async fn garbage_with_the_right_id_is_malformed() {
    let server = server(|question| vec![[&question[..2], &[0xfd; 40]].concat()]).await;
    let reason = reason(run_check(check(server, "A", &[])).await);
    assert!(reason.starts_with(&format!("malformed answer from {server}: ")), "{reason}");
}

#[tokio::test]
async fn answers_to_other_questions_are_ignored_and_counted() {
    let records = || vec![record("shop.example.", RData::A(A::new(192, 0, 2, 1)))];
    let liar = move |question: &[u8]| {
        let mut wrong_id = answer(question, ResponseCode::NoError, records());
        wrong_id.metadata.id = wrong_id.metadata.id.wrapping_add(1);
        let mut wrong_name = answer(question, ResponseCode::NoError, records());
        wrong_name.queries[0].set_name(name("evil.example."));
        vec![encoded(&wrong_id), encoded(&wrong_name), question.to_vec(), vec![1]]
    };
    let lying = server(liar).await;
    assert_eq!(
        reason(run_check_within(&probes(), check(lying, "A", &[]), BRIEF).await),
        format!(
            "timed out while waiting for the response ({lying}); 4 datagrams that did not answer \
             the question were ignored"
        )
    );
    let honest = server(move |question| {
        let mut datagrams = liar(question);
        datagrams.push(encoded(&answer(question, ResponseCode::NoError, records())));
        datagrams
    })
    .await;
    assert_passed(&run_check(check(honest, "A", &["192.0.2.1"])).await);
}

#[tokio::test]
async fn truncated_answer_is_retried_over_tcp() {
    let truncated = |question: &[u8]| {
        let mut message = answer(question, ResponseCode::NoError, Vec::new());
        message.metadata.truncation = true;
        vec![encoded(&message)]
    };
    let alone = server(truncated).await;
    assert_eq!(
        reason(run_check(check(alone, "A", &[])).await),
        format!(
            "the answer was truncated and the retry over TCP failed: connection refused by {alone}"
        )
    );
    let full = Arc::new(|question: &[u8]| {
        let records = vec![record("shop.example.", RData::A(A::new(192, 0, 2, 1)))];
        encoded(&answer(question, ResponseCode::NoError, records))
    });
    let both = server_of_both(truncated, move |question| full(question)).await;
    assert_passed(&run_check(check(both, "A", &["192.0.2.1"])).await);
}

#[tokio::test]
async fn truncated_answer_may_be_cut_anywhere() {
    let full = |question: &[u8]| {
        let records = vec![record("shop.example.", RData::A(A::new(192, 0, 2, 1)))];
        encoded(&answer(question, ResponseCode::NoError, records))
    };
    // After the header, in the question, and in the record.
    for length in [12, 20, 35] {
        let cut = move |question: &[u8]| {
            let mut bytes = full(question);
            bytes[2] |= 0x02;
            bytes.truncate(length);
            vec![bytes]
        };
        let server = server_of_both(cut, full).await;
        assert_passed(&run_check(check(server, "A", &["192.0.2.1"])).await);
    }
}

/// Starts a server that listens on the same port over UDP and TCP.
async fn server_of_both(
    udp: impl Fn(&[u8]) -> Vec<Vec<u8>> + Clone + Send + 'static,
    tcp: impl Fn(&[u8]) -> Vec<u8> + Send + 'static,
) -> SocketAddr {
    // A port that is free for UDP may be in use by another test's TCP connection.
    let (address, listener) = loop {
        let address = server(udp.clone()).await;
        match TcpListener::bind(address).await {
            Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {}
            bound => break (address, bound.expect("can listen on loopback")),
        }
    };
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let length = stream.read_u16().await.expect("the query is valid");
            let mut question = vec![0; usize::from(length)];
            stream.read_exact(&mut question).await.expect("the query is valid");
            let answer = tcp(&question);
            let length = u16::try_from(answer.len()).expect("answers are short");
            stream.write_u16(length).await.ok();
            stream.write_all(&answer).await.ok();
        }
    });
    address
}

#[tokio::test]
async fn silent_or_unreachable_configured_server_is_a_failure() {
    let silent = server(|_| Vec::new()).await;
    assert_eq!(
        reason(run_check_within(&probes(), check(silent, "A", &[]), BRIEF).await),
        format!("timed out while waiting for the response ({silent})")
    );
    let absent = UdpSocket::bind("127.0.0.1:0").await.and_then(|s| s.local_addr());
    let absent = absent.expect("a free port");
    assert_eq!(
        reason(run_check(check(absent, "A", &[])).await),
        format!("connection refused by {absent}")
    );
}

#[tokio::test]
async fn lost_query_is_retried() {
    let requested = std::sync::atomic::AtomicU32::new(0);
    let server = server(move |question| {
        if requested.fetch_add(1, std::sync::atomic::Ordering::Relaxed) == 0 {
            return Vec::new();
        }
        let records = vec![record("shop.example.", RData::A(A::new(192, 0, 2, 1)))];
        vec![encoded(&answer(question, ResponseCode::NoError, records))]
    })
    .await;
    assert_passed(&run_check(check(server, "A", &[])).await);
}

#[tokio::test]
async fn system_resolver_error_is_a_miss() {
    let broken = server_of(ResponseCode::ServFail, Vec::new()).await;
    let silent = server(|_| Vec::new()).await;
    for (servers, word) in [(&[broken][..], "SERVFAIL"), (&[silent], "timed out"), (&[], "no name")]
    {
        let probes = crate::testing::probes_with(servers);
        let requested = json!({"dns": {"name": "shop.example"}});
        let (reason, detail) = miss(run_check_within(&probes, requested, BRIEF).await);
        assert_eq!(reason, Miss::Resolver);
        assert!(detail.contains(word), "{detail}");
    }
    let good = server_of(
        ResponseCode::NoError,
        vec![record("shop.example.", RData::A(A::new(192, 0, 2, 1)))],
    )
    .await;
    let probes = crate::testing::probes_with(&[broken, good]);
    let requested = json!({"dns": {"name": "shop.example"}});
    assert_passed(&run_check_within(&probes, requested, TEST_TIMEOUT).await);
}

#[tokio::test]
async fn an_address_is_looked_up_in_the_reverse_zones() {
    let server = server(|question| {
        let requested = Message::from_vec(question).expect("the query is valid");
        assert_eq!(requested.queries[0].name().to_string(), "1.2.0.192.in-addr.arpa.");
        vec![encoded(&answer(question, ResponseCode::NXDomain, Vec::new()))]
    })
    .await;
    let dns = json!({"name": "192.0.2.1", "type": "PTR", "server": server.to_string()});
    assert_eq!(reason(run_check(json!({"dns": dns})).await), "NXDOMAIN: 192.0.2.1 does not exist");
}

#[tokio::test]
async fn server_of_an_api_check_is_subject_to_the_address_policy() {
    let (received, mut hears) = tokio::sync::mpsc::unbounded_channel();
    let server = server(move |question| {
        received.send(()).expect("the test listens");
        let records = vec![record("shop.example.", RData::A(A::new(192, 0, 2, 1)))];
        vec![encoded(&answer(question, ResponseCode::NoError, records))]
    })
    .await;
    let requested = async |allow: &[&str], check: Value| {
        let node = Probes::new(shared_with_policy(allow, &[server]), &KINDS);
        run_check_from(&node, Origin::Api, check, TEST_TIMEOUT).await
    };
    let (reason, detail) = miss(requested(&[], check(server, "A", &[])).await);
    assert_eq!(reason, Miss::Permission);
    assert!(detail.contains("`targets.allow`"), "{detail}");
    assert!(hears.try_recv().is_err(), "nothing is sent");
    assert_passed(&requested(&["127.0.0.1"], check(server, "A", &[])).await);
    // The system's name server is exempt from the address policy.
    assert_passed(&requested(&[], json!({"dns": {"name": "shop.example"}})).await);
}
