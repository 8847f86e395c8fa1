//! Warnings about `http` checks that are accepted but can never pass or have unused keys.

use kit::keys::{server_name, warn_unused_ca};
use model::kind::KeyProblems;
use url::Url;

use super::{HttpCheck, StatusRange};

/// Framing headers, which the probe sets itself.
const FRAMING: [&str; 6] =
    ["connection", "content-length", "te", "trailer", "transfer-encoding", "upgrade"];
/// The redirects that are followed (RFC 9110, section 15.4).
const REDIRECTS: [u16; 5] = [301, 302, 303, 307, 308];
/// Status codes of responses without a body (RFC 9110, section 6.4.1).
const WITHOUT_BODY: [u16; 3] = [204, 205, 304];

pub(super) fn all(check: &HttpCheck, found: &mut KeyProblems) {
    request(check, "the URL is http:// and redirects are not followed", found);
    body(check, found);
    statuses(check, found);
}

/// Warns about the keys of the request. `why_plain` explains why a request does not use TLS.
pub(in crate::http) fn request(check: &HttpCheck, why_plain: &str, found: &mut KeyProblems) {
    match Url::parse(&check.url) {
        Ok(url) => unused_tls_keys(check, &url, why_plain, found),
        Err(error) => found.add("url", format!("is not a valid URL: {error}")),
    }
    warn_unused_ca(check.verify, &check.certificates, found);
    headers(check, found);
    server_name(check.server_name.as_deref(), found);
}

/// Warns about TLS keys on an `http://` URL that follows no redirects and so never uses TLS.
fn unused_tls_keys(check: &HttpCheck, url: &Url, why_plain: &str, found: &mut KeyProblems) {
    if url.scheme() != "http" || check.follow_redirects > 0 {
        return;
    }
    let used = [
        check.min_days.is_some().then_some("min_days"),
        check.certificates.ca_key(),
        check.server_name.is_some().then_some("server_name"),
        check.certificates.client_cert_key(),
    ];
    for key in used.into_iter().flatten() {
        found.add(key, format!("has no effect: {why_plain}"));
    }
}

fn headers(check: &HttpCheck, found: &mut KeyProblems) {
    for name in check.headers.keys() {
        if FRAMING.iter().any(|own| name.eq_ignore_ascii_case(own)) {
            found.add(&format!("headers/{name}"), "is set by the probe itself; remove it");
        }
    }
}

/// Warns about body assertions when the response cannot have a body.
fn body(check: &HttpCheck, found: &mut KeyProblems) {
    let cause = if check.method == "HEAD" {
        "a response to HEAD has no body; use GET"
    } else if only(&check.status, &WITHOUT_BODY) {
        "a response with this `status` has no body"
    } else {
        return;
    };
    let (shorthands, listed): (Vec<_>, Vec<_>) =
        check.assertions.iter().partition(|assertion| assertion.shorthand.is_some());
    for key in shorthands.iter().filter_map(|assertion| assertion.shorthand) {
        found.add(key, format!("never passes: {cause}"));
    }
    for (index, assertion) in listed.iter().enumerate() {
        if assertion.header.is_none() {
            found.add(&format!("assert/{index}"), format!("has nothing to check: {cause}"));
        }
    }
}

fn statuses(check: &HttpCheck, found: &mut KeyProblems) {
    if check.follow_redirects > 0 && only(&check.status, &REDIRECTS) {
        found.add("status", "never passes: redirects are followed; remove `follow_redirects`");
    }
    if check.status.iter().all(|range| range.to < 200) {
        found.add("status", "never passes: responses below 200 are only informational");
    }
}

/// Returns true if every passing status is one of `these`.
fn only(passing: &[StatusRange], these: &[u16]) -> bool {
    passing.iter().flat_map(|range| range.from..=range.to).all(|status| these.contains(&status))
}
