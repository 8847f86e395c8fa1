//! Reloads a renewed peer certificate, also for established connections, and warns before it expires.

use std::time::{Duration, SystemTime};

use net::{Credentials, Links};
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};

use crate::run::problems::EXPIRY_WARNING;

/// The interval for polling the certificate files.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
const DAY: Duration = Duration::from_secs(86_400);

/// Reloads this node's credentials when they change, and closes connections to peers whose certificates are no longer
/// valid. Runs until dropped.
pub(super) async fn watch_certificate(links: Links, credentials: Credentials, name: String) {
    tasks::supervised("node-peer-certificate", (), |()| poll(&links, &credentials, &name)).await;
}

async fn poll(links: &Links, credentials: &Credentials, name: &str) {
    let (mut last_error, mut reminded) = (String::new(), None);
    loop {
        sleep(POLL_INTERVAL).await;
        match credentials.reload(name) {
            Ok(true) => {
                info!("this node's certificate was renewed");
                links.renew();
                last_error.clear();
            }
            Ok(false) => last_error.clear(),
            Err(reason) if reason.to_string() != last_error => {
                error!("this node's certificate could not be renewed: {reason}");
                last_error = reason.to_string();
            }
            Err(_) => {}
        }
        links.revalidate_certificates(credentials);
        if let Some(days) = due(credentials.expires(), SystemTime::now())
            && reminded.is_none_or(|at: Instant| at.elapsed() >= DAY)
        {
            warn!(
                days,
                "this node's certificate expires soon, and other nodes will then reject it; renew it on the \
                 machine that has ca.key: bellwether certs --out DIR --renew {name}"
            );
            reminded = Some(Instant::now());
        }
    }
}

/// Returns the days until expiry if a warning is due.
fn due(expires: SystemTime, now: SystemTime) -> Option<u64> {
    let left = expires.duration_since(now).unwrap_or_default();
    let days = left.as_secs() / DAY.as_secs();
    (left < EXPIRY_WARNING.as_duration()).then_some(days)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_due_in_its_last_fourteen_days_and_after() {
        let now = SystemTime::now();
        assert_eq!(due(now + 14 * DAY, now), None);
        assert_eq!(due(now + 14 * DAY - Duration::from_secs(1), now), Some(13));
        assert_eq!(due(now - DAY, now), Some(0));
    }
}
