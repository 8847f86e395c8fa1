//! Resolves names as the system does: `/etc/hosts`, then the name servers and search list of `/etc/resolv.conf`. Both
//! files are reloaded when they change.
//!
//! Invariant: a name is reported as nonexistent only if a name server returned NXDOMAIN for every candidate. A resolver
//! error is a miss (SEMANTICS 4).

mod addresses;
mod answer;
mod cache;
mod config;
mod hosts;
pub mod names;
mod question;
mod records;
mod servers;
pub mod system;
#[cfg(test)]
mod tests;

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    path::Path,
    sync::Arc,
    time::Duration,
};

use futures_util::future::{BoxFuture, Either, select};
use hickory_proto::rr::{Name, RData, RecordType};
use model::Miss;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use self::{
    addresses::MAX_ADDRESSES,
    answer::{Answer, cache_ttl, merge},
    cache::Cache,
    config::{RESOLV_CONF, Settings},
    hosts::{HOSTS, Hosts},
    servers::Servers,
};
use crate::{address::Address, budget::Budget, error::ProbeError, files::Stamp};

pub use self::{
    addresses::Addresses,
    question::{Question, RETRANSMIT_INTERVAL},
    records::records,
    servers::{DnsResponse, code_name},
};

/// Interval at which the two files are checked for changes.
const RELOAD_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Time to wait for the AAAA answer after the A query returned NXDOMAIN.
const AAAA_AFTER_NXDOMAIN_TIMEOUT: Duration = Duration::from_millis(200);

/// Resolves names. Answers are cached for no longer than their TTL.
pub struct Resolver {
    loaded: Mutex<Loaded>,
    follows_files: bool,
}

struct Loaded {
    checked_at: Instant,
    stamps: [Option<Stamp>; 2],
    state: Arc<State>,
}

/// A snapshot of the system's resolver configuration, with its cache.
struct State {
    hosts: Result<Hosts, String>,
    servers: Result<Servers, String>,
    cache: Cache,
    search: Vec<Name>,
    ndots: usize,
    without_ipv6: bool,
}

impl Resolver {
    /// Creates a resolver that follows the system's configuration.
    pub fn system() -> Self {
        Self { loaded: Mutex::new(load()), follows_files: true }
    }

    /// Creates a resolver from fixed servers and the contents of `/etc/hosts` and `/etc/resolv.conf`.
    pub fn fixed(servers: &[std::net::SocketAddr], hosts: &str, resolv_conf: &str) -> Self {
        let hosts = Hosts::read(Ok(hosts.into()));
        let settings = Settings::read(Ok(resolv_conf.into())).expect("it is text");
        let mut state = State::new(hosts, Ok(settings.clone()));
        let servers = servers.iter().map(|server| (Address::from(server.ip()), server.port()));
        state.servers = Ok(Servers::at(servers.collect(), settings));
        let loaded =
            Loaded { checked_at: Instant::now(), stamps: [None; 2], state: Arc::new(state) };
        Self { loaded: Mutex::new(loaded), follows_files: false }
    }

    /// Resolves a name to at least one address.
    pub async fn addresses(&self, name: &str, budget: Budget) -> Result<Addresses, ProbeError> {
        let displayed = names::to_unicode(name);
        let parsed = names::parse(name);
        let parsed = parsed
            .ok_or_else(|| ProbeError::failed(format!("{displayed} is not a valid DNS name")))?;
        let late =
            || ProbeError::missed(Miss::Resolver, format!("timed out resolving {displayed}"));
        budget.run(self.state().addresses(&displayed, &parsed, budget), late).await
    }

    /// Returns the addresses of one family that are known without a query: from the hosts file, or for `localhost`.
    pub fn lookup_local(
        &self,
        name: &Name,
        family: RecordType,
    ) -> Result<Option<Vec<IpAddr>>, ProbeError> {
        if !matches!(family, RecordType::A | RecordType::AAAA) {
            return Ok(None);
        }
        let known = self.state().lookup_local(name)?.unwrap_or_default();
        let of_family = |ip: &IpAddr| ip.is_ipv4() == (family == RecordType::A);
        let known: Vec<IpAddr> = known.iter().map(Address::ip).filter(of_family).collect();
        Ok((!known.is_empty()).then_some(known))
    }

