//! What of an `http` check never works, or is never looked at, although the check is taken.

use kit::keys::{idle_authorities, server_name};
use model::kind::Findings;
use url::Url;

use super::{HttpCheck, StatusRange};

/// Headers that say how the message itself is framed: the probe's own business.
const FRAMING: [&str; 6] =
    ["connection", "content-length", "te", "trailer", "transfer-encoding", "upgrade"];
/// The redirects that are followed (RFC 9110, section 15.4).
const REDIRECTS: [u16; 5] = [301, 302, 303, 307, 308];
/// Answers that have no body (RFC 9110, section 6.4.1).
const WITHOUT_BODY: [u16; 3] = [204, 205, 304];

pub(super) fn all(check: &HttpCheck, found: &mut Findings) {
    match Url::parse(&check.url) {
        Ok(url) => tls_for_nothing(check, &url, found),
        Err(error) => found.add("url", format!("nobody can ask for this URL: {error}")),
    }
    idle_authorities(check.verify, check.ca_file.as_deref(), found);
    headers(check, found);
    body(check, found);
    statuses(check, found);
    server_name(check.server_name.as_deref(), found);
}

/// Without redirects a URL of http never comes to a certificate.
fn tls_for_nothing(check: &HttpCheck, url: &Url, found: &mut Findings) {
    if url.scheme() != "http" || check.follow_redirects > 0 {
        return;
    }
    let never = "is never looked at: the URL is one of http and no redirect is followed";
    let used = [
        ("min_days", check.min_days.is_some()),
        ("ca_file", check.ca_file.is_some()),
        ("server_name", check.server_name.is_some()),
        ("client_cert_file", check.client_certificate.is_some()),
    ];
    for (key, _) in used.into_iter().filter(|(_, used)| *used) {
        found.add(key, never);
    }
}

fn headers(check: &HttpCheck, found: &mut Findings) {
    for name in check.headers.keys() {
        if FRAMING.iter().any(|own| name.eq_ignore_ascii_case(own)) {
            found.add(&format!("headers/{name}"), "is set by the probe itself; remove it");
        }
    }
}

/// What is asked of a body that no answer can have.
fn body(check: &HttpCheck, found: &mut Findings) {
    let asked = [
        ("body_contains", check.body_contains.is_some()),
        ("body_regex", check.body_regex.is_some()),
        ("json_path", check.json_path.is_some()),
    ];
    let why = if check.method == "HEAD" {
        "never passes: an answer to HEAD has no body; use GET"
    } else if only(&check.status, &WITHOUT_BODY) {
        "never passes: an answer with this `status` has no body"
    } else {
        return;
    };
    for (key, _) in asked.into_iter().filter(|(_, asked)| *asked) {
        found.add(key, why);
    }
}

fn statuses(check: &HttpCheck, found: &mut Findings) {
    if check.follow_redirects > 0 && only(&check.status, &REDIRECTS) {
        found.add("status", "never passes: redirects are followed; remove `follow_redirects`");
    }
    if check.status.iter().all(|range| range.to < 200) {
        found.add("status", "never passes: answers below 200 only announce the real one");
    }
}

/// Whether no other status than these passes.
fn only(passing: &[StatusRange], these: &[u16]) -> bool {
    passing.iter().flat_map(|range| range.from..=range.to).all(|status| these.contains(&status))
}
