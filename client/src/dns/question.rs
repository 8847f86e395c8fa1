//! Sends one query to one name server: over UDP with retransmission, then over TCP if the answer is truncated (RFC
//! 1035, section 4.2; RFC 7766).
//!
//! Invariant: a response is accepted only if it has the query's id and repeats the question. Of a truncated
//! datagram only the header is read, because it may be cut anywhere.

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use hickory_proto::{
    op::{Edns, Message, MessageType, OpCode, Query, ResponseCode},
    rr::{Name, RecordType},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    time::timeout,
};

use crate::{
    budget::Budget,
    error::{Phase, ProbeError},
    graceful_close,
};

/// Time without a response after which a UDP query is retransmitted.
pub const RETRANSMIT_INTERVAL: Duration = Duration::from_secs(1);
/// Size of the receive buffer for datagrams.
const MAX_DATAGRAM: usize = 4_096;
/// The largest EDNS payload that avoids fragmentation on any network (DNS flag day 2020).
const EDNS_PAYLOAD_BYTES: u16 = 1_232;
/// QR and TC in the third byte of the header (RFC 1035, section 4.1.1).
const RESPONSE_FLAG: u8 = 0x80;
const TRUNCATED_FLAG: u8 = 0x02;

/// An encoded DNS query.
pub struct Question {
    id: u16,
    query: Query,
    bytes: Vec<u8>,
    /// The query with EDNS (RFC 6891), which old servers reject and old firewalls drop.
    extended: Option<Vec<u8>>,
    tcp_only: bool,
}

impl Question {
    /// Encodes a query with a new id.
    pub fn new(name: &Name, kind: RecordType) -> Result<Self, ProbeError> {
        let query = Query::query(name.clone(), kind);
        let mut message = Message::query();
        message.metadata.recursion_desired = true;
        message.add_query(query.clone());
        let bytes = encoded(&message, name)?;
        let id = message.metadata.id;
        Ok(Self { id, query, bytes, extended: None, tcp_only: false })
    }

    /// Tries EDNS first, and falls back to a plain query if the server rejects or ignores it.
    pub fn extended(mut self) -> Result<Self, ProbeError> {
        let mut message = Message::new(self.id, MessageType::Query, OpCode::Query);
        message.metadata.recursion_desired = true;
        message.add_query(self.query.clone());
        let mut edns = Edns::new();
        edns.set_max_payload(EDNS_PAYLOAD_BYTES);
        message.set_edns(edns);
        self.extended = Some(encoded(&message, self.query.name())?);
        Ok(self)
    }

    /// Uses only TCP.
    pub fn over_tcp_only(self) -> Self {
        Self { tcp_only: true, ..self }
    }

    /// Sends the query and returns the response, whatever its code. Retransmits after `retransmit_after` without a response.
    pub async fn send(
        &self,
        server: SocketAddr,
        retransmit_after: Duration,
        budget: Budget,
    ) -> Result<Message, ProbeError> {
        let silent = || ProbeError::timed_out(Phase::Waiting, server);
        if self.tcp_only {
            return budget.run(self.send_tcp(server), silent).await;
        }
        let mut ignored = 0_u32;
        let work = self.send_udp(server, retransmit_after, &mut ignored);
        let answer = match budget.run(work, silent).await {
            Err(_) if ignored > 0 && budget.remaining().is_zero() => {
                return Err(silent().map_reason(|reason| {
                    format!(
                        "{reason}; {ignored} datagrams that did not answer the question were ignored"
                    )
                }));
            }
            other => other?,
        };
        if let Some(answer) = answer {
            return Ok(answer);
        }
        budget.run(self.send_tcp(server), silent).await
    }

    /// Returns `None` if the answer is truncated.
    async fn send_udp(
        &self,
        server: SocketAddr,
        retransmit_after: Duration,
        ignored: &mut u32,
    ) -> Result<Option<Message>, ProbeError> {
        let broken = |error: io::Error| ProbeError::io(&error, Phase::Waiting, server);
        let socket = socket_to(server).await.map_err(broken)?;
        let mut buffer = vec![0; MAX_DATAGRAM];
        let mut extended = self.extended.as_ref();
        loop {
            let bytes = extended.take();
            let is_extended = bytes.is_some();
            socket.send(bytes.unwrap_or(&self.bytes)).await.map_err(broken)?;
            let silence = timeout(retransmit_after, async {
                loop {
                    let length = socket.recv(&mut buffer).await.map_err(broken)?;
                    if self.is_truncated(&buffer[..length]) {
                        return Ok(None);
                    }
                    match self.read(&buffer[..length], server)? {
                        Some(answer) => return Ok(Some(answer)),
                        None => *ignored = ignored.saturating_add(1),
                    }
                }
            });
            match silence.await {
                Ok(Ok(Some(answer))) if is_extended && rejects_edns(&answer) => {}
                Ok(answer) => return answer,
                Err(_) => {}
            }
        }
    }

