//! Converts the conditions of Gatus, such as `[STATUS] < 300`.
//!
//! Invariant: a condition becomes an assertion that is at least as strict, or it is reported.

use model::Millis;
use regex::Regex;
use serde_json::{Value, json};
use url::Url;

use crate::{
    assertion,
    draft::{DAY, Draft, Role},
    input::duration,
};

/// The operators in the order in which they are searched, each with its equivalent for swapped operands.
const OPERATORS: [(&str, &str); 6] =
    [("==", "=="), ("!=", "!="), ("<=", ">="), (">=", "<="), (">", "<"), ("<", ">")];
const PLACEHOLDERS: [&str; 9] = [
    "[STATUS]",
    "[RESPONSE_TIME]",
    "[IP]",
    "[BODY]",
    "[CONNECTED]",
    "[CERTIFICATE_EXPIRATION]",
    "[DOMAIN_EXPIRATION]",
    "[DNS_RCODE]",
    "[CONTEXT]",
];

pub(super) fn convert(draft: &mut Draft, conditions: &[String], interval: Millis) {
    // Gatus accepts any status unless a condition restricts it.
    let mut statuses: Vec<u16> = (200..600).collect();
    for condition in conditions {
        let converted = split(condition).and_then(|(subject, operator, value)| match subject {
            "[STATUS]" if draft.kind == "http" => restrict(&mut statuses, operator, value),
            "[RESPONSE_TIME]" if operator.starts_with('<') => response_time(draft, value, interval),
            "[CERTIFICATE_EXPIRATION]" | "[DOMAIN_EXPIRATION]" if draft.role == Role::Step => None,
            "[CERTIFICATE_EXPIRATION]" if operator.starts_with('>') => certificate(draft, value),
            "[DOMAIN_EXPIRATION]" if operator.starts_with('>') => domain(draft, value),
            "[CONNECTED]" => success(draft, operator, value, "true"),
            "[DNS_RCODE]" if draft.kind == "dns" => success(draft, operator, value, "NOERROR"),
            _ if draft.kind == "http" => http_body(draft, subject, operator, value),
            _ if operator == "==" => response(draft, subject, value),
            _ => None,
        });
        if converted.is_none() {
            draft.lost.push(format!("the condition `{condition}`"));
        }
    }
    if statuses.is_empty() {
        draft.blockers.push("no status from 200 to 599 meets its conditions".to_owned());
    } else if draft.kind == "http" {
        let ranges = statuses.chunk_by(|a, b| a + 1 == *b).map(|range| match range {
            [first, .., last] => json!(format!("{first}-{last}")),
            _ => json!(range[0]),
        });
        draft.check["status"] = ranges.collect();
    }
}

/// Splits a condition into its placeholder, operator and constant.
fn split(condition: &str) -> Option<(&str, &'static str, &str)> {
    let ((left, right), (operator, swapped)) = OPERATORS
        .into_iter()
        .find_map(|pair| Some((condition.split_once(&format!(" {} ", pair.0))?, pair)))?;
    match [left, right].map(|side| PLACEHOLDERS.iter().any(|name| side.contains(name))) {
        [true, false] => Some((left.trim(), operator, right.trim())),
        [false, true] => Some((right.trim(), swapped, left.trim())),
        _ => None,
    }
}

fn argument<'a>(function: &str, text: &'a str) -> Option<&'a str> {
    text.strip_prefix(function)?.strip_prefix('(')?.strip_suffix(')')
}

fn is_literal(value: &str) -> bool {
    argument("pat", value).or(argument("any", value)).is_none()
}

/// Translates a constant, `any(…)` or `pat(…)` to a regular expression without anchors.
fn pattern(value: &str) -> Option<String> {
    if let Some(glob) = argument("pat", value) {
        let pattern = regex::escape(glob).replace(r"\*", ".*").replace(r"\?", ".");
        return (!glob.contains(['[', '\\'])).then_some(pattern);
    }
    let Some(options) = argument("any", value) else { return Some(regex::escape(value)) };
    let options: Vec<String> =
        options.split(',').map(|option| regex::escape(option.trim())).collect();
    Some(format!("({})", options.join("|")))
}

fn matcher(value: &str) -> Option<Regex> {
    Regex::new(&format!("^{}$", pattern(value)?)).ok()
}

