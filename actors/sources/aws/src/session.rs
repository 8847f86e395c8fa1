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
use cloud::{Caller, Cause, Http, Kept, Service, Trouble};
use parking_lot::Mutex;

use crate::{
    declared::{Role, account_of},
    wire::{Wire, time, trouble},
};

pub(crate) const STS: Service = Service { name: "sts", per_second: 5.0, is_shared: false };
/// Credentials are refreshed this long before they expire.
const MARGIN: Duration = Duration::from_secs(300);
/// Credentials without an expiry are reloaded at this interval, in case they were rotated.
const LASTING: Duration = Duration::from_secs(3_600);

/// Credentials and HTTP client of a source.
pub(crate) struct Session {
    pub(crate) wire: Wire,
    /// Roles by account id.
    pub(crate) roles: BTreeMap<String, Role>,
    /// Regions that are tried in order for calls that are not regional.
    pub(crate) homes: Vec<String>,
    pub(crate) loader: Box<dyn Fn() -> ConfigLoader + Send + Sync>,
    own: Kept<(SdkConfig, Credentials)>,
    /// Assumed-role credentials by account and region.
    assumed: Mutex<HashMap<String, Arc<Kept<Credentials>>>>,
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
        let homes = homes(regions, named.filter(|region| !region.is_empty()));
        let loader = Box::new(move || {
            let loader = aws_config::defaults(BehaviorVersion::latest());
            profile.iter().fold(loader, ConfigLoader::profile_name)
        });
        Self {
            wire: Wire { http, patience: None },
            roles,
            homes,
            loader,
            own: Kept::default(),
            assumed: Mutex::default(),
        }
    }

    /// Makes a call in the caller's account and region.
    pub(crate) async fn call<T, E, F>(
        &self,
        caller: &Caller,
        (service, action): (Service, &str),
        send: impl Fn(&SdkConfig) -> F,
    ) -> Result<T, Trouble>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    {
        let attempt = async || {
            // The STS call has already been retried.
            let last = |mut trouble: Trouble| {
                trouble.cause = Cause::Refused;
                trouble
            };
            let config = Box::pin(self.config(caller)).await.map_err(last)?;
            let answer = Box::pin(send(&config)).await;
            answer.map_err(|error| self.noted(caller, trouble(&self.wire.http, &error).at(action)))
        };
        caller.call(service, attempt).await
    }

    /// Makes a call in the first home region in which it succeeds.
    pub(crate) async fn call_anywhere<T, E, F>(
        &self,
        caller: &Caller,
        what: (Service, &str),
        send: impl Fn(&SdkConfig) -> F,
    ) -> Result<T, Trouble>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    {
        let mut first = None;
        for home in &self.homes {
            match self.call(&caller.within(home), what, &send).await {
                Ok(answer) => return Ok(answer),
                Err(trouble) => first = first.or(Some(trouble)),
            }
        }
        Err(first.expect("there is at least one home region"))
    }

    /// Returns the node's own SDK configuration and credentials.
    pub(crate) async fn own(&self) -> Result<(SdkConfig, Credentials), Trouble> {
        self.own.get(Box::pin(self.load())).await
    }

    async fn load(&self) -> Result<((SdkConfig, Credentials), Duration), Trouble> {
        let loader = (self.loader)().region(Region::new(self.homes[0].clone()));
        let loader = loader.http_client(self.wire.clone()).time_source(self.wire.clone());
        let config = loader.load().await;
        let provider =
            config.credentials_provider().ok_or_else(|| Trouble::new(Cause::Denied, NONE))?;
        let credentials = provider.provide_credentials().await.map_err(|error| match error {
            CredentialsError::CredentialsNotLoaded(_) => Trouble::new(Cause::Denied, NONE),
            error => Trouble::of(Cause::Denied, "no credentials", &error),
        })?;
        // `Caller` handles retries, and `Kept` caches credentials.
        let config = config
            .into_builder()
            .retry_config(RetryConfig::disabled())
            .identity_cache(IdentityCache::no_cache());
        let config =
            config.stalled_stream_protection(StalledStreamProtectionConfig::disabled()).build();
        let good_for = self.good_for(&credentials);
        Ok(((config, credentials), good_for))
    }

    async fn config(&self, caller: &Caller) -> Result<SdkConfig, Trouble> {
        let (config, own) = self.own().await?;
        let Some(role) = self.roles.get(&caller.account) else {
            return Ok(signed(&config, &caller.region, own));
        };
        let assume = async {
            let assumed = match self.assume(&caller.within(&caller.region), role).await {
                // An administrator can deactivate STS in a region that is in use.
                Err(why) if why.to_string().contains("RegionDisabled") => {
                    self.assume(&caller.within(&self.homes[0]), role).await
                }
                assumed => assumed,
            };
            assumed.map(|credentials| (credentials.clone(), self.good_for(&credentials)))
        };
        Ok(signed(&config, &caller.region, self.assumed(caller).get(assume).await?))
    }

    async fn assume(&self, caller: &Caller, role: &Role) -> Result<Credentials, Trouble> {
        let attempt = async || {
            let (config, own) = self.own().await?;
            let ask = aws_sdk_sts::Client::new(&signed(&config, &caller.region, own)).assume_role();
            let ask = ask
                .role_arn(&role.role_arn)
                .role_session_name("bellwether")
                .set_external_id(role.external_id.clone());
            let refused = |error| trouble(&self.wire.http, &error).at("AssumeRole");
            let answer = Box::pin(ask.send()).await.map_err(refused);
            if answer.as_ref().is_err_and(|trouble| trouble.cause == Cause::Credentials) {
                self.own.forget();
            }
            answer
        };
        let keys = caller
            .call(STS, attempt)
            .await?
            .credentials
            .ok_or_else(|| Trouble::garbled("AssumeRole returned no credentials"))?;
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

    fn assumed(&self, caller: &Caller) -> Arc<Kept<Credentials>> {
        Arc::clone(
            self.assumed.lock().entry(format!("{}/{}", caller.account, caller.region)).or_default(),
        )
    }

    /// Invalidates credentials that were rejected.
    fn noted(&self, caller: &Caller, trouble: Trouble) -> Trouble {
        match trouble.cause {
            Cause::Credentials | Cause::Denied if self.roles.contains_key(&caller.account) => {
                self.assumed(caller).forget();
            }
            Cause::Credentials => self.own.forget(),
            _ => {}
        }
        trouble
    }

    fn good_for(&self, credentials: &Credentials) -> Duration {
        let left =
            credentials.expiry().map(|at| at.duration_since(self.wire.now()).unwrap_or_default());
        left.map_or(LASTING, |left| left.saturating_sub(MARGIN).max(left / 2))
    }
}

const NONE: &str = "no credentials; give the node an IAM role, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or `profile`";

fn signed(config: &SdkConfig, region: &str, credentials: Credentials) -> SdkConfig {
    let config = config.to_builder().region(Region::new(region.to_owned()));
    config.credentials_provider(SharedCredentialsProvider::new(credentials)).build()
}

/// Chooses the home regions. The node's region determines the partition: China and GovCloud do not have the default
/// regions.
fn homes(regions: &[String], named: Option<String>) -> Vec<String> {
    let mut homes: Vec<String> =
        named.filter(|named| regions.is_empty() || regions.contains(named)).into_iter().collect();
    let is_apart = homes.iter().any(|home| home.starts_with("cn-") || home.starts_with("us-gov-"));
    let usual = ["us-east-1", "us-west-2", "eu-west-1"].map(str::to_owned);
    let others = if regions.is_empty() && !is_apart { &usual[..] } else { regions };
    homes.extend(
        others.iter().filter(|other| !homes.contains(other)).take(3).cloned().collect::<Vec<_>>(),
    );
    homes
}
