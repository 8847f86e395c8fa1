//! The field-by-field storage format of `http` checks.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{ClientCertificate, fields, text, without_nulls};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct HttpCheck {
    pub(in crate::legacy) url: String,
    pub(in crate::legacy) method: String,
    pub(in crate::legacy) headers: BTreeMap<String, String>,
    pub(in crate::legacy) body: Option<String>,
    pub(in crate::legacy) bearer_token: Option<SecretRef>,
    pub(in crate::legacy) status: Vec<StatusRange>,
    pub(in crate::legacy) body_contains: Option<String>,
    pub(in crate::legacy) body_regex: Option<String>,
    pub(in crate::legacy) json_path: Option<String>,
    /// JSON text.
    pub(in crate::legacy) equals: Option<String>,
    pub(in crate::legacy) follow_redirects: u8,
    pub(in crate::legacy) verify: bool,
    pub(in crate::legacy) ca_file: Option<String>,
    pub(in crate::legacy) min_days: Option<u32>,
    pub(in crate::legacy) server_name: Option<String>,
    pub(in crate::legacy) basic_auth: Option<BasicAuth>,
    pub(in crate::legacy) proxy_url: Option<String>,
    pub(in crate::legacy) proxy_auth: Option<BasicAuth>,
    pub(in crate::legacy) client_certificate: Option<ClientCertificate>,
    pub(in crate::legacy) secret_headers: BTreeMap<String, String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct StatusRange {
    from: u16,
    to: u16,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum SecretRef {
    File(String),
    Named(String),
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct BasicAuth {
    username: String,
    password: SecretRef,
}

impl HttpCheck {
    pub(super) fn document(&self) -> Value {
        let token = self.bearer_token.as_ref();
        let certificate = self.client_certificate.as_ref();
        let status: Vec<String> = self.status.iter().map(StatusRange::to_text).collect();
        let equals = self.equals.as_ref().and_then(|text| serde_json::from_str::<Value>(text).ok());
        json!({
            "url": self.url,
            "method": (self.method != "GET").then_some(&self.method),
            "headers": self.all_headers(),
            "body": self.body,
            "bearer_token_file": token.and_then(SecretRef::file),
            "bearer_token_secret": token.and_then(SecretRef::name),
            "basic_auth": self.basic_auth.as_ref().map(BasicAuth::document),
            "status": (status != ["200-299"]).then_some(status),
            "body_contains": self.body_contains,
            "body_regex": self.body_regex,
            "json_path": self.json_path,
            "equals": equals,
            "follow_redirects": (self.follow_redirects > 0).then_some(self.follow_redirects),
            "verify": (!self.verify).then_some(false),
            "ca_file": self.ca_file,
            "min_days": self.min_days,
            "server_name": self.server_name,
            "proxy_url": self.proxy_url,
            "proxy_auth": self.proxy_auth.as_ref().map(BasicAuth::document),
            "client_cert_file": certificate.map(|certificate| &certificate.cert_file),
            "client_key_file": certificate.and_then(ClientCertificate::own_key),
        })
    }

    fn all_headers(&self) -> Option<Value> {
        let plain = self.headers.iter().map(|(name, value)| (name.clone(), json!(value)));
        let secrets = self.secret_headers.iter();
        let secrets = secrets.map(|(name, secret)| (name.clone(), json!({ "secret": secret })));
        let headers: Map<String, Value> = plain.chain(secrets).collect();
        (!headers.is_empty()).then_some(Value::Object(headers))
    }

    pub(super) fn of(document: &Value) -> Option<Self> {
        let (mut headers, mut secret_headers) = (BTreeMap::new(), BTreeMap::new());
        for (name, value) in document["headers"].as_object().into_iter().flatten() {
            match value {
                Value::String(value) => headers.insert(name.clone(), value.clone()),
                secret => secret_headers.insert(name.clone(), text(secret, "secret")?),
            };
        }
        let number = |key: &str| match &document[key] {
            Value::Null => Some(None),
            number => number.as_u64().map(Some),
        };
        Some(Self {
            url: text(document, "url")?,
            method: text(document, "method").unwrap_or_else(|| "GET".to_owned()),
            headers,
            body: text(document, "body"),
            bearer_token: SecretRef::of(document, "bearer_token"),
            status: StatusRange::all(&document["status"])?,
            body_contains: text(document, "body_contains"),
            body_regex: text(document, "body_regex"),
            json_path: text(document, "json_path"),
            equals: document.get("equals").map(Value::to_string),
            follow_redirects: number("follow_redirects")?.unwrap_or(0).try_into().ok()?,
            verify: document["verify"].as_bool().unwrap_or(true),
            ca_file: text(document, "ca_file"),
            min_days: number("min_days")?.map(u32::try_from).transpose().ok()?,
            server_name: text(document, "server_name"),
            basic_auth: BasicAuth::of(&document["basic_auth"]),
            proxy_url: text(document, "proxy_url"),
            proxy_auth: BasicAuth::of(&document["proxy_auth"]),
            client_certificate: ClientCertificate::of(document),
            secret_headers,
        })
    }
}

impl StatusRange {
    fn to_text(&self) -> String {
        let Self { from, to } = self;
        if from == to { from.to_string() } else { format!("{from}-{to}") }
    }

    fn all(written: &Value) -> Option<Vec<Self>> {
        let Some(written) = fields::<Option<Vec<String>>>(written.clone())? else {
            return Some(vec![Self { from: 200, to: 299 }]);
        };
        let read = |range: &String| {
            let (from, to) = range.split_once('-').unwrap_or((range, range));
            Some(Self { from: from.parse().ok()?, to: to.parse().ok()? })
        };
        written.iter().map(read).collect()
    }
}

impl SecretRef {
    fn of(document: &Value, key: &str) -> Option<Self> {
        let file = text(document, &format!("{key}_file")).map(Self::File);
        file.or_else(|| text(document, &format!("{key}_secret")).map(Self::Named))
    }

    fn file(&self) -> Option<&str> {
        if let Self::File(path) = self { Some(path) } else { None }
    }

    fn name(&self) -> Option<&str> {
        if let Self::Named(name) = self { Some(name) } else { None }
    }
}

impl BasicAuth {
    fn document(&self) -> Value {
        without_nulls(json!({"username": self.username, "password_file": self.password.file(),
            "password_secret": self.password.name()}))
    }

    fn of(document: &Value) -> Option<Self> {
        let password = SecretRef::of(document, "password")?;
        Some(Self { username: text(document, "username")?, password })
    }
}
