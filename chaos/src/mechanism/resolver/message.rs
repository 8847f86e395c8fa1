//! Minimal DNS messages (RFC 1035, section 4): one question and at most one answer.

use std::net::Ipv4Addr;

/// The server failed.
pub(super) const SERVFAIL: u8 = 2;
/// There is no such name.
pub(super) const NXDOMAIN: u8 = 3;
/// The server refuses the query.
pub(super) const REFUSED: u8 = 5;

const HEADER: usize = 12;
const TYPE_A: u16 = 1;
/// A TTL of zero disables caching, so that every probe sends a query.
const TTL: [u8; 4] = [0; 4];

/// A message with one question.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Question {
    /// The name in lower case, without the final dot.
    pub(super) name: String,
    id: [u8; 2],
    kind: u16,
    /// Name, type and class, as received.
    bytes: Vec<u8>,
}

impl Question {
    /// Parses a query. Returns `None` if it is malformed.
    pub(super) fn read(message: &[u8]) -> Option<Self> {
        let id = *message.first_chunk()?;
        let mut at = HEADER;
        let mut labels = Vec::new();
        loop {
            let length = usize::from(*message.get(at)?);
            at += 1;
            if length == 0 {
                break;
            }
            let label = message.get(at..at + length)?;
            labels.push(String::from_utf8_lossy(label).to_lowercase());
            at += length;
        }
        let kind = u16::from_be_bytes(*message.get(at..)?.first_chunk()?);
        let bytes = message.get(HEADER..at + 4)?.to_vec();
        Some(Self { name: labels.join("."), id, kind, bytes })
    }

    /// Returns true for an A query.
    pub(super) fn is_for_ipv4(&self) -> bool {
        self.kind == TYPE_A
    }

    /// Builds an error response with this response code.
    pub(super) fn error_response(&self, code: u8) -> Vec<u8> {
        self.message(self.id, code, 0)
    }

    /// Builds a response with the address for an A query, or an empty one for other types.
    pub(super) fn address_response(&self, address: Ipv4Addr) -> Vec<u8> {
        if !self.is_for_ipv4() {
            return self.message(self.id, 0, 0);
        }
        self.with_address(self.id, &self.bytes, address)
    }

    /// Builds spoofed responses that must be ignored: one with a wrong id, one for another question, and a truncated
    /// one.
    pub(super) fn spoofed_responses(&self, address: Ipv4Addr) -> Vec<Vec<u8>> {
        let wrong_id = self.id.map(|byte| byte ^ 0x55);
        let mut other = self.bytes.clone();
        if let Some(first) = other.get_mut(1) {
            *first = if *first == b'x' { b'y' } else { b'x' };
        }
        let short = self.address_response(address)[..HEADER - 2].to_vec();
        vec![
            self.with_address(wrong_id, &self.bytes, address),
            self.with_address(self.id, &other, address),
            [&wrong_id[..], &short[2..]].concat(),
        ]
    }

    fn with_address(&self, id: [u8; 2], question: &[u8], address: Ipv4Addr) -> Vec<u8> {
        let mut message = header(id, 0, 1);
        message.extend(question);
        // Compression pointer to the name in the question.
        message.extend([0xc0, 12]);
        message.extend(TYPE_A.to_be_bytes());
        message.extend([0, 1]);
        message.extend(TTL);
        message.extend([0, 4]);
        message.extend(address.octets());
        message
    }

    fn message(&self, id: [u8; 2], code: u8, answers: u8) -> Vec<u8> {
        [header(id, code, answers), self.bytes.clone()].concat()
    }
}

/// Builds the header of a response to a recursive query with one question.
fn header(id: [u8; 2], code: u8, answers: u8) -> Vec<u8> {
    vec![id[0], id[1], 0x81, 0x80 | code, 0, 1, 0, answers, 0, 0, 0, 0]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn query(kind: u8) -> Vec<u8> {
        let mut message = vec![7, 9, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        message.extend(b"\x01a\x04Test\x00");
        message.extend([0, kind, 0, 1]);
        message
    }

    #[test]
    fn query_is_parsed_and_answered_with_its_id() {
        let question = Question::read(&query(1)).unwrap();
        assert_eq!((question.name.as_str(), question.is_for_ipv4()), ("a.test", true));
        let response = question.address_response(Ipv4Addr::LOCALHOST);
        assert_eq!((&response[..4], response[7]), (&[7, 9, 0x81, 0x80][..], 1));
        assert!(response.ends_with(&[0, 4, 127, 0, 0, 1]));
        let none = Question::read(&query(28)).unwrap().address_response(Ipv4Addr::LOCALHOST);
        assert_eq!((none[3] & 15, none[7]), (0, 0));
        assert_eq!(question.error_response(NXDOMAIN)[3] & 15, 3);
    }

    #[test]
    fn no_spoofed_response_matches_both_id_and_question() {
        let question = Question::read(&query(1)).unwrap();
        for spoofed in question.spoofed_responses(Ipv4Addr::LOCALHOST) {
            let read = Question::read(&spoofed);
            assert!(spoofed[..2] != [7, 9] || read.is_some_and(|read| read.name != question.name));
        }
    }

    #[test]
    fn malformed_query_is_ignored() {
        for bytes in [&[][..], &[1, 2], &query(1)[..15]] {
            assert_eq!(Question::read(bytes), None);
        }
    }
}
