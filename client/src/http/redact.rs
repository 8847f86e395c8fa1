//! Removes the credentials of a request from the text of its response, because error pages often repeat them.

use base64::{Engine, prelude::BASE64_STANDARD};
use model::redact::{REDACTED, is_secret};
use reqwest::{RequestBuilder, Response, header::HeaderValue};
use url::form_urlencoded::byte_serialize;

/// A prefix of this length is hidden too, because texts get truncated. Shorter secrets match only as whole words.
const MIN_PREFIX_BYTES: usize = 8;

#[derive(Clone)]
struct SensitiveHeaders(Vec<HeaderValue>);

/// Sends a request, and attaches its sensitive headers to the response for [`Redactor::of`].
///
/// # Errors
/// No response was received.
pub async fn send(request: RequestBuilder) -> reqwest::Result<Response> {
    let (client, request) = request.build_split();
    let request = request?;
    let sensitive = request.headers().values().filter(|value| value.is_sensitive());
    let sensitive = SensitiveHeaders(sensitive.cloned().collect());
    let mut response = client.execute(request).await?;
    response.extensions_mut().insert(sensitive);
    Ok(response)
}

/// Secrets in their plain, percent-encoded and JSON forms.
#[derive(Default)]
pub struct Redactor(Vec<String>);

impl Redactor {
    /// Collects the credentials in the headers and the query of a request that [`send`] has sent.
    #[must_use]
    pub fn of(response: &Response) -> Self {
        let mut redactor = Self::default();
        for value in response.extensions().get::<SensitiveHeaders>().iter().flat_map(|all| &all.0) {
            redactor.add_header(&String::from_utf8_lossy(value.as_bytes()));
        }
        // InfluxDB's password is `p`.
        let secrets =
            response.url().query_pairs().filter(|(name, _)| is_secret(name) || name == "p");
        secrets.for_each(|(_, value)| redactor.add(&value));
        redactor
    }

    /// Adds a secret.
    pub fn add(&mut self, secret: &str) {
        let form: String = byte_serialize(secret.as_bytes()).collect();
        let json = secret.replace('\\', "\\\\").replace('"', "\\\"");
        self.0.extend([
            secret.to_owned(),
            form.replace('+', "%20"),
            form,
            json.replace('/', "\\/"),
            json,
        ]);
        self.0.dedup();
    }

    fn add_header(&mut self, value: &str) {
        self.add(value);
        let Some((scheme, credentials)) = value.split_once(' ') else { return };
        self.add(credentials);
        if scheme.eq_ignore_ascii_case("basic")
            && let Ok(pair) = BASE64_STANDARD.decode(credentials)
            && let Some((user, password)) = String::from_utf8_lossy(&pair).split_once(':')
        {
            // Some services take an API key as the user.
            self.add(if password.is_empty() { user } else { password });
        }
    }

    /// Replaces each secret in a text with `***`.
    #[must_use]
    pub fn redact(&self, text: &str) -> String {
        let (mut redacted, mut rest) = (String::new(), text);
        while let Some(first) = rest.chars().next() {
            let starts_word = !redacted.ends_with(char::is_alphanumeric);
            let hidden =
                self.0.iter().filter_map(|secret| match_length(rest, secret, starts_word)).max();
            let (start, after) = rest.split_at(hidden.unwrap_or(first.len_utf8()));
            redacted.push_str(if hidden.is_some() { REDACTED } else { start });
            rest = after;
        }
        redacted
    }
}

/// Returns the number of bytes at the start of a text that reveal the secret.
fn match_length(text: &str, secret: &str, starts_word: bool) -> Option<usize> {
    let common = text.bytes().zip(secret.bytes()).take_while(|(one, other)| one == other).count();
    let common = text.floor_char_boundary(common);
    let is_word =
        starts_word && common == secret.len() && !text[common..].starts_with(char::is_alphanumeric);
    (common >= MIN_PREFIX_BYTES || is_word && common > 0).then_some(common)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encoded_truncated_and_short_secrets_are_hidden() {
        let mut redactor = Redactor::default();
        ["a/b \"é", "0123456789abcdef", "1", ""]
            .into_iter()
            .for_each(|secret| redactor.add(secret));
        let text = r#"a%2Fb%20%22%C3%A9, a\/b \"é, a/b "è, x0123456789…, 401 for tenant 1"#;
        assert_eq!(redactor.redact(text), "***, ***, a/b \"è, x***…, 401 for tenant ***");
    }
}
