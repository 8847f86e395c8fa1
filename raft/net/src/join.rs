//! Client calls to join a cluster and to query a node's membership status.

use std::time::Duration;

use model::{NodeId, event::ClusterIdentity};
use raft::{NodeFacts, Shown};
use tokio::time::timeout;
use tonic::Status;

use crate::{
    client::{self, DialError, Opened, failure},
    hello::{NEWEST, OLDEST},
    host::{Joined, Joining, Member, Outcome, Standing},
    text::{ADDRESS, NAME, REASON, tidy},
    tls::Credentials,
    wire::proto,
};

/// Request timeout. A join may be forwarded to another node and must wait for a commit.
const PATIENCE: Duration = Duration::from_secs(15);

/// Sends a join request to the node at `address`.
///
/// # Errors
///
/// Fails if the node is unreachable or its response is invalid.
pub async fn ask_to_join(
    credentials: &Credentials,
    address: &str,
    joining: Joining,
) -> Result<Outcome, DialError> {
    let Joining { key, cluster_name, member, facts } = joining;
    let NodeFacts { name, region, zone, address: its_address, api, version } = facts;
    let request = proto::JoinRequest {
        key,
        cluster_name,
        name,
        region,
        zone,
        address: its_address,
        version,
        oldest: OLDEST,
        newest: NEWEST,
        api,
        member,
    };
    let mut client = client::open(credentials, address).await?.client;
    let reply = within(address, client.join(request)).await?;
    use proto::join_reply::Outcome as Reply;
    match reply.outcome {
        Some(Reply::Joined(joined)) => Ok(Outcome::Joined(understood(address, joined)?)),
        Some(Reply::Waiting(_)) => Ok(Outcome::Waiting),
        Some(Reply::Later(why)) => Ok(Outcome::Later(tidy(&why, REASON))),
        Some(Reply::Refused(why)) => Ok(Outcome::Refused(tidy(&why, REASON))),
        None => Err(strange(address)),
    }
}

/// Returns the name and membership status of the node at `address`.
///
/// # Errors
///
/// Fails if the node is unreachable or its response is invalid.
pub async fn ask_standing(
    credentials: &Credentials,
    address: &str,
) -> Result<(String, Standing), DialError> {
    who_is_at(credentials, address).await.map(|there| (there.name, there.standing))
}

/// A node's name, membership status and certificate identity.
pub(crate) struct QueriedNode {
    pub(crate) name: String,
    pub(crate) standing: Standing,
    pub(crate) shown: Shown,
}

/// Like [`ask_standing`], but also returns the certificate identity, which is verified to include the name.
pub(crate) async fn who_is_at(credentials: &Credentials, address: &str) -> Result<QueriedNode, DialError> {
    let Opened { mut client, caller } = client::open(credentials, address).await?;
    let reply = within(address, client.standing(proto::StandingRequest {})).await?;
    use proto::standing_reply::Standing as Reported;
    let standing = match reply.standing {
        Some(Reported::Member(joined)) => Standing::Member(understood(address, joined)?),
        Some(Reported::Waiting(waiting)) => Standing::Waiting { founding: waiting.founding },
        None => return Err(strange(address)),
    };
    let (name, shown) = (tidy(&reply.name, NAME), caller.certificate.shown.clone());
    if !shown.carries(&name) {
        let detail =
            format!("a certificate for {} was presented by node {name}", shown.names.join(", "));
        return Err(DialError::Refused { address: address.to_owned(), detail });
    }
    Ok(QueriedNode { name, standing, shown })
}

async fn within<T>(
    address: &str,
    asked: impl Future<Output = Result<tonic::Response<T>, Status>>,
) -> Result<T, DialError> {
    match timeout(PATIENCE, asked).await {
        Ok(answered) => {
            answered.map(tonic::Response::into_inner).map_err(|status| failure(address, &status))
        }
        Err(_) => {
            let detail = format!("no response within {PATIENCE:?}");
            Err(DialError::Unreachable { address: address.to_owned(), detail })
        }
    }
}

fn understood(address: &str, joined: proto::Joined) -> Result<Joined, DialError> {
    let id = joined.cluster_id.parse().map_err(|_| strange(address))?;
    let cluster = ClusterIdentity {
        id,
        incarnation: joined.incarnation,
        name: tidy(&joined.cluster_name, NAME),
    };
    let members = joined.members.into_iter().map(|member| Member {
        node: NodeId(member.node),
        name: tidy(&member.name, NAME),
        address: tidy(&member.address, ADDRESS),
    });
    Ok(Joined {
        cluster,
        shards: joined.shards,
        node: NodeId(joined.node),
        members: members.collect(),
    })
}

fn strange(address: &str) -> DialError {
    let detail = "invalid response".to_owned();
    DialError::Refused { address: address.to_owned(), detail }
}
