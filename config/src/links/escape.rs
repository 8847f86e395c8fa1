//! Escapes a value for its position in a URL.
//!
//! Grafana and Jaeger put JSON into a parameter, Kibana puts Rison there, and the AWS console JSURL. A string in it often
//! holds a query with strings of its own. The quotes that are open at a placeholder decide how its value is escaped.

use std::borrow::Cow;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986, section 2.3.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Each level doubles the length of a backslash.
const MAX_LAYERS: usize = 4;
const REGEX_SYNTAX: &str = r"\.+*?()|[]{}^$";

/// A syntax that encloses a placeholder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layer {
    /// One label of the host name.
    Host,
    /// A path, whose segments `.` and `..` browsers resolve even if they are percent-encoded.
    Path,
    /// A string with backslash escapes, as in JSON, LogQL, TraceQL and KQL, and its quote.
    Quoted(char),
    /// A Rison string, in which `!` escapes.
    Rison,
    /// A JSURL string, which starts with `~'` and has `*` escapes instead of percent-encoding.
    Jsurl,
    /// A string in backticks, which has no escapes.
    Raw,
    /// A regular expression: the string after `=~`, `!~` or `|~`.
    Regex,
}

/// Returns the layers that are open after `prefix`, the start of a URL, outermost first.
pub(super) fn layers(prefix: &str, is_number: bool) -> Result<Vec<Layer>, &'static str> {
    let address = prefix.split_once("://").map_or(prefix, |(_, rest)| rest.trim_start_matches('/'));
    if !address.contains(['/', '?', '#']) {
        return Ok(vec![Layer::Host]);
    }
    let (parameter, value) = last_parameter(address);
    let mut layers = match jsurl_string(parameter) {
        Some(content) => [vec![Layer::Jsurl], open_strings(&content, false)?].concat(),
        None => open_strings(&value, is_rison(&value))?,
    };
    if layers.is_empty() && !is_number && is_structured(&value) {
        return Err("must be in quotes: \"…\" in JSON, or '…' in Rison");
    }
    if layers.len() > MAX_LAYERS {
        return Err("is inside too many nested quotes");
    }
    if !parameter.contains(['?', '=']) {
        layers.insert(0, Layer::Path);
    }
    Ok(layers)
}

/// Returns true if `prefix` ends inside a JSON or Rison string, where `&` and `#` are text and not delimiters.
pub(super) fn ends_in_string(prefix: &str) -> bool {
    let (_, value) = last_parameter(prefix);
    is_structured(&value) && open_strings(&value, is_rison(&value)).is_ok_and(|all| !all.is_empty())
}

/// Returns the last parameter, and its decoded value.
fn last_parameter(prefix: &str) -> (&str, Cow<'_, str>) {
    let parameter = prefix.rsplit(['&', '#']).next().unwrap_or_default();
    let value = parameter.split_once('=').map_or(parameter, |(_, value)| value);
    (parameter, percent_decode_str(value).decode_utf8_lossy())
}

fn is_rison(value: &str) -> bool {
    value.starts_with('(') || value.starts_with("!(")
}

fn is_structured(value: &str) -> bool {
    is_rison(value) || value.starts_with(['{', '['])
}

/// Returns the decoded content of the JSURL string in which `parameter` ends, if it does.
fn jsurl_string(parameter: &str) -> Option<String> {
    let (name, object) = parameter.split_once("~(")?;
    // The AWS console writes `=` as `$3D`. A second `=` belongs to a query, as in `pod=~(`.
    let is_value = name.ends_with("$3D") || name.split_once('=')?.1.is_empty();
    let content = object.rsplit_once('~')?.1.strip_prefix('\'')?;
    (is_value && !content.contains(')'))
        .then(|| percent_decode_str(&content.replace('*', "%")).decode_utf8_lossy().into_owned())
}

/// Returns the layers of the strings that `text` opens and does not close.
pub(super) fn open_strings(text: &str, is_rison: bool) -> Result<Vec<Layer>, &'static str> {
    let (mut rest, mut previous) = (text.chars(), ' ');
    while let Some(c) = rest.next() {
        let (layer, escape) = match c {
            '\'' if is_rison => (Layer::Rison, Some('!')),
            // After a letter, it is an apostrophe.
            '\'' if !previous.is_alphanumeric() => (Layer::Quoted(c), Some('\\')),
            '"' => (Layer::Quoted(c), Some('\\')),
            '`' => (Layer::Raw, None),
            _ => {
                previous = c;
                continue;
            }
        };
        let before = &text[..text.len() - rest.as_str().len() - 1];
        if let Some(content) = unclosed_content(&mut rest, c, escape)? {
            let is_regex = before.trim_end_matches([' ', '+']).ends_with('~');
            let inner = if is_regex { vec![Layer::Regex] } else { open_strings(&content, false)? };
            return Ok([vec![layer], inner].concat());
        }
    }
    Ok(Vec::new())
}

/// Consumes a string. Returns its unescaped content if the text ends before the closing quote.
fn unclosed_content(
    rest: &mut impl Iterator<Item = char>,
    quote: char,
    escape: Option<char>,
) -> Result<Option<String>, &'static str> {
    let mut content = String::new();
    while let Some(c) = rest.next() {
        if c == quote {
            return Ok(None);
        } else if Some(c) != escape {
            content.push(c);
        } else {
            let escaped = rest.next().ok_or("must not follow an escape character")?;
            // `\n` and `\t` separate words, so a quote after them is no apostrophe.
            content.push(if escaped.is_alphabetic() { ' ' } else { escaped });
        }
    }
    Ok(Some(content))
}

/// Escapes a value for each layer, then percent-encodes it. Returns `None` if a layer cannot represent it.
pub(super) fn escape(value: String, layers: &[Layer]) -> Option<String> {
    let escaped = layers.iter().rev().try_fold(value, |value, layer| layer.escape(value))?;
    if layers.contains(&Layer::Jsurl) {
        return Some(escaped);
    }
    Some(utf8_percent_encode(&escaped, RESERVED).to_string())
}

impl Layer {
    pub(super) fn escape(self, value: String) -> Option<String> {
        let is_host_label = || value.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-');
        match self {
            Self::Host => is_host_label().then_some(value),
            Self::Path => (value != "." && value != "..").then_some(value),
            Self::Raw => (!value.contains('`')).then_some(value),
            Self::Jsurl => Some(value.encode_utf16().map(escape_jsurl).collect()),
            Self::Rison => Some(prefix_each(&value, '!', |c| c == '!' || c == '\'')),
            Self::Regex => Some(prefix_each(&value, '\\', |c| REGEX_SYNTAX.contains(c))),
            Self::Quoted(quote) => {
                Some(escape_controls(&prefix_each(&value, '\\', |c| c == '\\' || c == quote)))
            }
        }
    }
}

fn escape_jsurl(unit: u16) -> String {
    match u8::try_from(unit) {
        Ok(c) if c.is_ascii_alphanumeric() || b"_-.".contains(&c) => char::from(c).into(),
        Ok(_) => format!("*{unit:02x}"),
        Err(_) => format!("**{unit:04x}"),
    }
}

fn prefix_each(value: &str, escape: char, is_special: impl Fn(char) -> bool) -> String {
    value.chars().flat_map(|c| is_special(c).then_some(escape).into_iter().chain([c])).collect()
}

fn escape_controls(value: &str) -> String {
    let escape = |c: char| if c < ' ' { format!("\\u{:04x}", u32::from(c)) } else { c.into() };
    value.chars().map(escape).collect()
}
