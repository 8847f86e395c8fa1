//! OAuth 2.0 tokens for `http_config` and for SMTP, from the client that scrapes use.
//!
//! Invariant: a missing token means "not sent", so the notification is retried, also from other nodes.

use std::{path::Path, sync::Arc, time::Duration};

use alerts::Outcome;
use client::error::with_blame;
use endpoint::{Files, OAuth2, Token};
use model::kind::Table;
use tokio::time::timeout;

use crate::{
    Policy,
    check::{check_file, one_line},
    path,
};

/// An OAuth 2.0 client, and the address policy for its token endpoint.
pub(crate) struct TokenSource {
    pub(crate) oauth2: Arc<OAuth2>,
    pub(crate) policy: Option<Policy>,
}

/// Decodes the keys of `oauth2`. Relative paths are resolved against `base`.
pub(crate) fn decode(table: &Table<'_>, base: &Path) -> Option<Arc<OAuth2>> {
    if let Some(file) = path(table, "client_secret_file", base) {
        check_file(table, "client_secret_file", &file, one_line);
    }
    let files = Files {
        path: &|_, _, written| base.join(written),
        // The configuration has replaced the names of secrets by now.
        secret: &|_, _, _| None,
    };
    endpoint::decode_oauth2(table, &files).map(Arc::new)
}

impl TokenSource {
    /// Returns a token within `limit`.
    pub(crate) async fn token(&self, limit: Duration) -> Result<Token, Outcome> {
        let fetching = Box::pin(self.oauth2.token(self.policy.as_ref().map(Policy::client)));
        let reason = match timeout(limit, fetching).await {
            Ok(Ok(token)) => return Ok(token),
            Ok(Err(failure)) => with_blame(failure.to_string(), failure.attempt()),
            Err(_) => "oauth2: cannot get a token: the request timed out".to_owned(),
        };
        Err(Outcome::NotSent(reason, None))
    }

    /// Discards the token if its request was rejected. A cached one may have been revoked, so that rejection is not
    /// final.
    pub(crate) fn after_failure(&self, token: &Token, outcome: Outcome) -> Outcome {
        let Outcome::Refused(reason) = outcome else { return outcome };
        self.oauth2.expire_token();
        if token.is_cached { Outcome::NotSent(reason, None) } else { Outcome::Refused(reason) }
    }
}
