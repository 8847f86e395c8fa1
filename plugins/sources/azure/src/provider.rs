//! Subscription discovery for Azure, and dispatch of listings.

use std::sync::Arc;

use cloud::{
    CallError, Caller, CostEstimate, ErrorClass, Kind, Listing, MetricMapping, MetricQuery,
    PartialPoints, Provider, Scope,
    cost::{EXPORT_TIMEOUT, Export},
    declared::{Settings, url_safe_name},
    firewall::{Exposure, Interface},
    json::text,
};
use futures_util::future::{BoxFuture, FutureExt, ready};
use object_store::{ClientOptions, RetryConfig, azure::MicrosoftAzureBuilder, path::Path};

use crate::{
    balancers, databases,
    declared::container_of,
    disks, firewalls,
    graph::{self, type_of},
    machines, metrics, networks,
    session::{Audience, Session, management_url},
};

/// Most kinds share one listing, because Resource Graph has a low quota. Load balancers are
/// separate because gateways respond slowly.
const RESOURCES: &str = "resources";
/// The listing of subnets, NAT gateways and VPNs, which need further permissions.
const NETWORKS: &str = "networks";

/// The Azure provider.
pub(crate) struct Azure {
    pub(crate) session: Session,
    /// Subscriptions to monitor; empty means all.
    pub(crate) subscriptions: Vec<String>,
    pub(crate) settings: Settings,
}

impl Azure {
    /// Returns the resource types in the [`RESOURCES`] listing.
    fn types(&self) -> Vec<&'static str> {
        let has = |kind| self.settings.has_kind(kind);
        let machines = [machines::MACHINE, machines::SET]
            .into_iter()
            .filter(|_| has(Kind::Instance) || has(Kind::Group));
        let databases = databases::TYPES.into_iter().filter(|_| has(Kind::Database));
        machines.chain(has(Kind::Volume).then_some(disks::DISK)).chain(databases).collect()
    }

    fn scopes_of(&self, subscription: &str) -> Vec<Scope> {
        let parts = [
            (RESOURCES, !self.types().is_empty()),
            (NETWORKS, !networks::types(self).is_empty()),
            (Kind::Balancer.config_name(), self.settings.has_kind(Kind::Balancer)),
        ];
        parts
            .into_iter()
            .filter(|(_, is_wanted)| *is_wanted)
            .map(|(part, _)| Scope::new(subscription, Scope::ALL_REGIONS, part))
            .collect()
    }

    async fn accessible_subscriptions(&self, caller: &Caller) -> Result<Vec<String>, CallError> {
        let url = management_url("/subscriptions", &[("api-version", "2022-12-01")]);
        let mut all = Vec::new();
        for subscription in self.session.list(caller, url).await? {
            if !["Disabled", "Deleted"].contains(&text(&subscription["state"])) {
                let id = url_safe_name(&subscription["subscriptionId"], "-", "a subscription");
                all.push(text(&id.map_err(CallError::invalid_response)?).to_lowercase());
            }
        }
        Ok(all)
    }

    async fn resources(&self, caller: &Caller) -> Result<Listing, CallError> {
        let mut listing = Listing::default();
        let rows =
            graph::rows(&self.session, caller, &mut listing, "resources", &self.types()).await?;
        machines::add(&self.session, caller, &mut listing, &rows).await?;
        for row in &rows {
            match type_of(row).as_str() {
                disks::DISK => listing.resources.push(disks::to_resource(row)?),
                resource_type if databases::TYPES.contains(&resource_type) => {
                    listing.resources.extend(databases::to_resource(row)?);
                }
                _ => {}
            }
        }
        Ok(listing)
    }

    async fn container(&self) -> Result<Export, CallError> {
        let named = self.settings.cost.as_ref().and_then(|cost| container_of(&cost.export));
        let (account, container, dir) = named.ok_or_else(|| {
            CallError::new(ErrorClass::Permanent, "`cost.export` does not name a container")
        })?;
        let store = MicrosoftAzureBuilder::new()
            .with_account(account)
            .with_container_name(container)
            .with_bearer_token_authorization(self.session.token(Audience::Storage).await?)
            .with_retry(RetryConfig { max_retries: 3, ..RetryConfig::default() })
            .with_client_options(ClientOptions::new().with_timeout(EXPORT_TIMEOUT));
        let store =
            self.session.transport.endpoint.iter().fold(store, |store, url| {
                store.with_endpoint(url.to_string()).with_allow_http(true)
            });
        let store = store
            .build()
            .map_err(|error| CallError::from_error(ErrorClass::Permanent, container, &error))?;
        Ok(Export::Files(Arc::new(store), Path::from(dir)))
    }
}

impl Provider for Azure {
    fn accounts<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, CallError>> {
        if self.subscriptions.is_empty() {
            self.accessible_subscriptions(caller).boxed()
        } else {
            ready(Ok(self.subscriptions.clone())).boxed()
        }
    }

    fn scopes<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, CallError>> {
        ready(Ok(self.scopes_of(&caller.account))).boxed()
    }

    fn is_configured(&self, scope: &Scope) -> bool {
        (self.subscriptions.is_empty() || self.subscriptions.contains(&scope.account))
            && self.scopes_of(&scope.account).contains(scope)
    }

    fn list<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, CallError>> {
        match scope.part.as_str() {
            RESOURCES => self.resources(caller).boxed(),
            NETWORKS => networks::list(self, caller).boxed(),
            _ => balancers::list(self, caller).boxed(),
        }
    }

    fn part_of(&self, kind: Kind) -> &'static str {
        match kind {
            Kind::Instance | Kind::Volume | Kind::Database | Kind::Group => RESOURCES,
            Kind::Subnet | Kind::Nat | Kind::Vpn => NETWORKS,
            other => other.config_name(),
        }
    }

    fn exposures<'a>(
        &'a self,
        caller: &'a Caller,
        interfaces: &'a [Interface],
    ) -> BoxFuture<'a, Result<Vec<Exposure>, CallError>> {
        firewalls::exposures(&self.session, caller, interfaces).boxed()
    }

    fn metric_mappings(&self) -> &'static [MetricMapping] {
        metrics::METRIC_MAPPINGS
    }

    fn batch_size(&self, _: usize) -> usize {
        metrics::MAX_RESOURCES
    }

    fn estimate_cost(&self, metric_query: &MetricQuery) -> CostEstimate {
        metrics::estimate_cost(metric_query)
    }

    fn query_metrics<'a>(
        &'a self,
        caller: &'a Caller,
        metric_query: &'a MetricQuery,
    ) -> BoxFuture<'a, Result<PartialPoints, CallError>> {
        metrics::measure(&self.session, caller, metric_query).boxed()
    }

    fn export<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Export, CallError>> {
        self.container().boxed()
    }
}
