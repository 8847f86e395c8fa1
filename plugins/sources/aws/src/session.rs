//! AWS credentials and signed API calls.
//!
//! Invariant: each region assumes roles through its own STS endpoint, so a regional outage does not affect the
//! credentials of other regions.

use std::{
    collections::{BTreeMap, HashMap},
    error::Error,
    sync::Arc,
    time::Duration,
};

use aws_config::{
    BehaviorVersion, ConfigLoader, Region, SdkConfig, identity::IdentityCache, retry::RetryConfig,
    stalled_stream_protection::StalledStreamProtectionConfig,
};
use aws_credential_types::{
    Credentials,
    provider::{ProvideCredentials, SharedCredentialsProvider, error::CredentialsError},
};
use aws_sdk_sts::error::{ProvideErrorMetadata, SdkError};
use aws_smithy_async::time::TimeSource;
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use cloud::{CallError, Caller, ErrorClass, Http, Service, TokenCache};
use parking_lot::Mutex;

use crate::{
    declared::{Role, account_of},
    transport::{SdkTransport, from_sdk_error, time},
};

pub(crate) const STS: Service = Service { name: "sts", per_second: 5.0, is_shared: false };
/// Credentials are refreshed this long before they expire.
const REFRESH_MARGIN: Duration = Duration::from_secs(300);
/// Credentials without an expiry are reloaded at this interval, in case they were rotated.
const STATIC_CREDENTIALS_TTL: Duration = Duration::from_secs(3_600);

/// Credentials and HTTP client of a source.
pub(crate) struct Session {
    pub(crate) transport: SdkTransport,
    /// Roles by account id.
    pub(crate) roles: BTreeMap<String, Role>,
    /// Regions that are tried in order for calls that are not regional.
    pub(crate) home_regions: Vec<String>,
    pub(crate) loader: Box<dyn Fn() -> ConfigLoader + Send + Sync>,
    own: TokenCache<(SdkConfig, Credentials)>,
    /// Assumed-role credentials by account and region.
    assumed: Mutex<HashMap<String, Arc<TokenCache<Credentials>>>>,
}

impl Session {
    pub(crate) fn new(
        http: Http,
        profile: Option<String>,
        roles: Vec<Role>,
        regions: &[String],
    ) -> Self {
        let roles: BTreeMap<_, _> = roles
            .into_iter()
            .filter_map(|role| Some((account_of(&role.role_arn)?.to_owned(), role)))
            .collect();
        let named = ["AWS_REGION", "AWS_DEFAULT_REGION"]
            .into_iter()
            .find_map(|name| std::env::var(name).ok());
        let homes = home_regions(regions, named.filter(|region| !region.is_empty()));
        let loader = Box::new(move || {
            let loader = aws_config::defaults(BehaviorVersion::latest());
            profile.iter().fold(loader, ConfigLoader::profile_name)
        });
        Self {
            transport: SdkTransport::new(http),
            roles,
            home_regions: homes,
            loader,
            own: TokenCache::default(),
            assumed: Mutex::default(),
        }
    }

    /// Makes a call in the caller's account and region.
    pub(crate) async fn call<T, E, F>(
        &self,
        caller: &Caller,
        (service, action): (Service, &str),
        send: impl Fn(&SdkConfig) -> F,
    ) -> Result<T, CallError>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    {
        let attempt = async || {
            let config = Box::pin(self.config(caller)).await?;
            let response = Box::pin(send(&config)).await;
            response.map_err(|error| {
                self.invalidate_if_rejected(
                    caller,
                    from_sdk_error(&self.transport.http, &error).context(action),
                )
            })
        };
        caller.call(service, attempt).await
    }

    /// Makes a call in the first home region in which it succeeds.
    pub(crate) async fn call_global<T, E, F>(
        &self,
        caller: &Caller,
        what: (Service, &str),
        send: impl Fn(&SdkConfig) -> F,
    ) -> Result<T, CallError>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    {
        let mut first = None;
        for home in &self.home_regions {
            match self.call(&caller.in_region(home), what, &send).await {
                Ok(response) => return Ok(response),
                Err(error) => first = first.or(Some(error)),
            }
        }
        Err(first.expect("there is at least one home region"))
    }

    /// Returns the node's own SDK configuration and credentials.
    pub(crate) async fn own(&self) -> Result<(SdkConfig, Credentials), CallError> {
        self.own.get(Box::pin(self.load())).await
    }

