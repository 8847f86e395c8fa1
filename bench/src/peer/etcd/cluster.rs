//! Three etcd members with TLS between peers, like Bellwether's nodes. Clients use plaintext.

use std::{path::Path, time::Duration};

use anyhow::{Context, Result, bail};
use harness::eventually;
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

use super::Etcd;
use crate::{plan::Plan, ports::free_port, wire::etcd::MoveLeaderRequest};

/// Host name in the members' certificate, which they use to connect to each other.
pub const HOST: &str = "localhost";

const MEMBERS: usize = 3;
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout of a status request to one member.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout of one leadership transfer attempt.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running cluster. Dropping it kills the members and deletes their data.
#[derive(Debug)]
pub struct Cluster {
    /// The members.
    pub members: Vec<Etcd>,
    _certificates: TempDir,
}

impl Cluster {
    /// Starts three empty members and waits until all respond. `certificates` holds `ca.pem`, and a certificate and key
    /// named [`HOST`].
    ///
    /// # Errors
    ///
    /// Fails if a member cannot be started.
    pub async fn start(plan: &Plan, program: &Path, certificates: TempDir) -> Result<Self> {
        let peer_ports: Vec<u16> = (0..MEMBERS).map(|_| free_port()).collect::<Result<_>>()?;
        let mut members = Vec::with_capacity(MEMBERS);
        for n in 0..MEMBERS {
            let arguments = arguments(n, &peer_ports, certificates.path());
            let data = plan.directory("etcd-")?;
            members.push(Etcd::launch(program, data, |line| line.extend(arguments))?);
        }
        for member in &mut members {
            member.ready().await?;
        }
        Ok(Self { members, _certificates: certificates })
    }

    /// Waits for a leader and returns its index and term.
    ///
    /// # Errors
    ///
    /// Fails if there is no leader within the timeout.
    pub async fn leader(&self) -> Result<(usize, u64)> {
        let latest = async || self.latest().await.ok_or("no member claims to lead");
        let (term, leader) = eventually("etcd has a leader", LEADER_TIMEOUT, latest).await?;
        Ok((leader, term))
    }

    /// Returns the index of the current leader, if there is one.
    pub async fn current_leader(&self) -> Option<usize> {
        self.latest().await.map(|(_, leader)| leader)
    }

    /// Returns the term and index of the member with the highest term among those that claim to be leader.
    async fn latest(&self) -> Option<(u64, usize)> {
        let mut latest = None;
        for (n, member) in self.members.iter().enumerate() {
            let Ok(Ok(status)) = tokio::time::timeout(STATUS_TIMEOUT, member.status()).await else {
                continue;
            };
            if status.leader == status.header?.member_id {
                latest = latest.max(Some((status.raft_term, n)));
            }
        }
        latest
    }

    /// Transfers leadership to another member and returns its index.
    ///
    /// # Errors
    ///
    /// Returns etcd's error.
    pub async fn move_leader(&self) -> Result<usize> {
        let (leader, _) = self.leader().await?;
        let next = (leader + 1) % self.members.len();
        self.move_leader_to(leader, next).await?;
        Ok(next)
    }

    /// Transfers leadership to `member`.
    ///
    /// # Errors
    ///
    /// Returns etcd's error.
    pub async fn make_leader(&self, member: usize) -> Result<()> {
        let (leader, _) = self.leader().await?;
        self.move_leader_to(leader, member).await
    }

    /// Retries the transfer, because etcd silently aborts it after an election timeout if the target is too far behind.
    async fn move_leader_to(&self, leader: usize, next: usize) -> Result<()> {
        let header = self.members[next].status().await?.header;
        let target_id = header.context("etcd's response has no header")?.member_id;
        let (mut leader, started_at) = (leader, Instant::now());
        while leader != next {
            let mut client = self.members[leader].maintenance()?;
            let response = client.move_leader(MoveLeaderRequest { target_id });
            match timeout(TRANSFER_TIMEOUT, response).await {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(reason)) if started_at.elapsed() > LEADER_TIMEOUT => {
                    return Err(reason.into());
                }
                Err(_) if started_at.elapsed() > LEADER_TIMEOUT => {
                    bail!("etcd did not transfer leadership within {LEADER_TIMEOUT:?}")
                }
                Ok(Err(_)) | Err(_) => {
                    sleep(POLL_INTERVAL).await;
                    leader = self.leader().await?.0;
                }
            }
        }
        Ok(())
    }
}

fn arguments(n: usize, ports: &[u16], certificates: &Path) -> Vec<String> {
    let name = |n: usize| format!("m{}", n + 1);
    let file = |file: &str| certificates.join(file).display().to_string();
    let members = ports.iter().enumerate();
    let members: Vec<String> =
        members.map(|(n, port)| format!("{}=https://{HOST}:{port}", name(n))).collect();
    let pairs = [
        ("--name", name(n)),
        ("--listen-peer-urls", format!("https://127.0.0.1:{}", ports[n])),
        ("--initial-advertise-peer-urls", format!("https://{HOST}:{}", ports[n])),
        ("--initial-cluster", members.join(",")),
        ("--peer-trusted-ca-file", file("ca.pem")),
        ("--peer-cert-file", file(&format!("{HOST}.pem"))),
        ("--peer-key-file", file(&format!("{HOST}.key"))),
    ];
    let mut line: Vec<String> =
        pairs.into_iter().flat_map(|(flag, value)| [flag.to_owned(), value]).collect();
    line.push("--peer-client-cert-auth".to_owned());
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_lists_all_peers_with_tls() {
        let line = arguments(1, &[1, 2, 3], Path::new("/c")).join(" ");
        let all = "m1=https://localhost:1,m2=https://localhost:2,m3=https://localhost:3";
        assert!(line.starts_with("--name m2 --listen-peer-urls https://127.0.0.1:2 "), "{line}");
        assert!(line.contains(all) && line.contains("/c/localhost.key"), "{line}");
    }
}
