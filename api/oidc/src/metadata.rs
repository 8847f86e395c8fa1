//! Provider metadata (OpenID Connect Discovery 1.0, section 3).

use serde::Deserialize;
use url::Url;

use super::{Rejected, Settings, address, http, keys::Keys, secrets::Secrets};

const WELL_KNOWN: &str = "/.well-known/openid-configuration";

/// The fields of the discovery document that are used here.
#[derive(Debug, Deserialize)]
pub(crate) struct Metadata {
    pub(crate) issuer: String,
    jwks_uri: String,
    /// Absent for issuers that only issue machine tokens.
    authorization_endpoint: Option<String>,
    token_endpoint: Option<String>,
    /// Supported client authentication methods; HTTP Basic if absent.
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    /// True if authorization responses include `iss` (RFC 9207).
    #[serde(default, rename = "authorization_response_iss_parameter_supported")]
    pub(crate) names_itself: bool,
}

/// Fetches the discovery document and the key set that it points to.
pub(crate) async fn fetch(settings: &Settings) -> Result<(Metadata, Keys), Rejected> {
    let client = http::client(settings).await?;
    let issuer = &settings.issuer_url;
    let at = [issuer.trim_end_matches('/'), WELL_KNOWN].concat();
    let at = Url::parse(&at).map_err(|_| Rejected::Misconfigured(format!("{at} is not a valid URL; check issuer_url")))?;
    let metadata: Metadata = http::document(&client, &at).await?;
    if metadata.issuer != *issuer {
        let named = &metadata.issuer;
        let problem = format!(
            "issuer_url is {issuer}, but the provider reports its issuer as {named}; the two must match exactly"
        );
        return Err(Rejected::Misconfigured(problem));
    }
    let keys =
        http::document(&client, &metadata.place("jwks_uri", Some(&metadata.jwks_uri))?).await?;
    Ok((metadata, Keys::of(keys)))
}

impl Metadata {
    /// Builds the authorization URL (OpenID Connect Core 1.0, section 3.1.2.1).
    pub(crate) fn sign_in(
        &self,
        settings: &Settings,
        redirect_uri: &Url,
        secrets: &Secrets,
    ) -> Result<Url, Rejected> {
        let place = self.authorization_endpoint.as_deref();
        let mut url = self.place("authorization_endpoint", place)?;
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &settings.client_id)
            .append_pair("redirect_uri", redirect_uri.as_str())
            .append_pair("scope", &settings.scopes.join(" "))
            .append_pair("state", secrets.state())
            .append_pair("nonce", secrets.nonce())
            .append_pair("code_challenge", &secrets.challenge())
            .append_pair("code_challenge_method", "S256");
        Ok(url)
    }

    /// Returns the URL at which codes are exchanged for tokens.
    pub(crate) fn token_endpoint(&self) -> Result<Url, Rejected> {
        self.place("token_endpoint", self.token_endpoint.as_deref())
    }

    /// Returns true if the provider may support this client authentication method.
    pub(crate) fn takes(&self, method: &str) -> bool {
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        methods.is_none_or(|methods| methods.iter().any(|offered| offered == method))
    }

    fn place(&self, name: &str, place: Option<&str>) -> Result<Url, Rejected> {
        place.and_then(|place| address::endpoint(place, &self.issuer)).ok_or_else(|| {
            let problem = format!("the metadata of {} has no {name} with an https:// URL", self.issuer);
            Rejected::Misconfigured(problem)
        })
    }
}
