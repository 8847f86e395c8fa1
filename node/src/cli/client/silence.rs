//! Why a node does not answer, in words that help.

use reqwest::Url;

/// What to do about a certificate that is not believed.
pub(super) fn disbelief(cause: &str) -> Option<&'static str> {
    match cause {
        _ if !cause.contains("certificate") => None,
        _ if cause.contains("not valid for name") => {
            Some("ask the node by a name or an address that its certificate has")
        }
        _ => Some(
            "name the authority of the node's certificate with --ca-file, such as ca.pem of `bellwether certs`",
        ),
    }
}

/// An address without the user and the password that may be in it: what is printed is copied, and
/// kept in logs.
pub(super) fn shown(url: &Url) -> Url {
    let mut shown = url.clone();
    // Refused only where there is no host.
    let _ = shown.set_username("").and_then(|()| shown.set_password(None));
    shown
}
