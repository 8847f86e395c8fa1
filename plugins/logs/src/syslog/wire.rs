//! Splits a TCP stream into messages (RFC 6587), and reads their headers.
//!
//! Invariant: no input is rejected. Text that has no valid length or header is a message as it is.

use syslog_loose::Variant;
use tail::MAX_LINE_BYTES;

/// A longer number at the start of a line is more likely a timestamp than a length.
const MAX_LENGTH_DIGITS: usize = 8;
/// The limit of RFC 5424.
const MAX_HOST_BYTES: usize = 255;

/// A message, and the number of bytes that were cut from its end.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Frame {
    pub(super) bytes: Vec<u8>,
    pub(super) cut_bytes: u64,
}

/// Detects the framing of each message: a length and a space before `<`, or else a newline or NUL at its end.
#[derive(Default)]
pub(super) struct Framer {
    frame: Frame,
    /// The bytes that a message with a length still needs.
    remaining: Option<usize>,
}

impl Framer {
    /// Returns the message that this byte completes.
    pub(super) fn push(&mut self, byte: u8) -> Option<Frame> {
        if self.remaining.is_none() {
            if matches!(byte, b'\n' | 0) {
                return self.finish();
            }
            if byte == b'<'
                && let Some(length) = length_prefix(&self.frame.bytes)
            {
                self.frame.bytes.clear();
                self.remaining = Some(length);
            }
        }
        if self.frame.bytes.len() < MAX_LINE_BYTES {
            self.frame.bytes.push(byte);
        } else {
            self.frame.cut_bytes += 1;
        }
        self.remaining = self.remaining.map(|count| count - 1);
        if self.remaining == Some(0) { self.finish() } else { None }
    }

    /// Ends the current message, as at the end of the stream.
    pub(super) fn finish(&mut self) -> Option<Frame> {
        Some(std::mem::take(self).frame).filter(|frame| !frame.bytes.is_empty())
    }
}

fn length_prefix(bytes: &[u8]) -> Option<usize> {
    let digits = bytes.strip_suffix(b" ").filter(|digits| digits.len() <= MAX_LENGTH_DIGITS)?;
    str::from_utf8(digits).ok()?.parse().ok().filter(|length| *length > 0)
}

/// Returns the severity of a message, and all text after it. Vendors order the other fields in their own ways, so a
/// parser would cut off parts that patterns look for. A message without a severity passes every `priority`.
pub(super) fn split_priority(message: &str) -> (usize, &str) {
    let split = || {
        let (number, text) = message.strip_prefix('<')?.split_once('>')?;
        Some((usize::from(number.parse::<u8>().ok()? % 8), text))
    };
    split().unwrap_or((0, message))
}

/// Returns the host name in the header, in lower case.
pub(super) fn host_name(message: &str) -> Option<String> {
    // The date is not used. A leap year makes every day valid.
    let name = syslog_loose::parse_message_with_year(message, |_| 2000, Variant::Either).hostname?;
    let is_valid = name.chars().all(|c| c.is_ascii_alphanumeric() || ".-_:".contains(c));
    (is_valid && (1..=MAX_HOST_BYTES).contains(&name.len())).then(|| name.to_ascii_lowercase())
}

/// Fuzz target: any stream yields bounded messages, none of which can forge a second record in the spool.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    use super::spool::{Body, Record};

    let mut framer = Framer::default();
    let frames: Vec<_> = bytes.iter().filter_map(|byte| framer.push(*byte)).collect();
    for Frame { bytes, cut_bytes } in frames.into_iter().chain(framer.finish()) {
        assert!(bytes.len() <= MAX_LINE_BYTES);
        let message = String::from_utf8_lossy(&bytes);
        let _ = Record::decode(&message);
        let device = &host_name(&message).unwrap_or_default();
        let (priority, text) = split_priority(&message);
        let line =
            Record { device, at: 1, body: Body::Message { priority, text, cut_bytes } }.encode();
        assert_eq!(line.matches('\n').count(), 1);
        assert_eq!(Record::decode(&line).map(|record| record.device), Some(device.as_str()));
    }
}
