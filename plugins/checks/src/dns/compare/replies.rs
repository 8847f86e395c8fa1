//! Queries each address of each server, and reduces the responses to what is compared.
//!
//! Invariant: the order, TTL and duplicates of records, and the case of names, make no difference.

use std::{collections::BTreeSet, net::SocketAddr};

use client::{
    Budget, Phase, ProbeError,
    dial::Host,
    dns::{Question, RETRANSMIT_INTERVAL, code_name},
};
use futures_util::future::{join, join_all};
use hickory_proto::{
    op::{Message, ResponseCode},
    rr::{Name, RData, Record, RecordType},
};

use super::{
    Comparison,
    zone::{Server, display, is_unresolved},
};
use crate::dns::{
    LookupResult,
    answer::{normalize, values},
};

/// The reply from one address of a server.
pub(super) struct Reply {
    /// The server's name and address, for users.
    pub(super) server: String,
    pub(super) answer: Result<Answer, ProbeError>,
}

/// A usable answer.
pub(super) struct Answer {
    /// The normalized values; `None` if the name does not exist.
    pub(super) values: Option<BTreeSet<String>>,
    pub(super) serial: Option<u32>,
    /// The reason that it would fail a check of this server alone.
    pub(super) problem: Option<String>,
}

impl Comparison {
    pub(super) async fn query_all(&self, budget: Budget) -> Result<Vec<Reply>, ProbeError> {
        // Lookups get a third of the time each, so that a slow resolver cannot make the servers look silent.
        let (servers, unresolved) = self.find_servers(budget.share(3)).await?;
        let queries = servers.iter().map(|server| self.query_addresses(server, budget));
        let (peers, replies): (Vec<_>, Vec<_>) = join_all(queries).await.into_iter().unzip();
        let replies: Vec<Reply> = replies.into_iter().flatten().collect();
        match unresolved {
            // The public servers work, but the resolver may have failed on a private view of the zone.
            Some(error) if replies.iter().any(|reply| reply.answer.is_ok()) => return Err(error),
            Some(_) => {}
            None => {
                let update = |(server, fallback)| Server { fallback, ..server };
                *self.known.lock() = servers.into_iter().zip(peers).map(update).collect();
            }
        }
        Ok(replies)
    }

    /// Returns the addresses of a server, and their replies.
    async fn query_addresses(
        &self,
        Server { endpoint: server, fallback }: &Server,
        budget: Budget,
    ) -> (Vec<SocketAddr>, Vec<Reply>) {
        let host = server.host.to_string();
        let name = host.trim_end_matches('.');
        let peers = match self.addresses(server, budget.share(2)).await {
            Ok(peers) => peers,
            Err(error) if is_unresolved(&error) && !fallback.is_empty() => fallback.clone(),
            Err(error) => {
                return (Vec::new(), vec![Reply { server: name.to_owned(), answer: Err(error) }]);
            }
        };
        let query = |peer: SocketAddr| async move {
            let address =
                if peer.port() == self.port { peer.ip().to_string() } else { peer.to_string() };
            let is_named = matches!(server.host, Host::Name(_));
            let server = if is_named { format!("{name} ({address})") } else { address };
            Reply { server, answer: self.query_peer(peer, budget).await }
        };
        let replies = join_all(peers.iter().copied().map(query)).await;
        (peers, replies)
    }

