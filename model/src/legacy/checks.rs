//! The storage formats of checks.
//!
//! The original kinds are stored field by field whenever those fields can represent the whole check, so that older
//! nodes can read them during a rolling upgrade. Other kinds, and checks with newer keys, are stored as documents.
//!
//! Invariant: these types never change. Fields are identified only by their order.

mod http;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

pub(crate) use http::{HttpCheck, SecretRef, StatusRange};

use crate::{CheckSpec, Millis, check::RunsOn, schema_evolution};

/// A stored check, each kind in an extensible block ([`crate::schema_evolution`]).
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum StoredCheck {
    Host(#[serde(with = "schema_evolution")] HostCheck),
    /// Boxed, because it is by far the largest.
    Http(#[serde(with = "schema_evolution")] Box<HttpCheck>),
    Tcp(#[serde(with = "schema_evolution")] TcpCheck),
    Icmp(#[serde(with = "schema_evolution")] IcmpCheck),
    Dns(#[serde(with = "schema_evolution")] DnsCheck),
    Tls(#[serde(with = "schema_evolution")] TlsCheck),
    Push(#[serde(with = "schema_evolution")] PushCheck),
    Document(#[serde(with = "schema_evolution")] Document),
}

/// A check of any kind.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Document {
    kind: Box<str>,
    document: Box<str>,
    runs: RunsOn,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct HostCheck {
    pub(super) node: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TcpCheck {
    pub(super) address: String,
    #[serde(default)]
    pub(super) send: Option<String>,
    #[serde(default)]
    pub(super) expect: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct IcmpCheck {
    pub(super) host: String,
    pub(super) count: u16,
    pub(super) max_loss_percent: f64,
    /// True if `max_loss_percent` was not declared. The previous field then holds the old default of 50 %.
    pub(super) usual_loss: bool,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum RecordType {
    A,
    Aaaa,
    Cname,
    Mx,
    Ns,
    Ptr,
    Soa,
    Srv,
    Txt,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DnsCheck {
    pub(super) name: String,
    pub(super) record_type: RecordType,
    pub(super) server: Option<String>,
    pub(super) expect: Vec<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TlsCheck {
    pub(super) address: String,
    pub(super) server_name: Option<String>,
    pub(super) min_days: u32,
    pub(super) ca_file: Option<String>,
    pub(super) starttls: Option<StartTls>,
    pub(super) client_certificate: Option<ClientCertificate>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum StartTls {
    Smtp,
    Imap,
    Pop3,
    Ldap,
    Postgresql,
    Mysql,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ClientCertificate {
    pub(super) cert_file: String,
    pub(super) key_file: String,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct PushCheck {
    pub(super) ttl: Millis,
}

impl From<StoredCheck> for CheckSpec {
    fn from(stored_check: StoredCheck) -> Self {
        let (kind, document, runs_on) = match stored_check {
            StoredCheck::Host(host) => {
                let runs_on = host.node.clone().map_or(RunsOn::Anywhere, RunsOn::On);
                ("host", json!(host), runs_on)
            }
            StoredCheck::Http(http) => ("http", http.document(), RunsOn::Anywhere),
            StoredCheck::Tcp(tcp) => ("tcp", json!(tcp), RunsOn::Anywhere),
            StoredCheck::Icmp(icmp) => ("icmp", icmp.document(), RunsOn::Anywhere),
            StoredCheck::Dns(dns) => ("dns", dns.document(), RunsOn::Anywhere),
            StoredCheck::Tls(tls) => ("tls", tls.document(), RunsOn::Anywhere),
            StoredCheck::Push(push) => ("push", json!(push), RunsOn::Reported(push.ttl)),
            StoredCheck::Document(Document { kind, document, runs: runs_on }) => {
                return Self::from_parts((kind, document, runs_on));
            }
        };
        Self::new(kind, &without_nulls(document), runs_on)
    }
}

impl From<CheckSpec> for StoredCheck {
    fn from(check: CheckSpec) -> Self {
        if let Some(previous) = Self::field_by_field(&check) {
            return previous;
        }
        let (kind, document, runs_on) = check.into_parts();
        Self::Document(Document { kind, document, runs: runs_on })
    }
}

impl StoredCheck {
    /// Returns the legacy format if it can represent the check exactly.
    fn field_by_field(check: &CheckSpec) -> Option<Self> {
        let document = || check.document();
        let stored_check = match check.kind() {
            "host" => Self::Host(fields(document())?),
            "http" => Self::Http(Box::new(HttpCheck::of(&document())?)),
            "tcp" => Self::Tcp(fields(document())?),
            "icmp" => Self::Icmp(IcmpCheck::of(&document())?),
            "dns" => Self::Dns(DnsCheck::of(document())?),
            "tls" => Self::Tls(TlsCheck::of(&document())?),
            "push" => Self::Push(fields(document())?),
            _ => return None,
        };
        (CheckSpec::from(stored_check.clone()) == *check).then_some(stored_check)
    }
}

fn fields<T: DeserializeOwned>(document: Value) -> Option<T> {
    serde_json::from_value(document).ok()
}

impl IcmpCheck {
    const USUAL_LOSS: f64 = 50.0;

    fn document(&self) -> Value {
        json!({"host": self.host, "count": self.count,
            "max_loss_percent": (!self.usual_loss).then_some(self.max_loss_percent)})
    }

    fn of(document: &Value) -> Option<Self> {
        let declared = document["max_loss_percent"].as_f64();
        Some(Self {
            host: document["host"].as_str()?.to_owned(),
            count: document["count"].as_u64()?.try_into().ok()?,
            max_loss_percent: declared.unwrap_or(Self::USUAL_LOSS),
            usual_loss: declared.is_none(),
        })
    }
}

impl DnsCheck {
    fn document(&self) -> Value {
        json!({"name": self.name, "type": self.record_type, "server": self.server,
            "expect": (!self.expect.is_empty()).then_some(&self.expect)})
    }

    fn of(mut document: Value) -> Option<Self> {
        Some(Self {
            name: document["name"].as_str()?.to_owned(),
            record_type: fields(document["type"].take())?,
            server: fields(document["server"].take())?,
            expect: fields::<Option<_>>(document["expect"].take())?.unwrap_or_default(),
        })
    }
}

impl TlsCheck {
    fn document(&self) -> Value {
        let certificate = self.client_certificate.as_ref();
        json!({
            "address": self.address,
            "server_name": self.server_name,
            "min_days": self.min_days,
            "ca_file": self.ca_file,
            "starttls": self.starttls,
            "client_cert_file": certificate.map(|certificate| &certificate.cert_file),
            "client_key_file": certificate.and_then(ClientCertificate::own_key),
        })
    }

    fn of(document: &Value) -> Option<Self> {
        Some(Self {
            address: document["address"].as_str()?.to_owned(),
            server_name: text(document, "server_name"),
            min_days: document["min_days"].as_u64()?.try_into().ok()?,
            ca_file: text(document, "ca_file"),
            starttls: fields(document["starttls"].clone())?,
            client_certificate: ClientCertificate::of(document),
        })
    }
}

impl ClientCertificate {
    fn of(document: &Value) -> Option<Self> {
        let cert_file = text(document, "client_cert_file")?;
        let key_file = text(document, "client_key_file").unwrap_or_else(|| cert_file.clone());
        Some(Self { cert_file, key_file })
    }

    /// Returns the key file if it differs from the certificate file.
    fn own_key(&self) -> Option<&String> {
        (self.key_file != self.cert_file).then_some(&self.key_file)
    }
}

fn text(document: &Value, key: &str) -> Option<String> {
    document[key].as_str().map(str::to_owned)
}

fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(map) => {
            Value::Object(map.into_iter().filter(|(_, value)| !value.is_null()).collect())
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns checks that use every field of the original kinds, with their variant indexes.
    fn first_kinds() -> Vec<(CheckSpec, u8)> {
        let anywhere =
            |kind: &str, document: Value| CheckSpec::new(kind, &document, RunsOn::Anywhere);
        let http = json!({"url": "https://shop.example/a?b", "method": "POST", "body": "x",
            "headers": {"Accept": "text/html", "X-Api-Key": {"secret": "shop"}},
            "basic_auth": {"username": "jörg", "password_secret": "shop"},
            "status": ["200", "301-399"], "body_contains": "a", "body_regex": "b", "json_path": "$.c",
            "equals": {"d": [1, 2.5]}, "follow_redirects": 3, "verify": false, "ca_file": "ca.pem",
            "min_days": 7, "server_name": "shop.example", "proxy_url": "http://proxy:3128",
            "proxy_auth": {"username": "me", "password_file": "p"},
            "client_cert_file": "me.pem", "client_key_file": "me.key"});
        let tls = json!({"address": "mail:25", "min_days": 14, "starttls": "smtp", "client_cert_file": "me.pem"});
        vec![
            (CheckSpec::new("host", &json!({"node": "n1"}), RunsOn::On("n1".to_owned())), 0),
            (anywhere("http", http), 1),
            (anywhere("http", json!({"url": "http://a/", "bearer_token_file": "t"})), 1),
            (anywhere("tcp", json!({"address": "a:1", "expect": "220"})), 2),
            (anywhere("icmp", json!({"host": "a", "count": 3})), 3),
            (anywhere("icmp", json!({"host": "a", "count": 5, "max_loss_percent": 10.0})), 3),
            (anywhere("dns", json!({"name": "a", "type": "AAAA", "expect": ["::1"]})), 4),
            (anywhere("tls", tls), 5),
            (
                CheckSpec::new(
                    "push",
                    &json!({"ttl": Millis(90_000_000)}),
                    RunsOn::Reported(Millis(90_000_000)),
                ),
                6,
            ),
        ]
    }

    #[test]
    fn original_kinds_use_the_legacy_format() {
        for (check, form) in first_kinds() {
            let bytes = postcard::to_vec(&check).unwrap();
            assert_eq!(bytes[0], form, "{check:?}");
            assert_eq!(postcard::from_bytes::<CheckSpec>(&bytes).unwrap(), check);
            assert_eq!(check.readable_since(), 1);
        }
    }

    #[test]
    fn check_that_does_not_fit_the_legacy_format_is_stored_as_a_document() {
        for check in [
            CheckSpec::new("tcp", &json!({"address": "a:1", "later": true}), RunsOn::Anywhere),
            CheckSpec::new("http", &json!({"url": "http://a/", "later": true}), RunsOn::Anywhere),
            CheckSpec::new("later", &json!({"a": 1}), RunsOn::Reported(Millis(7))),
            CheckSpec::new("tcp", &json!({"address": "a:1"}), RunsOn::On("n1".to_owned())),
        ] {
            let bytes = postcard::to_vec(&check).unwrap();
            assert_eq!(bytes[0], 7, "{check:?}");
            assert_eq!(postcard::from_bytes::<CheckSpec>(&bytes).unwrap(), check);
            assert_eq!(check.readable_since(), 3);
        }
    }
}