    async fn load(&self) -> Result<((SdkConfig, Credentials), Duration), CallError> {
        let loader = (self.loader)().region(Region::new(self.home_regions[0].clone()));
        let loader = loader.http_client(self.transport.clone()).time_source(self.transport.clone());
        let config = loader.load().await;
        let provider = config
            .credentials_provider()
            .ok_or_else(|| CallError::new(ErrorClass::NoCredentials, NO_CREDENTIALS))?;
        let credentials = provider.provide_credentials().await.map_err(|error| match error {
            CredentialsError::CredentialsNotLoaded(_) => {
                CallError::new(ErrorClass::NoCredentials, NO_CREDENTIALS)
            }
            error => CallError::from_error(ErrorClass::NoCredentials, "no credentials", &error),
        })?;
        // `Caller` handles retries, and `TokenCache` caches credentials.
        let config = config
            .into_builder()
            .retry_config(RetryConfig::disabled())
            .identity_cache(IdentityCache::no_cache());
        let config =
            config.stalled_stream_protection(StalledStreamProtectionConfig::disabled()).build();
        let lifetime = self.lifetime(&credentials);
        Ok(((config, credentials), lifetime))
    }

    /// Returns the SDK configuration for the caller's account and region. It never retries.
    pub(crate) async fn config(&self, caller: &Caller) -> Result<SdkConfig, CallError> {
        let (config, own) = self.own().await?;
        let Some(role) = self.roles.get(&caller.account) else {
            return Ok(signed(&config, &caller.region, own));
        };
        let assume = async {
            let assumed = match self.assume(&caller.in_region(&caller.region), role).await {
                // An administrator can deactivate STS in a region that is in use.
                Err(reason) if reason.to_string().contains("RegionDisabled") => {
                    self.assume(&caller.in_region(&self.home_regions[0]), role).await
                }
                assumed => assumed,
            };
            assumed.map(|credentials| (credentials.clone(), self.lifetime(&credentials)))
        };
        Ok(signed(&config, &caller.region, self.assumed(caller).get(assume).await?))
    }

    async fn assume(&self, caller: &Caller, role: &Role) -> Result<Credentials, CallError> {
        let attempt = async || {
            let (config, own) = self.own().await?;
            let request =
                aws_sdk_sts::Client::new(&signed(&config, &caller.region, own)).assume_role();
            let request = request
                .role_arn(&role.role_arn)
                .role_session_name("bellwether")
                .set_external_id(role.external_id.clone());
            let rejected =
                |error| from_sdk_error(&self.transport.http, &error).context("AssumeRole");
            let response = Box::pin(request.send()).await.map_err(rejected);
            if response
                .as_ref()
                .is_err_and(|call_error| call_error.cause == ErrorClass::Credentials)
            {
                self.own.invalidate();
            }
            response
        };
        let keys = caller
            .call(STS, attempt)
            .await?
            .credentials
            .ok_or_else(|| CallError::invalid_response("AssumeRole returned no credentials"))?;
        let expiry =
            std::time::UNIX_EPOCH + Duration::from_millis(time(&keys.expiration).0.unsigned_abs());
        Ok(Credentials::new(
            keys.access_key_id,
            keys.secret_access_key,
            Some(keys.session_token),
            Some(expiry),
            "role",
        ))
    }

    fn assumed(&self, caller: &Caller) -> Arc<TokenCache<Credentials>> {
        Arc::clone(
            self.assumed.lock().entry(format!("{}/{}", caller.account, caller.region)).or_default(),
        )
    }

    /// Invalidates credentials that were rejected.
    fn invalidate_if_rejected(&self, caller: &Caller, call_error: CallError) -> CallError {
        match call_error.cause {
            ErrorClass::Credentials | ErrorClass::Denied
                if self.roles.contains_key(&caller.account) =>
            {
                self.assumed(caller).invalidate();
            }
            ErrorClass::Credentials => self.own.invalidate(),
            _ => {}
        }
        call_error
    }

    fn lifetime(&self, credentials: &Credentials) -> Duration {
        let left = credentials
            .expiry()
            .map(|at| at.duration_since(self.transport.now()).unwrap_or_default());
        left.map_or(STATIC_CREDENTIALS_TTL, |left| {
            left.saturating_sub(REFRESH_MARGIN).max(left / 2)
        })
    }
}

const NO_CREDENTIALS: &str = "no credentials; give the node an IAM role, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or `profile`";

fn signed(config: &SdkConfig, region: &str, credentials: Credentials) -> SdkConfig {
    let config = config.to_builder().region(Region::new(region.to_owned()));
    config.credentials_provider(SharedCredentialsProvider::new(credentials)).build()
}

/// Chooses the home regions. The node's region determines the partition: China and GovCloud do not have the default
/// regions.
fn home_regions(regions: &[String], named: Option<String>) -> Vec<String> {
    let mut homes: Vec<String> =
        named.filter(|named| regions.is_empty() || regions.contains(named)).into_iter().collect();
    let is_apart = homes.iter().any(|home| crate::partition::is_separate(home));
    let usual = ["us-east-1", "us-west-2", "eu-west-1"].map(str::to_owned);
    let others = if regions.is_empty() && !is_apart { &usual[..] } else { regions };
    homes.extend(
        others.iter().filter(|other| !homes.contains(other)).take(3).cloned().collect::<Vec<_>>(),
    );
    homes
}
