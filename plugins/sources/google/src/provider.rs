//! Projects of a Google Cloud source, and dispatch of listings.

use cloud::{
    CallError, Caller, CostEstimate, Kind, Listing, MetricMapping, MetricQuery, PartialPoints,
    Provider, Scope,
    cost::Export,
    declared::Settings,
    firewall::{Exposure, Interface},
    json::last_segment,
};
use futures_util::future::{BoxFuture, FutureExt, ready};

use crate::{
    balancers, bill, databases, disks, firewalls, groups, instances, metrics, networks,
    session::Session,
};

const PARTS: [Kind; 8] = [
    Kind::Instance,
    Kind::Volume,
    Kind::Balancer,
    Kind::Database,
    Kind::Group,
    Kind::Subnet,
    Kind::Nat,
    Kind::Vpn,
];

/// The Google Cloud provider.
pub(crate) struct Google {
    pub(crate) session: Session,
    pub(crate) projects: Vec<String>,
    /// Zones to monitor; empty means all.
    pub(crate) zones: Vec<String>,
    pub(crate) settings: Settings,
}

impl Google {
    fn scopes_of(&self, project: &str) -> Vec<Scope> {
        let parts = PARTS.into_iter().filter(|kind| self.settings.has_kind(*kind));
        parts.map(|kind| Scope::new(project, Scope::ALL_REGIONS, kind.config_name())).collect()
    }
}

impl Provider for Google {
    fn accounts<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, CallError>> {
        ready(Ok(self.projects.clone())).boxed()
    }

    fn scopes<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, CallError>> {
        ready(Ok(self.scopes_of(&caller.account))).boxed()
    }

    fn is_configured(&self, scope: &Scope) -> bool {
        self.projects.contains(&scope.account) && self.scopes_of(&scope.account).contains(scope)
    }

    fn list<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, CallError>> {
        match PARTS.into_iter().find(|kind| kind.config_name() == scope.part) {
            Some(Kind::Volume) => disks::list(self, caller).boxed(),
            Some(Kind::Balancer) => balancers::list(self, caller).boxed(),
            Some(Kind::Database) => databases::list(self, caller).boxed(),
            Some(Kind::Group) => groups::list(self, caller).boxed(),
            Some(Kind::Subnet) => networks::subnets(self, caller).boxed(),
            Some(Kind::Nat) => networks::nats(self, caller).boxed(),
            Some(Kind::Vpn) => networks::vpns(self, caller).boxed(),
            _ => instances::list(self, caller).boxed(),
        }
    }

    fn exposures<'a>(
        &'a self,
        caller: &'a Caller,
        interfaces: &'a [Interface],
    ) -> BoxFuture<'a, Result<Vec<Exposure>, CallError>> {
        firewalls::exposures(&self.session, caller, interfaces).map(Ok).boxed()
    }

    fn metric_mappings(&self) -> &'static [MetricMapping] {
        metrics::METRIC_MAPPINGS
    }

    /// One call covers all resources of a project.
    fn batch_size(&self, _: usize) -> usize {
        usize::MAX
    }

    fn estimate_cost(&self, query: &MetricQuery) -> CostEstimate {
        metrics::estimate_cost(query)
    }

    fn query_metrics<'a>(
        &'a self,
        caller: &'a Caller,
        query: &'a MetricQuery,
    ) -> BoxFuture<'a, Result<PartialPoints, CallError>> {
        metrics::measure(&self.session, caller, query).boxed()
    }

    fn export<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Export, CallError>> {
        bill::read(self, caller).boxed()
    }

    /// Exports use the project number, which listings do not have. The numeric id of an instance or disk is sufficient.
    fn billed_as(&self, exported: &str) -> String {
        let is_numbered = exported.starts_with("//compute.googleapis.com/")
            && last_segment(exported).bytes().all(|c| c.is_ascii_digit());
        if is_numbered { last_segment(exported) } else { exported }.to_lowercase()
    }
}
