//! The service that other nodes call.

use std::pin::Pin;

use futures_util::{Stream, StreamExt};
use raft::NodeFacts;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    hello::{Peer, Refused, carries, speaks},
    host::{Host, Joined, Joining, Outcome, Standing},
    link::Link,
    links::Links,
    secured::Caller,
    text::{ADDRESS, NAME, oversized, tidy},
    tls::Credentials,
    wire::{
        OPENING,
        proto::{self, peer_server},
    },
};

/// The gRPC peer service.
pub(crate) struct Service {
    links: Links,
    credentials: Credentials,
}

impl Service {
    pub(crate) fn new(links: Links, credentials: Credentials) -> Self {
        Self { links, credentials }
    }

    /// Returns the caller, after verifying its certificate again. The trusted CAs may have changed since the handshake.
    fn caller<T>(&self, request: &Request<T>) -> Result<Caller, Status> {
        let found = request.extensions().get::<Caller>().cloned();
        let caller = found.ok_or_else(|| Status::internal("the request has no peer certificate"))?;
        match self.credentials.judge(&caller.certificate) {
            Ok(()) => Ok(caller),
            Err(refusal) => {
                self.links.note_stranger(&caller.address.to_string(), &refusal);
                Err(Status::permission_denied(refusal.to_string()))
            }
        }
    }

    fn host(&self) -> Result<Host, Status> {
        self.links.host().ok_or_else(|| Status::unavailable("this node is starting"))
    }

    fn refuse(&self, caller: &Caller, refused: &Refused) -> Status {
        let why = refused.to_string();
        self.links.note_refusal(&caller.address.to_string(), refused.label(), &why);
        Status::permission_denied(why)
    }
}

#[tonic::async_trait]
impl peer_server::Peer for Service {
    type TalkStream = Pin<Box<dyn Stream<Item = Result<proto::Frame, Status>> + Send>>;

    async fn talk(
        &self,
        request: Request<Streaming<proto::Frame>>,
    ) -> Result<Response<Self::TalkStream>, Status> {
        let caller = self.caller(&request)?;
        let mut frames = request.into_inner();
        let first = timeout(OPENING, frames.message()).await;
        let first = first.map_err(|_| self.refuse(&caller, &Refused::Speechless))??;
        let myself = self.links.myself();
        let myself = myself.ok_or_else(|| Status::unavailable("the node is not a cluster member yet"))?;
        let peer: Peer = myself
            .greet(first.and_then(|frame| frame.hello), &caller)
            .and_then(|peer| self.links.admit(peer))
            .map_err(|refused| self.refuse(&caller, &refused))?;
        let ended: CancellationToken = self.links.stop().child_token();
        let (link, out) = Link::new(myself.hello(), self.links.metrics(), ended);
        let links = self.links.clone();
        tokio::spawn(async move { links.carry(peer, link, frames).await });
        Ok(Response::new(Box::pin(out.map(Ok))))
    }

    async fn join(
        &self,
        request: Request<proto::JoinRequest>,
    ) -> Result<Response<proto::JoinReply>, Status> {
        let (host, caller) = (self.host()?, self.caller(&request)?);
        let asked = request.into_inner();
        if let Err(refused) = may_join(&asked, &caller.certificate.shown.names) {
            let why = self.refuse(&caller, &refused).message().to_owned();
            return Ok(Response::new(reply(Outcome::Refused(why))));
        }
        let shown = caller.certificate.shown.clone();
        Ok(Response::new(reply((host.join)(understood(asked), shown).await)))
    }

    async fn standing(
        &self,
        request: Request<proto::StandingRequest>,
    ) -> Result<Response<proto::StandingReply>, Status> {
        let (host, caller) = (self.host()?, self.caller(&request)?);
        if let Some(why) = (host.bar)(&caller.certificate.shown) {
            return Err(self.refuse(&caller, &Refused::NotAdmitted(why)));
        }
        use proto::standing_reply::Standing as Reply;
        let standing = match (host.standing)() {
            Standing::Member(joined) => Reply::Member(joined.into()),
            Standing::Waiting { founding } => Reply::Waiting(proto::Waiting { founding }),
        };
        let standing = Some(standing);
        Ok(Response::new(proto::StandingReply { name: host.name, standing }))
    }
}

fn may_join(asked: &proto::JoinRequest, names: &[String]) -> Result<(), Refused> {
    let name = tidy(&asked.name, NAME);
    if let Some(field) = too_long(asked) {
        return Err(Refused::NotAdmitted(format!("{field} is too long")));
    }
    if !carries(names, &name) {
        return Err(Refused::Name { name, carried: names.to_vec() });
    }
    if uuid::Uuid::parse_str(&asked.key).is_err() {
        return Err(Refused::NotAdmitted("the join key is not a UUID".to_owned()));
    }
    if !speaks(asked.oldest, asked.newest) {
        let (version, oldest, newest) = (tidy(&asked.version, NAME), asked.oldest, asked.newest);
        return Err(Refused::Version { name, version, oldest, newest });
    }
    Ok(())
}

/// Converts a join request, sanitising its strings for display.
fn understood(asked: proto::JoinRequest) -> Joining {
    let facts = NodeFacts {
        name: tidy(&asked.name, NAME),
        region: tidy(&asked.region, NAME),
        zone: tidy(&asked.zone, NAME),
        address: tidy(&asked.address, ADDRESS),
        api: tidy(&asked.api, ADDRESS),
        version: tidy(&asked.version, NAME),
    };
    let cluster_name = tidy(&asked.cluster_name, NAME);
    Joining { key: asked.key, cluster_name, member: asked.member, facts }
}

fn too_long(asked: &proto::JoinRequest) -> Option<&'static str> {
    oversized(&[
        ("the cluster name", &asked.cluster_name, NAME),
        ("the node name", &asked.name, NAME),
        ("the region", &asked.region, NAME),
        ("the zone", &asked.zone, NAME),
        ("the version", &asked.version, NAME),
        ("the peer address", &asked.address, ADDRESS),
        ("the API address", &asked.api, ADDRESS),
    ])
}

fn reply(outcome: Outcome) -> proto::JoinReply {
    use proto::join_reply::Outcome as Reply;
    let outcome = match outcome {
        Outcome::Joined(joined) => Reply::Joined(joined.into()),
        Outcome::Waiting => Reply::Waiting(proto::Waiting { founding: false }),
        Outcome::Later(why) => Reply::Later(why),
        Outcome::Refused(why) => Reply::Refused(why),
    };
    proto::JoinReply { outcome: Some(outcome) }
}

impl From<Joined> for proto::Joined {
    fn from(joined: Joined) -> Self {
        let members = joined.members.into_iter().map(|member| proto::Member {
            node: member.node.0,
            name: member.name,
            address: member.address,
        });
        Self {
            cluster_id: joined.cluster.id.to_string(),
            incarnation: joined.cluster.incarnation,
            cluster_name: joined.cluster.name,
            shards: joined.shards,
            node: joined.node.0,
            members: members.collect(),
        }
    }
}
