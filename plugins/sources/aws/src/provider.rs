//! Account and region discovery for AWS, and dispatch of listings.

use std::sync::Arc;

use cloud::{
    CallError, Caller, CostEstimate, ErrorClass, Kind, Listing, MetricMapping, MetricQuery,
    PartialPoints, Provider, Scope,
    cost::Export,
    declared::Settings,
    firewall::{Exposure, Interface},
};
use futures_util::future::{BoxFuture, FutureExt};
use object_store::{ClientOptions, RetryConfig, aws::AmazonS3Builder, path::Path};

use crate::{
    balancers, databases,
    declared::bucket_of,
    groups, instances, metrics, networks, partition, security_groups,
    session::{STS, Session},
    volumes,
    zones::EC2,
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

/// The AWS provider.
pub(crate) struct Aws {
    pub(crate) session: Session,
    pub(crate) settings: Settings,
}

impl Aws {
    fn parts(&self) -> impl Iterator<Item = &'static str> {
        PARTS.into_iter().filter(|kind| self.settings.has_kind(*kind)).map(Kind::config_name)
    }

    async fn own_account(&self, caller: &Caller) -> Result<String, CallError> {
        let request = |config: &_| aws_sdk_sts::Client::new(config).get_caller_identity().send();
        let response =
            self.session.call_global(caller, (STS, "GetCallerIdentity"), request).await?;
        let is_account = |id: &String| !id.is_empty() && id.bytes().all(|c| c.is_ascii_digit());
        response
            .account
            .filter(is_account)
            .ok_or_else(|| CallError::invalid_response("no account id"))
    }

    /// Returns the configured regions, or else those enabled in the account.
    async fn regions(&self, caller: &Caller) -> Result<Vec<String>, CallError> {
        if !self.settings.regions.is_empty() {
            return Ok(self.settings.regions.clone());
        }
        let request = |config: &_| aws_sdk_ec2::Client::new(config).describe_regions().send();
        let response = self.session.call_global(caller, (EC2, "DescribeRegions"), request).await?;
        let enabled = response
            .regions()
            .iter()
            .filter(|region| region.opt_in_status() != Some("not-opted-in"));
        let is_name = |name: &&str| name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-');
        let names: Vec<String> = enabled
            .filter_map(|region| region.region_name())
            .filter(is_name)
            .take(100)
            .map(str::to_owned)
            .collect();
        if names.is_empty() { Err(CallError::invalid_response("no regions")) } else { Ok(names) }
    }

    /// Opens the export with the node's own credentials: the bucket is in the payer account, which need not be
    /// monitored.
    async fn bucket(&self) -> Result<Export, CallError> {
        let cost = self.settings.cost.as_ref();
        let (bucket, prefix) = cost.and_then(|cost| bucket_of(&cost.export)).ok_or_else(|| {
            CallError::new(ErrorClass::Permanent, "`cost.export` does not name a bucket")
        })?;
        let (config, own) = self.session.own().await?;
        let region = cost.and_then(|cost| cost.region.as_deref());
        let region =
            region.unwrap_or_else(|| partition::default_region(&self.session.home_regions));
        let mut store = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_region(region)
            .with_endpoint(partition::s3_endpoint(region))
            .with_access_key_id(own.access_key_id())
            .with_secret_access_key(own.secret_access_key())
            .with_retry(RetryConfig { max_retries: 3, ..RetryConfig::default() })
            .with_client_options(ClientOptions::new().with_timeout(cloud::cost::EXPORT_TIMEOUT));
        store = own.session_token().into_iter().fold(store, AmazonS3Builder::with_token);
        store = config
            .endpoint_url()
            .into_iter()
            .fold(store, |store, url| store.with_endpoint(url).with_allow_http(true));
        let store = store
            .build()
            .map_err(|error| CallError::from_error(ErrorClass::Permanent, bucket, &error))?;
        Ok(Export::Files(Arc::new(store), Path::from(prefix)))
    }
}

impl Provider for Aws {
    fn accounts<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<String>, CallError>> {
        Box::pin(async move {
            let named: Vec<String> = self.session.roles.keys().cloned().collect();
            if named.is_empty() { Ok(vec![self.own_account(caller).await?]) } else { Ok(named) }
        })
    }

    fn scopes<'a>(&'a self, caller: &'a Caller) -> BoxFuture<'a, Result<Vec<Scope>, CallError>> {
        Box::pin(async move {
            let regions = self.regions(caller).await?;
            Ok(regions
                .iter()
                .flat_map(|region| {
                    self.parts().map(|part| Scope::new(&caller.account, region, part))
                })
                .collect())
        })
    }

    fn is_configured(&self, scope: &Scope) -> bool {
        let roles = &self.session.roles;
        (roles.is_empty() || roles.contains_key(&scope.account))
            && self.settings.has_region(&scope.region)
            && self.parts().any(|part| part == scope.part)
    }

    fn list<'a>(
        &'a self,
        caller: &'a Caller,
        scope: &'a Scope,
    ) -> BoxFuture<'a, Result<Listing, CallError>> {
        let session = &self.session;
        let listing = match PARTS.into_iter().find(|kind| kind.config_name() == scope.part) {
            Some(Kind::Volume) => volumes::list(session, caller).boxed(),
            Some(Kind::Balancer) => balancers::list(session, caller).boxed(),
            Some(Kind::Database) => databases::list(session, caller).boxed(),
            Some(Kind::Group) => groups::list(session, caller).boxed(),
            Some(Kind::Subnet) => networks::subnets(session, caller).boxed(),
            Some(Kind::Nat) => networks::nats(session, caller).boxed(),
            Some(Kind::Vpn) => networks::vpns(session, caller).boxed(),
            _ => instances::list(session, caller).boxed(),
        };
        Box::pin(async move {
            let mut listing = listing.await?;
            listing
                .resources
                .iter_mut()
                .for_each(|resource| resource.region = Some(caller.region.clone()));
            Ok(listing)
        })
    }

    fn exposures<'a>(
        &'a self,
        caller: &'a Caller,
        interfaces: &'a [Interface],
    ) -> BoxFuture<'a, Result<Vec<Exposure>, CallError>> {
        security_groups::exposures(&self.session, caller, interfaces).boxed()
    }

    fn metric_mappings(&self) -> &'static [MetricMapping] {
        metrics::METRIC_MAPPINGS
    }

    fn batch_size(&self, series: usize) -> usize {
        metrics::MAX_QUERIES / series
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

    fn export<'a>(&'a self, _: &'a Caller) -> BoxFuture<'a, Result<Export, CallError>> {
        self.bucket().boxed()
    }

    /// Exports identify EC2 resources by id or ARN, and all other resources by ARN.
    fn billed_as(&self, exported: &str) -> String {
        let last = cloud::json::last_segment(exported);
        let is_ec2 = exported.contains(":ec2:")
            && ["i-", "vol-", "nat-", "vpn-"].iter().any(|prefix| last.starts_with(prefix));
        if is_ec2 { last } else { exported }.to_lowercase()
    }
}
