//! Authentication errors.

use super::MAX_TOKEN_BYTES;

/// An authentication failure, classified by how the caller should handle it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AuthError {
    /// The credentials are invalid. The reason is safe to return to the client.
    #[error("{0}")]
    Invalid(#[from] InvalidCredentials),
    /// The client should retry later. The text is for the log only.
    #[error("the OpenID Connect provider is unavailable: {0}")]
    Unavailable(String),
    /// Sign-in cannot work until an administrator changes a setting. The text is for the log only.
    #[error("OpenID Connect is misconfigured: {0}")]
    Misconfigured(String),
    /// The user is authenticated, but the token omits their groups. Show the message, so that an administrator can fix
    /// it.
    #[error(
        "the OpenID Connect provider omitted this user's groups, as Entra ID does above 200 groups; configure it \
         to send only groups assigned to this application, or use app roles in groups_claim"
    )]
    GroupOverage,
}

/// The reason why credentials are invalid. Contains no client input, except for the provider's error text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidCredentials {
    /// The token exceeds the size limit and was not parsed.
    #[error(
        "the token is larger than {} KiB; configure the provider to include fewer groups",
        MAX_TOKEN_BYTES >> 10
    )]
    TooLong,
    /// The token is not a well-formed ID or access token.
    #[error("the token is not a complete, signed ID or access token (JWT)")]
    Malformed,
    /// The algorithm is `none`, symmetric or unknown.
    #[error(
        "the token's signature algorithm is not supported; configure the provider to use RS256, ES256 or EdDSA"
    )]
    Algorithm,
    /// The token is forged, or the provider has just rotated its keys.
    #[error(
        "the token is signed with a key that the provider does not publish; if the keys were just rotated, retry \
         in a minute"
    )]
    UnknownKey,
    /// The token is forged or corrupted.
    #[error("the token's signature is invalid")]
    Signature,
    /// The issuer is not the configured one.
    #[error("the token is from another issuer")]
    Issuer,
    /// The audience does not include this client.
    #[error("the token is meant for another application")]
    Audience,
    /// The token has expired.
    #[error("the token has expired: sign in again")]
    Expired,
    /// The token's `iat` or `nbf` is in the future.
    #[error("the token is not valid yet: check the clocks of the provider and of this node")]
    NotYetValid,
    /// The response does not match the sign-in that this browser started.
    #[error("this response belongs to a different sign-in: sign in again")]
    SignInMismatch,
    /// The provider returned this error.
    #[error("the provider rejected the sign-in: {0}")]
    Denied(String),
}
