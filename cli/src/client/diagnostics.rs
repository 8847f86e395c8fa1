//! Helpers for connection error messages.

use reqwest::Url;

/// Returns a remedy if `cause` is a certificate verification error.
pub(super) fn certificate_remedy(cause: &str) -> Option<&'static str> {
    match cause {
        _ if !cause.contains("certificate") => None,
        _ if cause.contains("not valid for name") => {
            Some("connect with a host name or IP address that is in the node's certificate")
        }
        _ => Some(
            "pass the CA of the node's certificate to --ca-file, such as ca.pem from `bellwether certs`",
        ),
    }
}

/// Removes the user name and password from a URL, because output gets copied and logged.
pub(super) fn without_credentials(url: &Url) -> Url {
    let mut displayed = url.clone();
    // These setters fail only for URLs without a host.
    let _ = displayed.set_username("").and_then(|()| displayed.set_password(None));
    displayed
}
