//! Raises the file descriptor limit as far as possible without privileges, and divides it so that neither clients nor
//! probes can starve the store.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tracing::{info, warn};

/// The descriptors reserved for RocksDB tables, logs and event files.
const STORE_DESCRIPTORS: u64 = 256;
/// The minimum that a node needs to keep its store open.
const MIN_DESCRIPTORS: u64 = 128;
/// A probe may hold a connection during a DNS lookup, or try two addresses.
const DESCRIPTORS_PER_PROBE: u64 = 2;
const MAX_PROBES: u64 = 2_048;
const MAX_CONNECTIONS: u64 = 16_384;

/// The limits derived from the descriptor budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Descriptors {
    /// The maximum number of concurrent probes.
    pub(super) probes: usize,
    /// The maximum number of client connections.
    pub(super) connections: usize,
}

/// The limit on open files is too low.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "only {0} files may be open at the same time, but a node needs at least {MIN_DESCRIPTORS}, and 65536 is recommended; \
     raise the limit with `ulimit -n 65536`, or LimitNOFILE= in the service"
)]
pub(super) struct TooFewDescriptors(u64);

/// Raises the soft limit to the hard limit and divides it.
///
/// # Errors
///
/// The limit is too low to run a node.
pub(super) fn share_descriptors() -> Result<Descriptors, TooFewDescriptors> {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    let allowed = match setrlimit(Resource::Nofile, raised) {
        Ok(()) => limit.maximum,
        Err(error) => {
            warn!(%error, current = ?limit.current, "the limit of open files could not be raised");
            limit.current
        }
    };
    // `None` means unlimited.
    let allowed = allowed.unwrap_or(u64::MAX);
    let shares = share(allowed)?;
    let Descriptors { probes, connections } = shares;
    if limit.current.is_some_and(|before| before < allowed) {
        info!(from = limit.current, to = allowed, "raised the limit of open files");
    }
    if (probes as u64) < MAX_PROBES {
        warn!(
            allowed,
            probes, connections, "the limit of open files is low; raise LimitNOFILE= or ulimit -n"
        );
    }
    Ok(shares)
}

/// Reserves descriptors for the store, at most half of the limit. Probes get up to half of the rest.
fn share(allowed: u64) -> Result<Descriptors, TooFewDescriptors> {
    if allowed < MIN_DESCRIPTORS {
        return Err(TooFewDescriptors(allowed));
    }
    let rest = allowed - STORE_DESCRIPTORS.min(allowed / 2);
    let probes = (rest / 2 / DESCRIPTORS_PER_PROBE).min(MAX_PROBES);
    let connections = (rest - probes * DESCRIPTORS_PER_PROBE).min(MAX_CONNECTIONS);
    let count = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
    Ok(Descriptors { probes: count(probes), connections: count(connections) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_fit_the_limit_and_reserve_descriptors_for_the_store() {
        for allowed in [128, 200, 256, 1_024, 4_096, 65_536, u64::MAX] {
            let Descriptors { probes, connections } = share(allowed).unwrap();
            let used = probes as u64 * DESCRIPTORS_PER_PROBE + connections as u64;
            assert!(probes >= 16 && connections >= 32, "{allowed}");
            assert!(used <= allowed - STORE_DESCRIPTORS.min(allowed / 2), "{allowed}");
        }
        let plenty = Descriptors { probes: 2_048, connections: 16_384 };
        assert_eq!(share(65_536), Ok(plenty));
    }

    #[test]
    fn low_limit_is_rejected_with_a_remedy() {
        let rejected = share(64).unwrap_err().to_string();
        assert!(rejected.contains("only 64") && rejected.contains("ulimit -n"), "{rejected}");
    }
}