/// Returns the text of `pat(*TEXT*)`.
fn substring(value: &str) -> Option<&str> {
    let text = argument("pat", value)?.strip_prefix('*')?.strip_suffix('*')?;
    (!text.is_empty() && !text.contains(['*', '?', '[', '\\'])).then_some(text)
}

fn restrict(statuses: &mut Vec<u16>, operator: &str, value: &str) -> Option<()> {
    if matches!(operator, "==" | "!=") {
        let matcher = matcher(value)?;
        statuses.retain(|status| matcher.is_match(&status.to_string()) == (operator == "=="));
    } else {
        let limit: u16 = value.parse().ok()?;
        statuses.retain(|status| {
            if *status == limit {
                operator.ends_with('=')
            } else {
                (*status < limit) == operator.starts_with('<')
            }
        });
    }
    Some(())
}

/// Every check requires success. A condition that requires a failure would be inverted, so it blocks the check.
fn success(draft: &mut Draft, operator: &str, value: &str, success: &str) -> Option<()> {
    if matcher(value)?.is_match(success) != (operator == "==") {
        draft.blockers.push("it expects a failure, which no check can".to_owned());
        return None;
    }
    if !is_literal(value) {
        draft.notes.push(format!("of `{value}`, only {success} passes"));
    }
    Some(())
}

fn millis(value: &str) -> Option<u64> {
    value.parse().ok().or_else(|| Some(duration(value)?.0))
}

fn response_time(draft: &mut Draft, value: &str, interval: Millis) -> Option<()> {
    let (limit, failures) = (millis(value)?, draft.resource["failures"].as_u64()?);
    let metric = if draft.kind == "icmp" { "rtt_avg_ms" } else { "duration_ms" };
    let threshold = &mut draft.resource["thresholds"][metric];
    threshold["critical"] = limit.min(threshold["critical"].as_u64().unwrap_or(limit)).into();
    // Thresholds ignore `failures`. Half an interval less keeps jitter from requiring one more slow check.
    if failures > 1 {
        threshold["for"] =
            Millis(interval.0 * (failures - 1) - interval.0 / 2).min(DAY).to_string().into();
    }
    Some(())
}

fn expiry(resource: &mut Value, metric: &str, millis: u64) {
    let threshold = &mut resource["thresholds"][metric];
    let days = (millis as f64 * 100.0 / DAY.0 as f64).ceil() / 100.0;
    *threshold = json!({"critical": days.max(threshold["critical"].as_f64().unwrap_or(0.0)), "direction": "below"});
}

fn certificate(draft: &mut Draft, value: &str) -> Option<()> {
    let url = draft.check["url"].as_str().unwrap_or_default();
    let uses_tls = draft.kind == "tls"
        || draft.check["tls"] == true
        || url.starts_with("https:")
        || url.starts_with("wss:");
    if uses_tls || draft.check.get("follow_redirects").is_some() {
        expiry(&mut draft.resource, "certificate_expiry_days", millis(value)?);
    }
    // Gatus also fails if there is no certificate, whereas a threshold ignores a missing metric.
    uses_tls.then_some(())
}

fn domain(draft: &mut Draft, value: &str) -> Option<()> {
    let target = draft.address()?;
    let url =
        Url::parse(&format!("http://{}", target.split_once("://").map_or(target, |parts| parts.1)))
            .ok()?;
    let (host, limit) = (url.domain()?.trim_end_matches('.'), millis(value)?);
    let name = registered_domain(host)?;
    if name != host {
        draft.notes.push(format!("the registered domain of {host} is assumed to be {name}"));
    }
    let resource = json!({"interval": "1h", "timeout": "30s", "check": {"domain": {"name": name}}});
    expiry(draft.domain.get_or_insert(resource), "domain_expiry_days", limit);
    Some(())
}

/// Guesses the registered domain without the Public Suffix List: two labels, or three below a suffix such as `co.uk`.
fn registered_domain(host: &str) -> Option<String> {
    match host.split('.').collect::<Vec<_>>()[..] {
        [.., name, class @ ("ac" | "co" | "com" | "edu" | "gov" | "net" | "org"), country]
            if country.len() == 2 =>
        {
            Some(format!("{name}.{class}.{country}"))
        }
        [.., name, suffix] => Some(format!("{name}.{suffix}")),
        _ => None,
    }
}

