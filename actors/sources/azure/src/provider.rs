//! Subscription discovery for Azure, and dispatch of listings.

use std::sync::Arc;

use cloud::{
    Asked, Caller, Cause, Gauge, Kind, Listing, Pages, Points, Provider, Quote, Scope, Trouble,
    cost::{Export, PATIENCE},
    declared::{Settings, plain},
    json::text,
};
use futures_util::future::{BoxFuture, FutureExt, ready};
use object_store::{ClientOptions, RetryConfig, azure::MicrosoftAzureBuilder, path::Path};

use crate::{
    balancers, databases,
    declared::container_of,
    disks,
    graph::{self, type_of},
    machines, metrics,
    session::{Audience, MANAGER, Session, link, managed},
};

/// All kinds except load balancers share one listing, because Resource Graph has a low quota. Load balancers are
/// separate because gateways respond slowly.
const RESOURCES: &str = "resources";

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
            (Kind::Balancer.word(), self.settings.has_kind(Kind::Balancer)),
        ];
        parts
            .into_iter()
            .filter(|(_, is_wanted)| *is_wanted)
            .map(|(part, _)| Scope::new(subscription, Scope::EVERYWHERE, part))
            .collect()
    }

    async fn visible(&self, caller: &Caller) -> Result<Vec<String>, Trouble> {
        let (mut url, mut pages, mut all) = (
            managed("/subscriptions", &[("api-version", "2022-12-01")]),
            Pages::default(),
            Vec::new(),
        );
        loop {
            let page = self.session.call(caller, MANAGER, &url, None).await?;
            let listed =
                page["value"].as_array().ok_or_else(|| Trouble::garbled("`value` is missing"))?;
            for subscription in
                listed.iter().filter(|one| !["Disabled", "Deleted"].contains(&text(&one["state"])))
            {
                all.push(
                    text(
                        &plain(&subscription["subscriptionId"], "-", "a subscription")
                            .map_err(Trouble::garbled)?,
                    )
                    .to_lowercase(),
                );
            }
            if !pages.go_on(page["nextLink"].as_str(), all.len())? {
                return Ok(all);
            }
            url = link(text(&page["nextLink"]))?;
        }
    }

    async fn resources(&self, caller: &Caller) -> Result<Listing, Trouble> {
        let mut listing = Listing::default();
        let rows =
            graph::rows(&self.session, caller, &mut listing, "resources", &self.types()).await?;
        machines::add(&self.session, caller, &mut listing, &rows).await?;
        for row in &rows {
            match type_of(row).as_str() {
                disks::DISK => listing.things.push(disks::thing(row)?),
                sort if databases::TYPES.contains(&sort) => {
                    listing.things.extend(databases::thing(row)?);
                }
                _ => {}
            }
        }
        Ok(listing)
    }

    async fn container(&self) -> Result<Export, Trouble> {
        let named = self.settings.cost.as_ref().and_then(|cost| container_of(&cost.export));
        let (account, container, folder) =
            named.ok_or_else(|| Trouble::new(Cause::Refused, "`cost.export` does not name a container"))?;
        let store = MicrosoftAzureBuilder::new()
            .with_account(account)
            .with_container_name(container)
            .with_bearer_token_authorization(self.session.token(Audience::Storage).await?)
            .with_retry(RetryConfig { max_retries: 3, ..RetryConfig::default() })
            .with_client_options(ClientOptions::new().with_timeout(PATIENCE));
        let store =
            self.session.wire.endpoint.iter().fold(store, |store, url| {
                store.with_endpoint(url.to_string()).with_allow_http(true)
            });
        let store =
            store.build().map_err(|error| Trouble::of(Cause::Refused, container, &error))?;
        Ok(Export::Files(Arc::new(store), Path::from(folder)))
    }
}

impl Provider for Azure {
    fn accounts<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, Trouble>> {
        if self.subscriptions.is_empty() {
            self.visible(caller).boxed()
        } else {
            ready(Ok(self.subscriptions.clone())).boxed()
        }
    }

    fn scopes<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, Trouble>> {
        ready(Ok(self.scopes_of(&caller.account))).boxed()
    }

    fn declares(&self, scope: &Scope) -> bool {
        (self.subscriptions.is_empty() || self.subscriptions.contains(&scope.account))
            && self.scopes_of(&scope.account).contains(scope)
    }

    fn list<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, Trouble>> {
        if scope.part == RESOURCES {
            self.resources(caller).boxed()
        } else {
            balancers::list(self, caller).boxed()
        }
    }

    fn gauges(&self) -> &'static [Gauge] {
        metrics::GAUGES
    }

    fn batch(&self, _: usize) -> usize {
        metrics::MOST_RESOURCES
    }

    fn quote(&self, asked: &Asked) -> Quote {
        metrics::quote(asked)
    }

    fn measure<'a>(
        &'a self,
        caller: &'a Caller,
        asked: &'a Asked,
    ) -> BoxFuture<'a, Result<Points, Trouble>> {
        metrics::measure(&self.session, caller, asked).boxed()
    }

    fn export<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Export, Trouble>> {
        self.container().boxed()
    }
}