    /// Queries the system's name servers for exactly this name.
    pub async fn query(
        &self,
        name: &Name,
        kind: RecordType,
        budget: Budget,
    ) -> Result<DnsResponse, ProbeError> {
        self.state().servers()?.query(name, kind, budget).await
    }

    /// The hosts and ports in the SRV records of a full name; none if it does not exist. The query uses TCP, since a
    /// list of services seldom fits into a datagram.
    pub async fn services(
        &self,
        name: &str,
        budget: Budget,
    ) -> Result<Vec<(String, u16)>, ProbeError> {
        let mut parsed = names::parse(name)
            .ok_or_else(|| ProbeError::failed(format!("{name} is not a valid DNS name")))?;
        parsed.set_fqdn(true);
        let question = Question::new(&parsed, RecordType::SRV)?.over_tcp_only();
        let response = self.state().servers()?.send(question, RecordType::SRV, budget).await?;
        let services = response.message.answers.iter().filter_map(|record| match &record.data {
            RData::SRV(service) => {
                Some((service.target.to_ascii().trim_end_matches('.').to_owned(), service.port))
            }
            _ => None,
        });
        Ok(services.collect())
    }

    /// Returns the search list expansions of a short name, or only the name itself if it has enough dots.
    pub fn search_candidates(&self, name: &Name) -> Vec<Name> {
        let state = self.state();
        let mut candidates = state.candidates(name);
        if dots(name) >= state.ndots {
            candidates.truncate(1);
        }
        candidates
    }

    /// Returns true if a search list is configured.
    pub fn has_search_list(&self) -> bool {
        !self.state().search.is_empty()
    }

    fn state(&self) -> Arc<State> {
        let mut loaded = self.loaded.lock();
        if self.follows_files && loaded.checked_at.elapsed() >= RELOAD_CHECK_INTERVAL {
            loaded.checked_at = Instant::now();
            if loaded.is_outdated(stamps()) {
                *loaded = load();
            }
        }
        Arc::clone(&loaded.state)
    }
}

impl Loaded {
    /// Returns true if the files have changed or the last attempt to read them failed.
    fn is_outdated(&self, stamps: [Option<Stamp>; 2]) -> bool {
        self.state.hosts.is_err() || self.state.servers.is_err() || self.stamps != stamps
    }
}

impl State {
    fn new(hosts: Result<Hosts, String>, settings: Result<Settings, String>) -> Self {
        let (search, ndots, without_ipv6) = match &settings {
            Ok(settings) => (settings.search.clone(), settings.ndots, settings.without_ipv6),
            Err(_) => (Vec::new(), 1, false),
        };
        let servers = settings.map(Servers::new);
        Self { hosts, servers, cache: Cache::default(), search, ndots, without_ipv6 }
    }

    fn servers(&self) -> Result<&Servers, ProbeError> {
        self.servers.as_ref().map_err(|detail| ProbeError::missed(Miss::Resolver, detail.clone()))
    }

    async fn addresses(
        self: Arc<Self>,
        displayed: &str,
        name: &Name,
        budget: Budget,
    ) -> Result<Addresses, ProbeError> {
        if let Some(addresses) = self.lookup_local(name)? {
            return Ok(Addresses::of(addresses));
        }
        let mut worst = Answer::NoSuchName;
        for candidate in self.candidates(name) {
            match self.both_families(candidate, budget).await {
                Ok(addresses) => return Ok(addresses),
                Err(other) => worst = worst.or_worse(other),
            }
        }
        Err(match worst {
            Answer::Broken(detail) => {
                ProbeError::missed(Miss::Resolver, format!("cannot resolve {displayed}: {detail}"))
            }
            Answer::NoAddress | Answer::Addresses(_) => {
                ProbeError::no_address(format!("{displayed} has no address"))
            }
            Answer::NoSuchName => {
                ProbeError::no_address(format!("NXDOMAIN: {displayed} does not exist"))
            }
        })
    }

