//! Replaces the names, ids and addresses in a JSON or XML response, and preserves its structure.
//!
//! Invariant: a text is replaced unless it is known to be harmless, so a field that a provider adds reveals nothing.
//! Equal words get equal pseudonyms, so references between resources still match.

use std::collections::HashMap;

use model::WallTime;
use quick_xml::{
    Reader,
    escape::{escape, unescape},
    events::Event,
};
use serde_json::{Map, Value, json};

const HIDDEN: &str = "***";
/// Longer texts are scripts, policies and keys.
const MAX_TEXT_BYTES: usize = 400;
const MAX_CONSTANT_BYTES: usize = 64;
/// Enough for ports and sizes, and too few for an account.
const MAX_NUMBER_DIGITS: usize = 5;
const MAX_XML_DEPTH: usize = 128;

/// Parts of the names of fields whose values are hidden completely.
const SECRET_FIELDS: [&str; 9] = [
    "password",
    "secret",
    "sharedkey",
    "accesskey",
    "privatekey",
    "token",
    "credential",
    "userdata",
    "customdata",
];
/// Endings of the names of fields whose values the provider chooses.
const CONSTANT_FIELDS: [&str; 10] =
    ["state", "status", "code", "type", "kind", "health", "reason", "protocol", "engine", "class"];
/// Fields whose keys and values users choose.
const USER_FIELDS: [&str; 6] = ["tags", "tagset", "taglist", "labels", "userlabels", "metadata"];
/// Words of the providers' URLs and ids, in lower case.
const VOCABULARY: &str = "aggregated amazonaws arn autoscaling aws azure backendservices com compute disks ec2 \
    elasticloadbalancing false global googleapis https i instancegroups instances loadbalancers machinetypes management \
    microsoft network networks projects providers rds regions resourcegraph resourcegroups resources sg sqladmin sts \
    subnet subscriptions targetgroup true v1 virtualmachines virtualmachinescalesets vol vpc www zones";

/// The pseudonym of each word so far.
#[derive(Debug, Default)]
pub(super) struct Pseudonyms(HashMap<String, usize>);

impl Pseudonyms {
    /// Returns JSON as a value, XML as a string, and only the size of anything else.
    pub(super) fn body(&mut self, body: &[u8]) -> Value {
        if let Ok(document) = serde_json::from_slice::<Value>(body) {
            return self.json(document, &mut Vec::new());
        }
        self.xml(body).map_or_else(|| json!({"unreadable_bytes": body.len()}), Value::String)
    }

    /// Replaces each word that is not in the providers' vocabulary. Azure varies the case of its ids.
    pub(super) fn words(&mut self, text: &str) -> String {
        let mut redacted = String::new();
        for part in text.split_inclusive(is_separator) {
            let word = part.trim_end_matches(is_separator);
            let lower = word.to_lowercase();
            if word.is_empty() || VOCABULARY.split(' ').any(|known| known == lower) {
                redacted.push_str(word);
            } else {
                let next = self.0.len() + 1;
                let number = self.0.entry(lower).or_insert(next);
                redacted.push('x');
                redacted.push_str(&number.to_string());
            }
            redacted.push_str(&part[word.len()..]);
        }
        redacted
    }

    /// `path` has the names of the enclosing fields, in lower case.
    fn json(&mut self, value: Value, path: &mut Vec<String>) -> Value {
        match value {
            Value::String(text) => Value::String(self.text(&text, path)),
            Value::Number(number) if number.to_string().len() > MAX_NUMBER_DIGITS => {
                Value::String(self.text(&number.to_string(), path))
            }
            Value::Array(items) => items.into_iter().map(|item| self.json(item, path)).collect(),
            Value::Object(fields) => {
                let mut redacted = Map::new();
                for (key, field) in fields {
                    // Some maps have ids as their keys.
                    let is_field_name = !is_chosen_by_users(path)
                        && key
                            .bytes()
                            .all(|byte| byte.is_ascii_alphanumeric() || b"$_".contains(&byte));
                    path.push(key.to_lowercase());
                    let field = self.json(field, path);
                    path.pop();
                    redacted.insert(if is_field_name { key } else { self.words(&key) }, field);
                }
                Value::Object(redacted)
            }
            other => other,
        }
    }

