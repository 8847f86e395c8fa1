//! URLs that list several hosts, such as `pulsar://a:6650,b:6650`, and failover among them.

use std::time::Duration;

use futures_util::{StreamExt, stream::FuturesUnordered};
use kit::sink::SinkError;
use tokio::time::sleep;

use super::channel::UNREACHABLE_REMEDY;

/// Delay between the attempts at two hosts (RFC 8305, section 5).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Returns one URL per host, and at least one. The caller validates them.
pub(super) fn split(url: &str) -> Vec<String> {
    // A password may contain a separator, and its parts would then appear in errors as hosts.
    let Some((scheme, rest)) = url.split_once("://").filter(|_| !url.contains('@')) else {
        return vec![url.to_owned()];
    };
    let (hosts, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    hosts.split([',', ';']).map(|host| format!("{scheme}://{}{path}", host.trim())).collect()
}

/// Returns the result of the first attempt that succeeds. Attempts overlap, so that a host that hangs does not use up
/// the caller's timeout. They must therefore have no side effects.
pub(super) async fn first_success<T>(
    attempts: Vec<impl Future<Output = Result<T, SinkError>>>,
) -> Result<T, SinkError> {
    let mut running = FuturesUnordered::new();
    for (attempt, index) in attempts.into_iter().zip(0..) {
        running.push(async move {
            sleep(ATTEMPT_DELAY * index).await;
            attempt.await
        });
    }
    let mut errors = Vec::new();
    while let Some(outcome) = running.next().await {
        match outcome {
            Ok(value) => return Ok(value),
            Err(error) => errors.push(error),
        }
    }
    // A host that is down must not hide why the others rejected the request.
    let error = errors.into_iter().min_by_key(is_unreachable);
    Err(error.expect("a URL has at least one host"))
}

fn is_unreachable(error: &SinkError) -> bool {
    matches!(
        error,
        SinkError::Unavailable { remedy: UNREACHABLE_REMEDY, .. } | SinkError::OwnSide { .. }
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PulsarSettings;

    #[test]
    fn each_host_gets_the_scheme_and_the_path() {
        assert_eq!(
            split("pulsar://a:1,[::1]:2;c"),
            ["pulsar://a:1", "pulsar://[::1]:2", "pulsar://c"]
        );
        assert_eq!(split("https://a, b:1/x,y"), ["https://a/x,y", "https://b:1/x,y"]);
    }

    #[test]
    fn one_invalid_host_rejects_the_list_and_no_password_is_shown() {
        for url in
            ["pulsar://a,", "pulsar://a,b:x", "pulsar://a,pulsar://b", "pulsar://me:hush,1@b"]
        {
            let message = PulsarSettings::check_url(url).unwrap_err().to_string();
            assert!(!message.contains("hush"), "{message}");
        }
    }
}