    /// Looks up a name in the hosts file, and resolves `localhost` as RFC 6761 specifies.
    fn lookup_local(&self, name: &Name) -> Result<Option<Vec<Address>>, ProbeError> {
        let hosts = self.hosts.as_ref();
        let hosts = hosts.map_err(|detail| ProbeError::missed(Miss::Resolver, detail.clone()))?;
        if let Some(found) = hosts.get(name) {
            return Ok(Some(found.to_vec()));
        }
        let loopback = [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];
        Ok(name.is_localhost().then(|| loopback.map(Address::from).to_vec()))
    }

    /// Returns the names to query, in order (resolv.conf(5), `search` and `ndots`).
    fn candidates(&self, name: &Name) -> Vec<Name> {
        let mut absolute = name.clone();
        absolute.set_fqdn(true);
        if name.is_fqdn() {
            return vec![absolute];
        }
        let searched =
            self.search.iter().filter_map(|domain| name.clone().append_domain(domain).ok());
        let mut candidates: Vec<Name> = searched.filter(|name| *name != absolute).collect();
        let index = if dots(name) >= self.ndots { 0 } else { candidates.len() };
        candidates.insert(index, absolute);
        candidates
    }

    async fn both_families(
        self: &Arc<Self>,
        name: Name,
        budget: Budget,
    ) -> Result<Addresses, Answer> {
        let v4 = self.one_family(name.clone(), RecordType::A, budget);
        let v6 = self.one_family(name, RecordType::AAAA, budget);
        let (first, other, is_v4) = match select(v4, v6).await {
            Either::Left((first, other)) => (first, other, true),
            Either::Right((first, other)) => (first, other, false),
        };
        let other = match first {
            Answer::Addresses(found) => return Ok(Addresses::with_pending(found, other).await),
            // Some servers never respond to AAAA queries.
            Answer::NoSuchName if is_v4 => {
                timeout(AAAA_AFTER_NXDOMAIN_TIMEOUT, other).await.unwrap_or(Answer::NoSuchName)
            }
            _ => other.await,
        };
        match other {
            Answer::Addresses(found) => Ok(Addresses::of(found)),
            other => Err(merge(first, other)),
        }
    }

    fn one_family(
        self: &Arc<Self>,
        name: Name,
        family: RecordType,
        budget: Budget,
    ) -> BoxFuture<'static, Answer> {
        let state = Arc::clone(self);
        Box::pin(async move { state.look_up(name, family, budget).await })
    }

    async fn look_up(&self, name: Name, family: RecordType, budget: Budget) -> Answer {
        if self.without_ipv6 && family == RecordType::AAAA {
            return Answer::NoAddress;
        }
        if let Some(known) = self.cache.get(&name, family) {
            return known;
        }
        let result = match self.servers() {
            Ok(servers) => servers.query(&name, family, budget).await,
            Err(error) => Err(error),
        };
        let response = match result {
            Ok(response) => response,
            Err(error) => return Answer::Broken(error.into_detail()),
        };
        let answer = Answer::of(&response, &name, family).at_most(MAX_ADDRESSES);
        if let Some(time) = cache_ttl(&response, family) {
            self.cache.insert(name, family, answer.clone(), std::time::Instant::now() + time);
        }
        answer
    }
}

fn dots(name: &Name) -> usize {
    usize::from(name.num_labels()).saturating_sub(1)
}

fn load() -> Loaded {
    let stamps = stamps();
    let state = State::new(Hosts::read(fs::read(HOSTS)), Settings::read(fs::read(RESOLV_CONF)));
    Loaded { checked_at: Instant::now(), stamps, state: Arc::new(state) }
}

fn stamps() -> [Option<Stamp>; 2] {
    [RESOLV_CONF, HOSTS].map(|path| Stamp::of(Path::new(path)))
}
