//! Keys that checks of several kinds have, and what they say together.

use model::kind::{Absent, Findings, Holds, Key, Takes};
use serde_json::{Map, Value};
use url::Host;

/// A number of days that is more than any certificate lasts.
pub const MAX_DAYS: u64 = 3_650;
/// What `min_days` says.
pub const MIN_DAYS: &str = "WARNING if a certificate of the chain expires in fewer days.";

/// The `address` key: the target as `host:port`.
pub const ADDRESS: Key =
    Key::new("address", Takes::Address, "host:port, with an IPv6 address in brackets.")
        .required()
        .target();
/// The `verify` key.
pub const VERIFY: Key = Key::new(
    "verify",
    Takes::YesNo,
    "Whether certificates are verified. `min_days` counts in any case.",
)
.or(Absent::Usual("true"));
/// The `ca_file` key.
pub const CA_FILE: Key = Key::new(
    "ca_file",
    Takes::File(Holds::Authorities),
    "CA certificates to trust instead of the system's, as PEM; also the server's own.",
);
/// The `client_cert_file` key.
pub const CLIENT_CERT_FILE: Key = Key::new(
    "client_cert_file",
    Takes::File(Holds::Anything),
    "The certificate for a server that asks for one, as PEM.",
);
/// The `client_key_file` key.
pub const CLIENT_KEY_FILE: Key = Key::new(
    "client_key_file",
    Takes::File(Holds::Anything),
    "Its private key, as PEM without a passphrase; in `client_cert_file` if absent.",
);

/// Refuses a key without its certificate.
pub fn refuse_lone_key(document: &Map<String, Value>, found: &mut Findings) {
    if document.contains_key("client_key_file") && !document.contains_key("client_cert_file") {
        found.add("client_key_file", "is the key of client_cert_file; set that, too");
    }
}

/// A key that stands in the certificate's file needs no file of its own.
pub fn simplify_key(document: &mut Map<String, Value>) {
    if document.get("client_key_file") == document.get("client_cert_file") {
        document.remove("client_key_file");
    }
}

/// Tells of authorities that nobody asks.
pub fn idle_authorities(verify: bool, ca_file: Option<&str>, found: &mut Findings) {
    if !verify && ca_file.is_some() {
        found.add("ca_file", "is never used beside `verify: false`; remove one of them");
    }
}

/// Tells of a `server_name` that no certificate can have.
pub fn server_name(name: Option<&str>, found: &mut Findings) {
    if let Some(name) = name.filter(|name| !is_server_name(name)) {
        found.add("server_name", format!("{name:?} is no name that a certificate can be for"));
    }
}

/// Whether it is a host's name, in any language, or an address; one of IPv6 may stand in brackets.
fn is_server_name(text: &str) -> bool {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    if bare.parse::<std::net::IpAddr>().is_ok() {
        return true;
    }
    let allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    match Host::parse(text.strip_suffix('.').unwrap_or(text)) {
        Ok(Host::Domain(name)) => name.chars().all(allowed) && !name.split('.').any(str::is_empty),
        Ok(_) => true,
        Err(_) => false,
    }
}
