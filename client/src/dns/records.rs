//! Selects the records of a message that answer the question.

use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{DNSClass, Name, RData, Record, RecordType},
};

/// Maximum length of a CNAME chain.
const MAX_ALIASES: usize = 16;

/// Returns the records of type `kind` for `name` or its CNAME targets.
pub fn records<'a>(
    answer: &'a Message,
    name: &Name,
    kind: RecordType,
) -> impl Iterator<Item = &'a Record> {
    let owners = if kind == RecordType::CNAME { vec![name.clone()] } else { aliases(answer, name) };
    answer.answers.iter().filter(move |record| {
        record.record_type() == kind
            && record.dns_class == DNSClass::IN
            && owners.contains(&record.name)
    })
}

/// Returns true if the message has a record of type `kind`. A dangling CNAME does not count.
pub(super) fn has_any(answer: &Message, kind: RecordType) -> bool {
    answer.metadata.response_code == ResponseCode::NoError
        && answer.answers.iter().any(|record| record.record_type() == kind)
}

/// Returns the name followed by its CNAME chain.
fn aliases(answer: &Message, name: &Name) -> Vec<Name> {
    let mut chain = vec![name.clone()];
    while chain.len() <= MAX_ALIASES {
        let last = &chain[chain.len() - 1];
        let next = answer.answers.iter().find_map(|record| match &record.data {
            RData::CNAME(target) if record.name == *last => Some(target.0.clone()),
            _ => None,
        });
        match next {
            Some(next) if !chain.contains(&next) => chain.push(next),
            _ => break,
        }
    }
    chain
}
