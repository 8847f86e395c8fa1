//! Builds and signs the request of a webhook. Files are read each time, so that secrets can be rotated.

use std::{path::Path, time::Duration};

use aws_lc_rs::{digest, hmac};
use base64::{Engine, prelude::BASE64_STANDARD};
use client::{
    ProbeError, files,
    http::{Builder, describe, parse_ca_certificates},
};
use kit::action::Call;
use reqwest::{Client, RequestBuilder, header::HeaderValue};
use serde_json::json;
use tokio::task::spawn_blocking;

use super::Webhook;

const MIN_CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_FILE_BYTES: u64 = 1 << 20;

impl Webhook {
    /// Identifies the destination without revealing it.
    pub(super) fn digest(&self, call: &Call) -> String {
        let identity = json!([call.id, self.url, self.headers]).to_string();
        BASE64_STANDARD.encode(digest::digest(&digest::SHA256, identity.as_bytes()))
    }

    pub(super) async fn request(&self, call: &Call) -> Result<RequestBuilder, String> {
        let Call { id, cluster, action, run, requested_by, target, alert, .. } = call;
        let mut body = json!({"cluster": cluster, "action": action, "run": run, "requested_by": requested_by, "target": target, "alert": alert});
        if !call.changes.is_empty() {
            body["changes"] = json!(call.changes);
        }
        let (body, now) = (body.to_string(), jiff::Timestamp::now().as_second());
        let mut request = (self.client(call).await?.post(&self.url))
            .header("content-type", "application/json")
            .header("idempotency-key", id)
            .header("webhook-id", id)
            .header("webhook-timestamp", now);
        let mut headers = self.headers.clone();
        if let Some(file) = &self.bearer_token_file {
            headers.insert("authorization".to_owned(), format!("Bearer {}", read(file).await?));
        }
        if let Some(login) = &self.basic_auth {
            request = request.basic_auth(&login.username, Some(read(&login.password_file).await?));
        }
        if let Some(file) = &self.secret_file {
            let signature = sign(&read(file).await?, &format!("{id}.{now}.{body}"));
            let invalid = || format!("{file}: the text after `whsec_` must be a key in Base64");
            headers.insert("webhook-signature".to_owned(), signature.ok_or_else(invalid)?);
        }
        for (name, value) in headers {
            let mut value = HeaderValue::try_from(value)
                .map_err(|_| format!("the value of the header {name} has a control character"))?;
            value.set_sensitive(true);
            request = request.header(name, value);
        }
        Ok(request.body(body))
    }

    /// A new HTTP/1 connection rules out the library's own retries, of pooled connections and refused streams.
    async fn client(&self, call: &Call) -> Result<Client, String> {
        let mut builder = Builder {
            timeout: None,
            connect_timeout: Some(connect_timeout(call)),
            http1_only: true,
            ..Builder::default()
        };
        if let Some(file) = &self.ca_file {
            let parsed = parse_ca_certificates(read(file).await?.as_bytes());
            builder.ca_certificates = Some(parsed.map_err(|reason| format!("{file}: {reason}"))?);
        } else if self.url.starts_with("http:") {
            // Plain HTTP must work on a system without CAs.
            builder.ca_certificates = Some(Vec::new());
        }
        spawn_blocking(|| builder.build())
            .await
            .map_err(|panic| panic.to_string())?
            .map_err(describe)
    }
}

/// Ends well before the call's timeout, so that an unreachable server is no unknown outcome, and other nodes can try.
fn connect_timeout(call: &Call) -> Duration {
    let share = call.timeout.map_or(MAX_CONNECT_TIMEOUT, |timeout| timeout.as_duration() / 3);
    share.clamp(MIN_CONNECT_TIMEOUT, MAX_CONNECT_TIMEOUT)
}

async fn read(file: &str) -> Result<String, String> {
    let bytes =
        files::read(Path::new(file), MAX_FILE_BYTES).await.map_err(ProbeError::into_detail)?;
    let text = String::from_utf8(bytes).map_err(|_| format!("{file} is not UTF-8 text"))?;
    match text.trim_start_matches('\u{feff}').trim() {
        "" => Err(format!("{file} is empty")),
        text => Ok(text.to_owned()),
    }
}

/// Returns the value of `webhook-signature`, or `None` if the secret is malformed.
pub(super) fn sign(secret: &str, content: &str) -> Option<String> {
    let key = match secret.strip_prefix("whsec_") {
        Some(encoded) => BASE64_STANDARD.decode(encoded).ok().filter(|key| !key.is_empty())?,
        None => secret.into(),
    };
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), content.as_bytes());
    Some(format!("v1,{}", BASE64_STANDARD.encode(tag)))
}
