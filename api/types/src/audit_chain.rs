//! Verifies the hash chains of exported audit entries. Each line is `{"sha256":"…","entry":{…}}`, and the digest covers
//! the exact text of the entry.

use std::collections::BTreeMap;

use model::hexadecimal;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

const BEGIN: &str = "{\"sha256\":\"";
const MIDDLE: &str = "\",\"entry\":";
/// The `previous` digest of the first entry of a log.
const GENESIS_DIGEST: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// The verification state of each log.
pub struct ChainVerifier {
    logs: BTreeMap<String, Head>,
    /// The checkpoint from an earlier verification: the last entry number and digest of each log.
    known: BTreeMap<String, (u64, String)>,
    errors: Vec<String>,
    lines: usize,
}

struct Head {
    entries: u64,
    first: u64,
    last: u64,
    digest: String,
}

impl ChainVerifier {
    /// Starts from the heads that an earlier verification returned, if any.
    pub fn new(known: &Value) -> Self {
        let head = |one: &Value| {
            let digest = one["sha256"].as_str()?.to_owned();
            Some((one["log"].as_str()?.to_owned(), (one["last"].as_u64()?, digest)))
        };
        let known = known.as_array().into_iter().flatten().filter_map(head).collect();
        Self { logs: BTreeMap::new(), known, errors: Vec::new(), lines: 0 }
    }

    /// Verifies the next line. The lines of each log must be in order.
    pub fn verify_line(&mut self, line: &str) {
        self.lines += 1;
        if line.trim().is_empty() {
            return;
        }
        let Some((digest, entry)) = parts(line) else {
            self.errors.push(format!("line {} is not an audit log entry", self.lines));
            return;
        };
        let found = hexadecimal(&Sha256::digest(entry));
        let read: Value = serde_json::from_str(entry).unwrap_or_default();
        let (log, number) = (read["log"].as_str().unwrap_or("?"), read["number"].as_u64());
        let named = match number {
            Some(number) => format!("{log}: entry {number}"),
            None => format!("line {}", self.lines),
        };
        if found != digest {
            self.errors.push(format!("{named} was changed: its content does not match its digest"));
        }
        let (number, previous) =
            (number.unwrap_or(0), read["previous"].as_str().unwrap_or_default());
        match self.logs.get(log) {
            Some(head) if number != head.last + 1 => {
                self.errors.push(format!(
                    "{named} follows entry {}: the entries in between are missing",
                    head.last
                ));
            }
            Some(head) if previous != head.digest => {
                self.errors.push(format!(
                    "{named} does not link to the previous entry: one of them was replaced"
                ));
            }
            None => self.errors.extend(self.verify_first_entry(log, number, previous)),
            Some(_) => {}
        }
        if self.known.get(log).is_some_and(|(last, known)| *last == number && known != digest) {
            self.errors.push(format!("{named} differs from the checkpoint in --known"));
        }
        let (entries, first) =
            self.logs.get(log).map_or((0, number), |head| (head.entries, head.first));
        let head = Head { entries: entries + 1, first, last: number, digest: digest.to_owned() };
        self.logs.insert(log.to_owned(), head);
    }

    /// Verifies the oldest available entry of a log. It need not be entry 1, because older entries may have expired.
    fn verify_first_entry(&self, log: &str, number: u64, previous: &str) -> Option<String> {
        let known = self.known.get(log);
        match known {
            _ if number == 1 && previous != GENESIS_DIGEST => {
                Some(format!("{log}: entry 1 links to a previous entry"))
            }
            Some((last, _)) if number > last + 1 => Some(format!(
                "{log} starts at entry {number}, but the checkpoint ends at {last}: the entries in between \
                 cannot be verified"
            )),
            Some((last, digest)) if number == last + 1 && previous != digest => {
                Some(format!("{log}: entry {number} does not link to the checkpoint"))
            }
            _ => None,
        }
    }

