//! The query parameters of database URLs, under the names that common clients give them.
//!
//! Invariant: a parameter that affects the destination or the encryption is never ignored. An unknown one is an error.

use super::{PASSWORD, SOCKET, Translation};

/// The maximum length of a parameter name that an error repeats.
const MAX_SHOWN_NAME: usize = 40;

/// Rows of a key and the parameters that set it. Names are normalized, and separated by spaces.
const TEXTS: [(&str, &str); 7] = [
    ("host", "host"),
    ("port", "port"),
    ("user", "user username"),
    ("database", "dbname database db"),
    ("ca_file", "sslrootcert sslca sslcacerts serversslcert"),
    ("client_cert_file", "sslcert sslcertfile"),
    ("client_key_file", "sslkey sslkeyfile"),
];

/// Parameters that only tune an application's sessions or its connection pool.
const IGNORED: &str = "applicationname fallbackapplicationname clientname connecttimeout sockettimeout timeout \
                       readtimeout writetimeout dialtimeout statementtimeout keepalives tcpkeepalive charset \
                       collation encoding clientencoding characterencoding useunicode parsetime loc timezone \
                       servertimezone schema currentschema searchpath pool poolsize pooltimeout poolmaxconns \
                       connectionlimit pgbouncer reconnect autoreconnect allowpublickeyretrieval \
                       targetsessionattrs protocol decoderesponses";

/// Applies all parameters of a query string.
pub(super) fn apply(query: &str, found: &mut Translation) -> Result<(), String> {
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        apply_one(name, value, found)?;
    }
    Ok(())
}

fn apply_one(written: &str, value: &str, found: &mut Translation) -> Result<(), String> {
    let (name, word) = (normalized(written), normalized(value));
    let is_in = |names: &str| names.split(' ').any(|known| known == name);
    match (name.as_str(), word.as_str()) {
        // Channel binding protects against a man in the middle. A verified certificate takes its place.
        ("sslrootcert", "system") | ("channelbinding", "require") => verified_tls(found),
        ("channelbinding", _) | ("requiressl", "false" | "0") => Ok(()),
        ("sslmode" | "ssl" | "tls" | "usessl" | "requiressl", mode) => tls_mode(&name, mode, found),
        ("verifyservercertificate" | "sslverifycert" | "sslcertreqs" | "sslaccept", level) => {
            verification(level, found)
        }
        ("socket" | "unixsocket", _) => Err(SOCKET.to_owned()),
        ("pass" | "auth" | "passfile", _) => Err(PASSWORD.to_owned()),
        _ => match TEXTS.iter().find(|(_, names)| is_in(names)) {
            Some((key, _)) => found.set_text(key, value),
            None if is_in(IGNORED) => Ok(()),
            None => Err(unsupported(written)),
        },
    }
}

/// Makes `ssl-mode`, `ssl_mode` and `sslMode` equal.
fn normalized(text: &str) -> String {
    text.replace(['-', '_'], "").to_ascii_lowercase()
}

fn tls_mode(name: &str, mode: &str, found: &mut Translation) -> Result<(), String> {
    match mode {
        "disable" | "disabled" | "false" | "0" => found.set("tls", false),
        "allow" | "prefer" | "preferred" => Ok(()),
        "true" | "1" => found.set("tls", true),
        "require" | "required" | "noverify" | "skipverify" | "trust" => {
            found.is_verification_optional = true;
            found.set("tls", true)
        }
        // A check that verifies the certificate always verifies its name, too.
        "verifyca" | "verifyfull" | "verifyidentity" => verified_tls(found),
        _ => Err(format!(
            "has an unknown value for `{name}`; use disable, prefer, require or verify-full"
        )),
    }
}

fn verified_tls(found: &mut Translation) -> Result<(), String> {
    found.set("tls", true)?;
    found.set("verify", true)
}

fn verification(level: &str, found: &mut Translation) -> Result<(), String> {
    match level {
        "true" | "1" | "required" | "certrequired" | "strict" => verified_tls(found),
        "false" | "0" | "none" | "certnone" | "acceptinvalidcerts" => found.set("verify", false),
        _ => Err(
            "has an unknown level of certificate verification; set `verify` under `check` instead"
                .to_owned(),
        ),
    }
}

fn unsupported(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if name.len() <= MAX_SHOWN_NAME && name.chars().all(is_plain) {
        format!("has the parameter `{name}`, which checks do not support; remove it")
    } else {
        "has a malformed parameter; write NAME=VALUE, with `&` between parameters".to_owned()
    }
}
