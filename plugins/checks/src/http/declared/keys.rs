//! The keys of `http` checks.

use kit::keys;
use model::{
    decode::{as_unsigned, nearest, text},
    kind::{Absent, CustomType, Key, KeyProblems, ValueType},
};
use serde_json::{Map, Value, json};
use url::Url;

use super::{
    StatusRange,
    assertions::{self, MAX_ASSERTIONS, PATH, PATTERN},
};
use crate::http::oauth2;

const METHODS: [&str; 5] = ["GET", "HEAD", "POST", "PUT", "OPTIONS"];
/// Maximum size of a request body, in bytes.
const MAX_REQUEST_BODY_BYTES: usize = 64 * 1024;

pub(super) const KEYS: &[Key] = &[
    Key::new("url", ValueType::Url, "An http or https URL without a password.").required().target(),
    Key::new("method", ValueType::Custom(&METHOD), "GET, HEAD, POST, PUT or OPTIONS.")
        .or(Absent::Implied("\"GET\"")),
    Key::new("headers", ValueType::Headers, "Headers to send; a value can be `{ secret: NAME }`."),
    Key::new("body", ValueType::Body(MAX_REQUEST_BODY_BYTES), "A body to send.").free_text(),
    Key::new("bearer_token_file", FILE, "The file that holds a bearer token."),
    Key::new(
        "bearer_token_secret",
        ValueType::Secret,
        "The entry of `secrets:` that holds a bearer token.",
    ),
    Key::new("basic_auth", PASSWORD, "Credentials for the server."),
    oauth2::KEY,
    Key::new(
        "status",
        ValueType::List(32, &ValueType::Custom(&STATUS)),
        "Status codes that pass, such as 200 or \"200-299\".",
    )
    .or(Absent::Implied("[\"200-299\"]")),
    Key::new("body_contains", ValueType::Text(1_000), "A string that the body must contain."),
    Key::new(
        "body_regex",
        ValueType::Custom(&PATTERN),
        "A regular expression that the body must match.",
    ),
    Key::new(
        "json_path",
        ValueType::Custom(&PATH),
        "A JSONPath (RFC 9535) to something that must exist in the JSON body.",
    ),
    Key::new("equals", ValueType::Any, "The value that `json_path` must match."),
    Key::new(
        "assert",
        ValueType::List(MAX_ASSERTIONS, &ValueType::Object(assertions::KEYS)),
        "Assertions that must all hold, each on the `body`, a `header` or a `json` value.",
    ),
    Key::new(
        "follow_redirects",
        ValueType::Integer(0, 20),
        "How many redirects to follow. Secrets and `body` go to the declared server only.",
    )
    .or(Absent::Implied("0")),
    keys::VERIFY,
    keys::CA_FILE,
    keys::CA_SECRET,
    Key::new("min_days", ValueType::Integer(0, keys::MAX_DAYS), keys::MIN_DAYS),
    Key::new(
        "server_name",
        ValueType::Text(255),
        "The name to send (SNI) and to verify; defaults to the `Host` header or the URL's host.",
    ),
    Key::new(
        "proxy_url",
        ValueType::Custom(&PROXY),
        "An HTTP proxy, http://HOST:PORT. Errors of the proxy itself make the target UNKNOWN.",
    ),
    Key::new("proxy_auth", PASSWORD, "Credentials for the proxy."),
    keys::CLIENT_CERT_FILE,
    keys::CLIENT_CERT_SECRET,
    keys::CLIENT_KEY_FILE,
    keys::CLIENT_KEY_SECRET,
    model::kind::SECRETS,
];

/// Returns a key of `http` checks, for a kind that shares it. An unknown name is a compile error in a constant.
pub const fn http_key(name: &str) -> Key {
    let mut n = 0;
    while !KEYS[n].name.eq_ignore_ascii_case(name) {
        n += 1;
    }
    KEYS[n]
}

const FILE: ValueType = ValueType::File(model::kind::FileContent::Anything);
const PASSWORD: ValueType = ValueType::Object(&[
    Key::new("username", ValueType::Custom(&USER), "The user name, without a colon.").required(),
    Key::new("password_file", FILE, "The file that holds the password."),
    Key::new(
        "password_secret",
        ValueType::Secret,
        "The entry of `secrets:` that holds the password.",
    ),
]);

