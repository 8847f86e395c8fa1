//! Which records of a message answer the question.

use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{DNSClass, Name, RData, Record, RecordType},
};

/// Longer chains of aliases are not followed.
const MAX_ALIASES: usize = 16;

/// The records of the asked kind that belong to the name or to what it is an alias for.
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

/// Whether a message has anything of the asked kind. An alias alone, at whose end there is nothing, is not that.
pub(super) fn has_any(answer: &Message, kind: RecordType) -> bool {
    answer.metadata.response_code == ResponseCode::NoError
        && answer.answers.iter().any(|record| record.record_type() == kind)
}

/// The name and those that it is an alias for, in order.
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
