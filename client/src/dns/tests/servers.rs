//! Mock name servers on loopback.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use hickory_proto::{
    op::{Message, MessageType, OpCode, ResponseCode},
    rr::{
        Name, RData, Record, RecordType,
        rdata::{A, AAAA, SOA, SRV},
    },
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, UdpSocket},
};

/// The response of a mock server to one query.
#[derive(Debug, Clone)]
pub(super) enum MockAnswer {
    Code(ResponseCode),
    /// 127.0.0.n
    V4(u8),
    /// ::n
    V6(u16),
    /// 127.0.0.n with a TTL of 0.
    Brief(u8),
    /// NXDOMAIN with this negative TTL, in seconds.
    GoneFor(u32),
    /// An SRV record for this port of `a.example`.
    Service(u16),
    Nothing,
    Later(Duration, Box<MockAnswer>),
}

pub(super) const EMPTY: MockAnswer = MockAnswer::Code(ResponseCode::NoError);
pub(super) const BROKEN: MockAnswer = MockAnswer::Code(ResponseCode::ServFail);
pub(super) const NO_NAME: MockAnswer = MockAnswer::Code(ResponseCode::NXDomain);

/// Starts a UDP name server that responds by name and record type.
pub(super) async fn server(
    reply: impl Fn(&str, RecordType) -> MockAnswer + Send + Sync + 'static,
) -> SocketAddr {
    raw_server(move |request| {
        let query = &request.queries[0];
        reply(&query.name().to_string(), query.query_type())
    })
    .await
}

/// Starts a UDP name server that responds based on the whole query.
pub(super) async fn raw_server(
    reply: impl Fn(&Message) -> MockAnswer + Send + Sync + 'static,
) -> SocketAddr {
    let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").await.expect("a free port"));
    let address = socket.local_addr().expect("it is bound");
    tokio::spawn(async move {
        let mut buffer = [0; 1_024];
        while let Ok((length, from)) = socket.recv_from(&mut buffer).await {
            let request = Message::from_vec(&buffer[..length]).expect("the query is valid");
            let (reply, socket) = (reply(&request), Arc::clone(&socket));
            tokio::spawn(async move {
                let reply = match reply {
                    MockAnswer::Later(pause, reply) => {
                        tokio::time::sleep(pause).await;
                        *reply
                    }
                    reply => reply,
                };
                if let Some(answer) = answer(&request, &reply) {
                    socket.send_to(&answer, from).await.ok();
                }
            });
        }
    });
    address
}

/// Starts a name server that listens only on TCP.
pub(super) async fn tcp_server(
    reply: impl Fn(&str, RecordType) -> MockAnswer + Send + Sync + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let Ok(length) = stream.read_u16().await else { continue };
            let mut request = vec![0; usize::from(length)];
            stream.read_exact(&mut request).await.expect("the query is valid");
            let request = Message::from_vec(&request).expect("the query is valid");
            let query = &request.queries[0];
            let reply = reply(&query.name().to_string(), query.query_type());
            let answer = answer(&request, &reply).unwrap_or_default();
            let length = u16::try_from(answer.len()).expect("answers are short");
            stream.write_u16(length).await.ok();
            stream.write_all(&answer).await.ok();
        }
    });
    address
}

fn answer(request: &Message, reply: &MockAnswer) -> Option<Vec<u8>> {
    let mut message = Message::new(request.metadata.id, MessageType::Response, OpCode::Query);
    message.metadata.recursion_available = true;
    message.add_queries(request.queries.iter().cloned());
    let owner = request.queries[0].name().clone();
    let mut add = |data, seconds| {
        message.add_answer(Record::from_rdata(owner.clone(), seconds, data));
    };
    match reply {
        MockAnswer::Nothing | MockAnswer::Later(..) => return None,
        MockAnswer::Code(code) => message.metadata.response_code = *code,
        MockAnswer::V4(last) => add(RData::A(A::new(127, 0, 0, *last)), 60),
        MockAnswer::Brief(last) => add(RData::A(A::new(127, 0, 0, *last)), 0),
        MockAnswer::V6(last) => add(RData::AAAA(AAAA::new(0, 0, 0, 0, 0, 0, 0, *last)), 60),
        MockAnswer::Service(port) => {
            let host = Name::from_ascii("a.example.").expect("a name");
            add(RData::SRV(SRV::new(0, 0, *port, host)), 60);
        }
        MockAnswer::GoneFor(seconds) => {
            message.metadata.response_code = ResponseCode::NXDomain;
            let zone = SOA::new(Name::root(), Name::root(), 1, 3_600, 900, 86_400, *seconds);
            message.add_authority(Record::from_rdata(Name::root(), *seconds, RData::SOA(zone)));
        }
    }
    Some(message.to_vec().expect("it can be encoded"))
}
