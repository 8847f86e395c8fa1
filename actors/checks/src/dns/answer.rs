//! The values in an answer, as people write them.

use std::borrow::Cow;

use client::dns::{names, records};
use hickory_proto::{
    op::Message,
    rr::{Name, RData, RecordType},
};

/// The values of the asked kind that belong to the name or to what it is an alias for.
pub(super) fn values(answer: &Message, name: &Name, kind: RecordType) -> Vec<String> {
    records(answer, name, kind).map(|record| text(&record.data)).collect()
}

/// A value in the form in which two writings of it are equal: names in ASCII, in lower case
/// and without the final dot. Texts are left as they are.
pub(super) fn normal(value: &str, kind: RecordType) -> String {
    match kind {
        RecordType::TXT => value.to_owned(),
        RecordType::A | RecordType::AAAA => match value.trim().parse::<std::net::IpAddr>() {
            Ok(address) => address.to_string(),
            Err(_) => value.trim().to_owned(),
        },
        _ => {
            let words = value.split_whitespace().map(|word| {
                let word = word.to_lowercase();
                let word = names::ascii(&word).unwrap_or(Cow::Borrowed(&word));
                word.trim_end_matches('.').to_owned()
            });
            words.collect::<Vec<_>>().join(" ")
        }
    }
}

fn text(data: &RData) -> String {
    match data {
        RData::TXT(text) => {
            let joined = text.txt_data.concat();
            String::from_utf8_lossy(&joined).into_owned()
        }
        other => {
            let text = other.to_string();
            let words = text.split(' ').map(|word| word.strip_suffix('.').unwrap_or(word));
            words.collect::<Vec<_>>().join(" ")
        }
    }
}