    async fn query_peer(&self, peer: SocketAddr, budget: Budget) -> Result<Answer, ProbeError> {
        let (name, kind) = (self.lookup.fqdn(), self.lookup.kind);
        let Some(zone) = &self.zone else {
            let response = send(peer, (&name, kind), budget).await?;
            let result = self.lookup.lookup_result(&response, &name);
            return Ok(self.answer(&response, &result, serial(&response.answers, &name)));
        };
        let (response, soa) =
            join(send(peer, (&name, kind), budget), send(peer, (zone, RecordType::SOA), budget))
                .await;
        let (response, soa) = (response?, soa?);
        let Some(serial) = authoritative_serial(&soa, zone) else {
            let zone = display(zone);
            return Err(ProbeError::failed(format!("lame: not authoritative for {zone}")));
        };
        if !response.metadata.authoritative {
            let name = &self.lookup.display_name;
            return Err(ProbeError::failed(format!("delegates {name} to another zone")));
        }
        let mut result = self.lookup.lookup_result(&response, &name);
        if kind != RecordType::CNAME && leaves_zone(peer, &response, zone, budget).await? {
            // Only some servers also know the other zone, so the alias is their common answer.
            let alias = values(&response, &name, RecordType::CNAME);
            let found = alias.iter().map(|alias| normalize(alias, RecordType::CNAME));
            let found: BTreeSet<String> = found.collect();
            (result.exists, result.values) = (true, found.iter().cloned().collect());
            return Ok(Answer {
                values: Some(found),
                ..self.answer(&response, &result, Some(serial))
            });
        }
        Ok(self.answer(&response, &result, Some(serial)))
    }

    fn answer(&self, response: &Message, result: &LookupResult, serial: Option<u32>) -> Answer {
        let kind = self.lookup.kind;
        let problem = self.lookup.evaluate(result).err().map(ProbeError::into_detail);
        let mut found: BTreeSet<String> =
            result.values.iter().map(|value| self.comparable(value)).collect();
        if found.is_empty() || self.zone.is_some() && kind != RecordType::CNAME {
            let aliases = values(response, &self.lookup.fqdn(), RecordType::CNAME);
            found.extend(aliases.iter().map(|alias| normalize(alias, RecordType::CNAME)));
        }
        Answer { values: result.exists.then_some(found), serial, problem }
    }

    fn comparable(&self, value: &str) -> String {
        const SERIAL_FIELD: usize = 2;
        let value = normalize(value, self.lookup.kind);
        match self.lookup.kind {
            // Serials are compared separately.
            RecordType::SOA if self.rules.compare_serials => {
                let fields = value.split(' ').enumerate().filter(|(n, _)| *n != SERIAL_FIELD);
                fields.map(|(_, field)| field).collect::<Vec<_>>().join(" ")
            }
            // Providers that number the zone independently also have their own names and timers.
            RecordType::SOA => "an SOA record".to_owned(),
            _ => value,
        }
    }
}

/// Returns a response with the code NOERROR or NXDOMAIN.
async fn send(
    peer: SocketAddr,
    (name, kind): (&Name, RecordType),
    budget: Budget,
) -> Result<Message, ProbeError> {
    match Question::new(name, kind)?.send(peer, RETRANSMIT_INTERVAL, budget).await {
        Ok(response) => match response.metadata.response_code {
            ResponseCode::NoError | ResponseCode::NXDomain => Ok(response),
            code => Err(ProbeError::failed(format!("returned {}", code_name(code)))),
        },
        Err(error) if error == ProbeError::timed_out(Phase::Waiting, peer) => {
            Err(error.map_reason(|_| "no response".to_owned()))
        }
        Err(error) => Err(error),
    }
}

fn serial(records: &[Record], zone: &Name) -> Option<u32> {
    records.iter().find_map(|record| match &record.data {
        RData::SOA(soa) if record.name == *zone => Some(soa.serial),
        _ => None,
    })
}

/// Returns the serial if the response comes from this zone. Negative responses have it in the authority section, as
/// do all responses of some load balancers.
fn authoritative_serial(response: &Message, zone: &Name) -> Option<u32> {
    let found = serial(&response.answers, zone).or_else(|| serial(&response.authorities, zone));
    found.filter(|_| response.metadata.authoritative)
}

/// Returns true if the response has aliases that end in another zone, which may be a child of this one.
async fn leaves_zone(
    peer: SocketAddr,
    response: &Message,
    zone: &Name,
    budget: Budget,
) -> Result<bool, ProbeError> {
    let last = response.answers.iter().rev().find_map(|record| match &record.data {
        RData::CNAME(target) => Some(&target.0),
        _ => None,
    });
    match last {
        Some(target) if zone.zone_of(target) => {
            let soa = send(peer, (target, RecordType::SOA), budget).await?;
            Ok(authoritative_serial(&soa, zone).is_none())
        }
        other => Ok(other.is_some()),
    }
}