    /// Returns true for a response to this query that the server truncated, or that may not have fit into the buffer.
    fn is_truncated(&self, datagram: &[u8]) -> bool {
        let [high, low, flags, ..] = *datagram else { return false };
        let is_ours = u16::from_be_bytes([high, low]) == self.id && flags & RESPONSE_FLAG != 0;
        is_ours && (flags & TRUNCATED_FLAG != 0 || datagram.len() == MAX_DATAGRAM)
    }

    async fn send_tcp(&self, server: SocketAddr) -> Result<Message, ProbeError> {
        let broken = |error: io::Error| match ProbeError::io(&error, Phase::Waiting, server) {
            error if self.tcp_only => error,
            error => error.map_reason(|reason| {
                format!("the answer was truncated and the retry over TCP failed: {reason}")
            }),
        };
        let mut stream = TcpStream::connect(server).await.map_err(broken)?;
        let length = u16::try_from(self.bytes.len()).unwrap_or(u16::MAX);
        let framed = [&length.to_be_bytes()[..], &self.bytes].concat();
        stream.write_all(&framed).await.map_err(broken)?;
        let length = stream.read_u16().await.map_err(broken)?;
        let mut answer = vec![0; usize::from(length)];
        stream.read_exact(&mut answer).await.map_err(broken)?;
        graceful_close::close(stream);
        let answer = self.read(&answer, server)?;
        answer.ok_or_else(|| ProbeError::failed(format!("{server} responded to a different query")))
    }

    /// Parses a response. Returns `None` if it belongs to another query.
    pub fn read(&self, bytes: &[u8], server: SocketAddr) -> Result<Option<Message>, ProbeError> {
        let ours = bytes.first_chunk().is_some_and(|id| u16::from_be_bytes(*id) == self.id);
        if !ours {
            return Ok(None);
        }
        let message = Message::from_vec(bytes).map_err(|error| {
            ProbeError::failed(format!("malformed answer from {server}: {error}"))
        })?;
        let is_answer = message.metadata.message_type == MessageType::Response;
        // A server that could not parse the question may omit it from its response.
        let silent_on_question =
            message.queries.is_empty() && message.metadata.response_code != ResponseCode::NoError;
        let to_this = message.queries.as_slice() == std::slice::from_ref(&self.query);
        Ok((is_answer && (to_this || silent_on_question)).then_some(message))
    }

    /// The id that a response must repeat.
    pub fn id(&self) -> u16 {
        self.id
    }
}

fn encoded(message: &Message, name: &Name) -> Result<Vec<u8>, ProbeError> {
    message
        .to_vec()
        .map_err(|error| ProbeError::failed(format!("cannot encode a query for {name}: {error}")))
}

/// Returns true for the response codes of a server that does not support EDNS (RFC 6891, section 7).
fn rejects_edns(answer: &Message) -> bool {
    matches!(
        answer.metadata.response_code,
        ResponseCode::FormErr | ResponseCode::NotImp | ResponseCode::ServFail
    )
}

/// Opens a UDP socket on an ephemeral port, connected to this server.
async fn socket_to(server: SocketAddr) -> io::Result<UdpSocket> {
    let any: SocketAddr = match server {
        SocketAddr::V4(_) => (Ipv4Addr::UNSPECIFIED, 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(server).await?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn question() -> Question {
        let name = Name::from_ascii("shop.example.").expect("a name");
        Question::new(&name, RecordType::A).expect("it can be encoded")
    }

    proptest! {
        #[test]
        fn parsing_any_datagram_never_panics(tail: Vec<u8>, flags: [u8; 10]) {
            let question = question();
            let server = "127.0.0.1:53".parse().expect("an address");
            let bytes = [&question.id.to_be_bytes()[..], &flags, &tail].concat();
            if let Ok(Some(message)) = question.read(&bytes, server) {
                prop_assert_eq!(message.metadata.id, question.id);
                let name = question.query.name();
                super::super::records::records(&message, name, RecordType::A).count();
            }
        }

        #[test]
        fn corrupted_response_never_matches_another_question(at in 0usize..30, value: u8) {
            let question = question();
            let server = "127.0.0.1:53".parse().expect("an address");
            let mut bytes = question.bytes.clone();
            bytes[2] |= 0x80;
            let at = at.min(bytes.len() - 1);
            bytes[at] = value;
            if let Ok(Some(message)) = question.read(&bytes, server) {
                prop_assert_eq!(message.metadata.id, question.id);
                prop_assert!(message.queries.iter().all(|query| *query == question.query));
            }
        }
    }
}