    /// Returns the elements without their attributes, or `None` unless the body is a complete document.
    fn xml(&mut self, body: &[u8]) -> Option<String> {
        let mut reader = Reader::from_reader(body);
        let mut redacted = String::new();
        let mut path = Vec::new();
        // The input after the last start tag, until that element turns out to have children.
        let mut after_start: Option<&[u8]> = None;
        loop {
            let unread = reader.get_ref().len();
            match reader.read_event().ok()? {
                Event::Start(_) if path.len() >= MAX_XML_DEPTH => return None,
                Event::Start(tag) => {
                    let name = tag.name().into_inner();
                    redacted.push_str(&format!("<{name}>"));
                    path.push(name.to_lowercase());
                    after_start = Some(*reader.get_ref());
                }
                Event::Empty(tag) => {
                    let name = tag.name().into_inner();
                    redacted.push_str(&format!("<{name}/>"));
                    after_start = None;
                }
                Event::End(tag) => {
                    if let Some(rest) = after_start.take() {
                        let content = str::from_utf8(rest.get(..rest.len() - unread)?).ok()?;
                        let text = self.text(&unescape(content).ok()?, &path);
                        redacted.push_str(&escape(text.as_str()));
                    }
                    let name = tag.name().into_inner();
                    redacted.push_str(&format!("</{name}>"));
                    path.pop();
                    if path.is_empty() {
                        return Some(redacted);
                    }
                }
                Event::Eof => return None,
                _ => {}
            }
        }
    }

    fn text(&mut self, text: &str, path: &[String]) -> String {
        let is_secret = path.iter().any(|name| SECRET_FIELDS.iter().any(|one| name.contains(one)));
        if is_secret || text.len() > MAX_TEXT_BYTES {
            HIDDEN.to_owned()
        } else if !is_chosen_by_users(path) && is_harmless(text, path) {
            text.to_owned()
        } else {
            self.words(text)
        }
    }
}

fn is_separator(found: char) -> bool {
    found.is_ascii_punctuation() || found == ' '
}

fn is_chosen_by_users(path: &[String]) -> bool {
    path.iter().any(|name| USER_FIELDS.contains(&name.as_str()))
}

/// Returns true for small numbers, times, the whole internet as an address range, and the provider's constants.
fn is_harmless(text: &str, path: &[String]) -> bool {
    let field = match path {
        // EC2 has states such as `<instanceState><name>running</name></instanceState>`.
        [.., parent, name] if name == "name" && parent.ends_with("state") => parent.as_str(),
        [.., name] => name.as_str(),
        [] => "",
    };
    // A constant can look like `PowerState/running`, but has no spaces and is no URL.
    let is_constant = CONSTANT_FIELDS.iter().any(|ending| field.ends_with(ending))
        && text.len() <= MAX_CONSTANT_BYTES
        && text.matches('/').count() <= 1
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/#".contains(&byte));
    is_constant
        || (text.len() <= MAX_NUMBER_DIGITS && text.parse::<i32>().is_ok())
        || ["0.0.0.0/0", "::/0"].contains(&text)
        || WallTime::parse_rfc3339(text).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_retains_its_states_and_references_but_no_names() {
        let body = json!([
            {"id": "/subscriptions/acme/resourceGroups/Shop"},
            {"parent": "/subscriptions/acme/resourcegroups/shop"},
            {"code": "PowerState/running", "sizeGb": 30, "since": "2027-01-04T03:00:00Z"},
            {"tags": {"type": "payroll"}},
            {"adminPassword": "a!b", "project": 123_456_789},
        ]);
        let expected = json!([
            {"id": "/subscriptions/x1/resourceGroups/x2"},
            {"parent": "/subscriptions/x1/resourcegroups/x2"},
            {"code": "PowerState/running", "sizeGb": 30, "since": "2027-01-04T03:00:00Z"},
            {"tags": {"x4": "x3"}},
            {"adminPassword": "***", "project": "x5"},
        ]);
        assert_eq!(Pseudonyms::default().body(body.to_string().as_bytes()), expected);
    }

    #[test]
    fn xml_retains_its_states_and_anything_else_only_its_size() {
        let body = "<?xml version=\"1.0\"?>\n<R owner=\"acme\">\n <id>i-0a1</id><set/>\
            <instanceState><name>running</name></instanceState><name>R&amp;D</name>\
            <preSharedKey>k</preSharedKey></R>";
        let expected = "<R><id>i-x1</id><set/><instanceState><name>running</name></instanceState>\
            <name>x2&amp;x3</name><preSharedKey>***</preSharedKey></R>";
        let mut pseudonyms = Pseudonyms::default();
        assert_eq!(pseudonyms.body(body.as_bytes()), expected);
        assert_eq!(pseudonyms.body(b"<R>acme"), json!({"unreadable_bytes": 7}));
        assert_eq!(pseudonyms.body(b"a token"), json!({"unreadable_bytes": 7}));
    }
}