const METHOD: CustomType = CustomType {
    read: |value| {
        let method = text(10)(value)?.to_ascii_uppercase();
        let known = METHODS.contains(&method.as_str());
        known
            .then(|| method.as_str().into())
            .ok_or_else(|| format!("unknown method{}", nearest(&method, &METHODS)))
    },
    // Methods are case-insensitive, so they are listed as examples.
    schema: || json!({"type": "string", "examples": METHODS}),
};

const STATUS: CustomType = CustomType {
    read: |value| {
        let written = match value {
            Value::String(text) => Some(text.clone()),
            number => as_unsigned(number).map(|code| code.to_string()),
        };
        let range = written.and_then(|written| StatusRange::try_from(written).ok());
        let range = range.ok_or("expected a status such as 200 or \"200-299\"")?;
        Ok(range.to_string().into())
    },
    schema: || {
        json!({"anyOf": [{"type": "integer", "minimum": 100, "maximum": 599},
            {"type": "string", "pattern": "^[1-5][0-9]{2}( *- *[1-5][0-9]{2})?$"}]})
    },
};

const PROXY: CustomType = CustomType {
    read: |value| {
        let text = text(300)(value)?;
        let url = Url::parse(&text).map_err(|error| format!("is not a URL: {error}"))?;
        if url.scheme() != "http" {
            return Err("expected a proxy such as http://proxy.example:3128".to_owned());
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err("the URL must not contain a password; use proxy_auth".to_owned());
        }
        if url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
            return Err("expected only the proxy's host and port, without a path".to_owned());
        }
        Ok(text.into())
    },
    schema: || json!({"type": "string", "minLength": 1, "maxLength": 300}),
};

const USER: CustomType = CustomType {
    read: |value| {
        let name = value.as_str().ok_or("expected a string")?;
        if name.len() > 255 || name.contains(':') || name.chars().any(char::is_control) {
            return Err("expected at most 255 bytes without a colon (RFC 7617)".to_owned());
        }
        Ok(name.into())
    },
    schema: || json!({"type": "string", "pattern": "^[^:]*$", "maxLength": 255}),
};

/// Rejects combinations of keys that conflict.
pub(super) fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
    let has = |key: &str| document.contains_key(key);
    if has("bearer_token_file") && has("bearer_token_secret") {
        found.add("bearer_token_secret", "set this or bearer_token_file, not both");
    }
    for key in ["basic_auth", "proxy_auth"] {
        if let Some(Value::Object(auth)) = document.get(key) {
            password(key, auth, found);
        }
    }
    let has_token = has("bearer_token_file") || has("bearer_token_secret");
    if has("basic_auth") && has_token {
        found.add("basic_auth", "set this or a bearer token, not both");
    }
    oauth2::validate(document, found);
    authorization(document, has("basic_auth") || has_token || has("oauth2"), found);
    if has("proxy_auth") && !has("proxy_url") {
        found.add("proxy_auth", "is only used with a proxy; set `proxy_url`, too");
    }
    if has("equals") && !has("json_path") {
        found.add("equals", "is the value that `json_path` must match; set `json_path`, too");
    }
}

fn password(key: &str, auth: &Map<String, Value>, found: &mut KeyProblems) {
    match (auth.contains_key("password_file"), auth.contains_key("password_secret")) {
        (true, true) => found.add(key, "set password_file or password_secret, not both"),
        (false, false) => {
            found.add(key, "has no password: set password_file or password_secret");
        }
        _ => {}
    }
}

/// Validates that an `Authorization` header comes from a secret and is set only once.
fn authorization(document: &Map<String, Value>, is_authorized: bool, found: &mut KeyProblems) {
    let headers = document.get("headers").and_then(Value::as_object);
    let named = |name: &str| name.eq_ignore_ascii_case("authorization");
    for (name, value) in headers.into_iter().flatten().filter(|(name, _)| named(name)) {
        if value.is_string() {
            let instead = "use basic_auth, bearer_token_file or bearer_token_secret, or write \
                `{ secret: NAME }` for the whole value";
            found.add(&format!("headers/{name}"), instead);
        } else if is_authorized {
            let twice =
                "sets `Authorization`, as do basic_auth and bearer tokens; set only one of them";
            found.add("headers", twice);
        }
    }
}