/// Translates `[BODY].a-b[0]` to `$["a-b"][0]`.
pub(super) fn json_path(subject: &str) -> Option<String> {
    let mut path = "$".to_owned();
    for part in subject.strip_prefix("[BODY]")?.split('.') {
        let (key, indexes) = part.split_at(part.find('[').unwrap_or(part.len()));
        if !indexes.chars().all(|c| c.is_ascii_digit() || c == '[' || c == ']') {
            return None;
        }
        match key {
            "" => {}
            _ if key.chars().all(|c| c.is_ascii_alphabetic() || c == '_') => {
                path += &format!(".{key}");
            }
            _ => path += &format!("[{}]", json!(key)),
        }
        path += indexes;
    }
    Some(path)
}

fn http_body(draft: &mut Draft, subject: &str, operator: &str, value: &str) -> Option<()> {
    match (subject, operator, value) {
        // Requiring a body would report an outage that Gatus does not.
        ("[BODY]", "!=", "\"\"" | "''") => {
            draft.notes.push(format!("`[BODY] != {value}` is omitted: Gatus reads the quotes as text, so an empty body passes"));
            Some(())
        }
        ("[BODY]", "==", _) => body_text(draft, ("contains", "matches"), value),
        ("[BODY]", "!=", _) => body_text(draft, ("not_contains", "not_matches"), value),
        // Neither an empty body nor an empty array.
        ("len([BODY])", ">" | "!=", "0") | ("len([BODY])", ">=", "1") => {
            assertion::add(draft, json!({"body": {"matches": r"[^\[\]\s]"}}))
        }
        (_, "==" | "!=", "true" | "false") if subject.starts_with("has(") => {
            let path = json_path(argument("has", subject)?)?;
            let exists = (operator == "==") == (value == "true");
            assertion::add(draft, json!({"json": path, "exists": exists}))?;
            let result = if exists { "passes" } else { "fails" };
            draft.notes.push(format!("{path} also {result} if it is null"));
            Some(())
        }
        _ => json_value(draft, &json_path(subject)?, operator, value),
    }
}

fn body_text(draft: &mut Draft, (contains, matches): (&str, &str), value: &str) -> Option<()> {
    let text = substring(value).filter(|text| !text.contains(char::is_control));
    // A step has room for one substring and one pattern.
    text.and_then(|text| assertion::add(draft, json!({"body": {contains: text}}))).or_else(|| {
        // Gatus trims the body.
        let pattern = format!(r"(?s)^\s*{}\s*$", pattern(value)?);
        assertion::add(draft, json!({"body": {matches: pattern}}))
    })
}

fn json_value(draft: &mut Draft, path: &str, operator: &str, value: &str) -> Option<()> {
    // Gatus compares text, so the type of the JSON value is inferred from its spelling.
    let typed = value.parse::<Value>().ok().filter(|value| !value.is_string() && !value.is_null());
    let whole = format!("(?s)^{}$", pattern(value)?);
    let assertion = match operator {
        "==" if is_literal(value) => {
            return assertion::equals(draft, path, &typed.unwrap_or_else(|| value.into()));
        }
        "==" => json!({"json": path, "matches": whole}),
        "!=" => {
            // A missing value differs from every text in Gatus.
            let mut differs = json!({"json": path, "not_matches": whole, "optional": true});
            // The pattern for 1 does not match 1.0.
            if let Some(number) = typed.filter(Value::is_number) {
                differs["not_equals"] = number;
            }
            differs
        }
        _ => assertion::numeric(path, operator, value)?,
    };
    assertion::add(draft, assertion)
}

fn response(draft: &mut Draft, subject: &str, value: &str) -> Option<()> {
    let is_free = draft.check.get("expect").is_none();
    match (draft.kind, subject) {
        ("grpc", "[BODY].status") if value == "SERVING" => {}
        // The check requires a record, and every IPv4 address matches.
        ("dns", "[BODY]") if value == "pat(*.*.*.*)" && draft.check["type"] == "A" => {}
        ("dns", "[BODY]") if is_free && is_literal(value) => {
            draft.check["expect"] = json!([value]);
            draft.notes.push(format!("the answer may have other records besides {value}"));
        }
        ("tcp" | "websocket", "[BODY]") if is_free => {
            draft.set("expect", substring(value).or(is_literal(value).then_some(value)));
            // `expect` finds a substring, which is weaker than equality.
            substring(value)?;
        }
        _ => return None,
    }
    Some(())
}
