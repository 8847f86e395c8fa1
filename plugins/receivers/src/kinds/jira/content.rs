//! Bodies of the requests that create and update a Jira issue.

use model::hexadecimal;
use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use crate::{RenderedMessage, kinds::truncate_utf16, markup::escape_wiki};

/// Jira's limit for a summary or a label.
const MAX_LINE_CHARACTERS: usize = 255;
/// Jira's limit for a description. For API v3, we apply it to the document's JSON.
const MAX_DESCRIPTION_CHARACTERS: usize = 32_767;
/// Keeps one long line from taking the whole of a document.
const MAX_PARAGRAPH_CHARACTERS: usize = 4_000;

/// The label that Alertmanager gives to the group's issue, so that issues survive a migration.
pub(super) fn group_label(message: &RenderedMessage) -> String {
    let hash = Sha256::digest(message.notification.group_key.as_bytes());
    format!("ALERT{{{}}}", hexadecimal(&hash[..]))
}

pub(super) fn creation(message: &RenderedMessage, is_v3: bool) -> Value {
    let mut fields = Value::Object(fields(message, is_v3));
    fields["project"] = json!({"key": message.text("project").trim()});
    fields["issuetype"] = json!({"name": message.text("issue_type").trim()});
    fields["labels"] = labels(message).into();
    json!({"fields": fields})
}

/// Keeps the assignee and the labels that users have set since the issue was created.
pub(super) fn update(message: &RenderedMessage, is_v3: bool) -> Value {
    let mut fields = fields(message, is_v3);
    fields.retain(|name, _| match name.as_str() {
        "summary" | "description" => message.value(name)["enable_update"] != false,
        "assignee" | "reporter" | "labels" => false,
        _ => true,
    });
    let additions: Vec<_> = labels(message).iter().map(|label| json!({"add": label})).collect();
    json!({"fields": fields, "update": {"labels": additions}})
}

fn fields(message: &RenderedMessage, is_v3: bool) -> Map<String, Value> {
    let mut fields = message.value("fields").as_object().cloned().unwrap_or_default();
    for value in fields.values_mut() {
        // As in Alertmanager, a template can print a list or a mapping.
        let parsed = value.as_str().and_then(|text| serde_json::from_str::<Value>(text).ok());
        if let Some(parsed) = parsed.filter(|parsed| parsed.is_array() || parsed.is_object()) {
            *value = parsed;
        }
    }
    let text = |key: &str| message.value(key)["template"].as_str().unwrap_or_default().trim();
    // Jira rejects a summary with a line break.
    let summary = text("summary").replace(char::is_control, " ");
    fields.insert("summary".to_owned(), truncate_utf16(&summary, MAX_LINE_CHARACTERS).into());
    if !text("description").is_empty() {
        fields.insert("description".to_owned(), description(message, text("description"), is_v3));
    }
    let priority = message.text("priority").trim();
    if !priority.is_empty() {
        fields.insert("priority".to_owned(), json!({"name": priority}));
    }
    fields
}

/// Jira rejects the whole issue if a label is empty or contains a space.
fn labels(message: &RenderedMessage) -> Vec<String> {
    let own = message.items("labels").filter_map(Value::as_str).map(str::trim);
    let mut all: Vec<_> = own
        .filter(|label| !label.is_empty())
        .map(|label| truncate_utf16(&label.replace(char::is_whitespace, "_"), MAX_LINE_CHARACTERS))
        .chain([group_label(message)])
        .collect();
    all.sort();
    all.dedup();
    all
}

fn description(message: &RenderedMessage, text: &str, is_v3: bool) -> Value {
    let with_notices = message.notices(true) + text;
    if !is_v3 {
        let is_plain = message.is_plain("description");
        let markup = if is_plain { escape_wiki(&with_notices) } else { with_notices };
        return truncate_utf16(&markup, MAX_DESCRIPTION_CHARACTERS).into();
    }
    let written = serde_json::from_str::<Value>(text).ok().filter(|json| json["type"] == "doc");
    written.unwrap_or_else(|| document(&with_notices))
}

/// Converts text to the Atlassian Document Format, with as many lines as fit.
fn document(text: &str) -> Value {
    let wrap = |content: &[Value]| json!({"version": 1, "type": "doc", "content": content});
    let mut size = wrap(&[]).to_string().len();
    let paragraphs = text.lines().filter(|line| !line.trim().is_empty()).map(paragraph);
    let fitting = paragraphs.take_while(|paragraph| {
        size += paragraph.to_string().len() + ",".len();
        size <= MAX_DESCRIPTION_CHARACTERS
    });
    wrap(&fitting.collect::<Vec<_>>())
}

/// Makes a URL at the end of the line a link, because Jira does not detect URLs in a document.
fn paragraph(line: &str) -> Value {
    let line = truncate_utf16(line.trim_end(), MAX_PARAGRAPH_CHARACTERS);
    let content = match line.rsplit_once(' ') {
        Some((before, url)) if url.starts_with("https://") || url.starts_with("http://") => json!([
            {"type": "text", "text": format!("{before} ")},
            {"type": "text", "text": url, "marks": [{"type": "link", "attrs": {"href": url}}]},
        ]),
        _ => json!([{"type": "text", "text": line}]),
    };
    json!({"type": "paragraph", "content": content})
}