    /// Returns the head of each log, and all errors.
    pub fn finish(mut self) -> (Value, Vec<String>) {
        for (log, (last, _)) in &self.known {
            let present = self.logs.get(log).map_or(0, |head| head.last);
            if present < *last {
                self.errors.push(format!(
                    "{log} ends with entry {present}, but the checkpoint has entry {last}"
                ));
            }
        }
        let heads = self.logs.iter().map(|(log, head)| {
            json!({"log": log, "entries": head.entries, "first": head.first, "last": head.last, "sha256": head.digest})
        });
        (heads.collect(), self.errors)
    }
}

/// Formats an entry as a line of an export.
pub fn format_line(digest: &[u8], entry: &str) -> String {
    format!("{BEGIN}{}{MIDDLE}{entry}}}\n", hexadecimal(digest))
}

/// Returns the entry number in a line.
pub fn number(line: &str) -> Option<u64> {
    serde_json::from_str::<Value>(parts(line)?.1).ok()?["number"].as_u64()
}

/// Splits a line into the digest and the entry text that it covers.
fn parts(line: &str) -> Option<(&str, &str)> {
    let (digest, rest) = line.trim().strip_prefix(BEGIN)?.split_once(MIDDLE)?;
    Some((digest, rest.strip_suffix('}')?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a valid log with this many entries.
    fn log(entries: u64) -> Vec<String> {
        let mut previous = GENESIS_DIGEST.to_owned();
        let line = |number: u64| {
            let entry = format!(
                "{{\"log\":\"meta\",\"number\":{number},\"previous\":\"{previous}\",\"deed\":{{}}}}"
            );
            previous = hexadecimal(&Sha256::digest(&entry));
            format!("{BEGIN}{previous}{MIDDLE}{entry}}}")
        };
        (1..=entries).map(line).collect()
    }

    fn errors_in(lines: &[String], known: &Value) -> Vec<String> {
        let mut chain_verifier = ChainVerifier::new(known);
        lines.iter().for_each(|line| chain_verifier.verify_line(line));
        chain_verifier.finish().1
    }

    #[test]
    fn unbroken_log_is_valid_from_any_starting_entry() {
        assert_eq!(errors_in(&log(5), &json!([])), [""; 0]);
        assert_eq!(errors_in(&log(5)[2..], &json!([])), [""; 0], "older entries may have expired");
    }

    #[test]
    fn flipped_byte_is_detected_at_any_position() {
        let intact = log(5);
        for at in 0..5 {
            for offset in 0..intact[at].len() {
                let mut lines = intact.clone();
                let mut bytes = lines[at].clone().into_bytes();
                bytes[offset] ^= 1;
                lines[at] = String::from_utf8(bytes).unwrap();
                assert!(!errors_in(&lines, &json!([])).is_empty(), "{}", lines[at]);
            }
        }
        let mut lines = intact;
        lines[4] = lines[4].replace("\"deed\":{}", "\"deed\":[]");
        assert_eq!(
            errors_in(&lines, &json!([])),
            ["meta: entry 5 was changed: its content does not match its digest"]
        );
    }

    #[test]
    fn removed_and_truncated_entries_are_reported() {
        let mut lines = log(5);
        let mut chain_verifier = ChainVerifier::new(&json!([]));
        lines.iter().for_each(|line| chain_verifier.verify_line(line));
        let known = chain_verifier.finish().0;
        lines.remove(2);
        assert!(errors_in(&lines, &json!([]))[0].contains("in between are missing"));
        assert_eq!(errors_in(&log(6), &known), [""; 0]);
        assert!(
            errors_in(&log(3), &known)[0]
                .contains("ends with entry 3, but the checkpoint has entry 5")
        );
        assert_eq!(
            errors_in(&log(9)[5..], &known),
            [""; 0],
            "the entries continue from the checkpoint"
        );
        assert!(errors_in(&log(9)[6..], &known)[0].contains("in between cannot be verified"));
    }
}
