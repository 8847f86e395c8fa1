//! The tasks of a source: one discovers accounts, one per account discovers scopes, and one per scope polls its
//! listing. No task waits for another, so failures and hangs are isolated.

use std::{collections::BTreeMap, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures_util::FutureExt;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::task::AbortOnDropHandle;
use tracing::{debug, info, warn};

use crate::{
    CallError, ErrorClass, Listing, Scope, cost,
    declared::MAX_ACCOUNTS,
    findings::{self, Subject},
    metrics,
    metrics::MetricTargets,
    source::Cloud,
};

/// Accounts, regions and empty regions rarely change, so they are polled once in this many rounds.
const SLOW_POLL_ROUNDS: u32 = 30;

type Tasks<K> = BTreeMap<K, AbortOnDropHandle<()>>;

/// Runs all tasks of a source until dropped.
pub(crate) async fn run(cloud: Arc<Cloud>) {
    tokio::join!(accounts(&cloud), metrics::run(&cloud), cost::run(&cloud), findings::run(&cloud));
}

async fn accounts(cloud: &Arc<Cloud>) {
    let mut tasks = Tasks::new();
    loop {
        let caller = cloud.limits.caller("", Scope::ALL_REGIONS);
        let found =
            catch_panic(cloud.provider.accounts(&caller)).await.and_then(check_account_count);
        let rounds = if found.is_ok() { SLOW_POLL_ROUNDS } else { 1 };
        {
            let mut inventory = cloud.update_inventory();
            inventory.accounts_error = found.as_ref().err().cloned();
            if let Ok(found) = found {
                let known = inventory.accounts.get_or_insert_default();
                known.retain(|account, _| found.contains(account));
                for account in &found {
                    known.entry(account.clone()).or_default();
                }
                let lost = inventory.listings.keys().filter(|scope| {
                    tasks.contains_key(&scope.account) && !found.contains(&scope.account)
                });
                lost.cloned()
                    .collect::<Vec<_>>()
                    .iter()
                    .for_each(|scope| inventory.withdraw(scope));
                reconcile_tasks(&mut tasks, found, |name| account(Arc::clone(cloud), name));
            }
        }
        sleep(cloud.settings.refresh * rounds).await;
    }
}

fn check_account_count(accounts: Vec<String>) -> Result<Vec<String>, CallError> {
    let rejected = |text| Err(CallError::new(ErrorClass::Permanent, text));
    match accounts.len() {
        0 => rejected("the credentials have access to no account; grant them a role".to_owned()),
        1..=MAX_ACCOUNTS => Ok(accounts),
        many => {
            rejected(format!("too many accounts ({many}); list at most {MAX_ACCOUNTS} per source"))
        }
    }
}

async fn account(cloud: Arc<Cloud>, name: String) {
    let mut tasks = Tasks::new();
    loop {
        let caller = cloud.limits.caller(&name, Scope::ALL_REGIONS);
        let found =
            catch_panic(cloud.provider.scopes(&caller)).await.map_err(|error| error.context(&name));
        let rounds = if found.is_ok() { SLOW_POLL_ROUNDS } else { 1 };
        {
            let mut inventory = cloud.update_inventory();
            if let Some(known) = inventory.accounts.as_mut().and_then(|all| all.get_mut(&name)) {
                *known = Some(found.as_ref().map(drop).map_err(CallError::clone));
            }
            if let Ok(mut found) = found {
                found.extend(
                    cloud.settings.services.keys().filter(|scope| scope.account == name).cloned(),
                );
                tasks
                    .keys()
                    .filter(|scope| !found.contains(scope))
                    .for_each(|scope| inventory.withdraw(scope));
                for scope in &found {
                    inventory.listings.entry(scope.clone()).or_default().is_polled = true;
                }
                reconcile_tasks(&mut tasks, found, |scope| poll_listing(Arc::clone(&cloud), scope));
            }
        }
        sleep(cloud.settings.refresh * rounds).await;
    }
}

/// Ensures that exactly one task runs for each key.
fn reconcile_tasks<K: Ord + Clone, F>(tasks: &mut Tasks<K>, keys: Vec<K>, task: impl Fn(K) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    tasks.retain(|key, task| keys.contains(key) && !task.is_finished());
    for key in keys {
        tasks.entry(key.clone()).or_insert_with(|| AbortOnDropHandle::new(tokio::spawn(task(key))));
    }
}

async fn poll_listing(cloud: Arc<Cloud>, scope: Scope) {
    let (refresh, mut failures) = (cloud.settings.refresh, 0_u32);
    let mut assessing: Option<AbortOnDropHandle<()>> = None;
    // After a takeover, scopes known to have resources are listed first.
    if !cloud.inventory.read().is_populated(&scope) {
        sleep((refresh / 30).min(Duration::from_secs(1))).await;
    }
    loop {
        let (began, caller) = (Instant::now(), cloud.limits.caller(&scope.account, &scope.region));
        let listed = match cloud.settings.services.get(&scope) {
            Some(service) => Ok(service.list(&cloud)),
            None => catch_panic(cloud.provider.list(&caller, &scope)).await,
        };
        let (due, dollars) =
            listed.as_ref().map_or((None, 0.0), |listing| (listing.due, listing.dollars));
        failures = log_result(&scope, listed.as_ref().err(), failures);
        let subjects = apply_listing(&cloud, &scope, listed);
        if !subjects.is_empty() && assessing.as_ref().is_none_or(AbortOnDropHandle::is_finished) {
            let task = findings::assess(Arc::clone(&cloud), scope.clone(), subjects);
            assessing = Some(AbortOnDropHandle::new(tokio::spawn(task)));
        }
        // Recomputed every round, since another listing may find resources in this region.
        for round in 1.. {
            let rounds = rounds(&cloud, &scope, failures);
            if let Some(listing_state) = cloud.update_inventory().listings.get_mut(&scope) {
                let calls =
                    caller.successful_calls() + std::mem::take(&mut listing_state.assessment_calls);
                listing_state.round = (calls, dollars, refresh * rounds);
            }
            let next =
                began + refresh * (round - 1) + refresh.mul_f64(rand::random_range(0.9..1.1));
            let due = due.map(|due| Instant::now() + due.since(cloud.clock.now()).as_duration());
            // Leave a pause even if a listing takes longer than a round.
            sleep_until(due.map_or(next, |due| due.min(next)).max(Instant::now() + refresh / 10))
                .await;
            if round >= self::rounds(&cloud, &scope, failures) {
                break;
            }
        }
    }
}

/// Returns the number of rounds between two listings. An explicitly configured region is listed every round.
fn rounds(cloud: &Cloud, scope: &Scope, failures: u32) -> u32 {
    let is_named = !cloud.settings.regions.is_empty() || scope.region == Scope::ALL_REGIONS;
    match failures {
        _ if is_named || cloud.inventory.read().is_populated(scope) => 1,
        0 => SLOW_POLL_ROUNDS,
        _ => 2_u32.saturating_pow(failures - 1).min(SLOW_POLL_ROUNDS),
    }
}

/// Logs when a listing starts or stops failing. Returns the number of consecutive failures.
fn log_result(scope: &Scope, error: Option<&CallError>, failures: u32) -> u32 {
    match (error, failures) {
        (Some(reason), 0) => warn!(listing = %scope, %reason, "cloud listing failed"),
        (Some(reason), _) => debug!(listing = %scope, %reason, "cloud listing is still failing"),
        (None, 1..) => info!(listing = %scope, "cloud listing recovered"),
        (None, 0) => {}
    }
    error.map_or(0, |_| failures.saturating_add(1))
}

/// Applies a listing, or its error, to the inventory. Returns the resources to assess, if findings are enabled.
pub(crate) fn apply_listing(
    cloud: &Cloud,
    scope: &Scope,
    listed: Result<Listing, CallError>,
) -> Vec<Subject> {
    let place = |error: CallError| error.context(scope.location());
    let listing = match listed {
        Ok(listing) => listing,
        Err(error) => {
            cloud.update_inventory().record_failure(scope, place(error));
            return Vec::new();
        }
    };
    let (feed, mut found, mut metric_targets) =
        (scope.to_string(), Vec::new(), MetricTargets::default());
    metric_targets.service = cloud.settings.services.get(scope).cloned();
    let is_assessed = cloud.reporter.as_ref().is_some_and(|reporter| reporter.store.is_enabled());
    let mut subjects = Vec::new();
    for mut resource in listing.resources {
        let spec = resource.spec(&cloud.settings, &scope.account, &feed);
        metric_targets.add(resource.metric_target.take(), spec.as_ref().map(|spec| &spec.id));
        resource.state = resource.state.map_err(place);
        if is_assessed && spec.is_some() {
            subjects.push(Subject::take(&mut resource));
        }
        found.extend(spec.map(|spec| (Arc::new(spec), resource)));
    }
    let metric_targets = Arc::new(metric_targets.with_estimates(cloud));
    let mut inventory = cloud.update_inventory();
    inventory.apply_listing(
        scope,
        found,
        (listing.partial_error.map(place), listing.has_all),
        cloud.settings.ttl,
    );
    inventory.listings.entry(scope.clone()).or_default().meters = metric_targets;
    subjects
}

/// Catches panics: a panic while processing a response is a bug in the monitor and fails only this call.
pub(crate) async fn catch_panic<T>(
    call: impl Future<Output = Result<T, CallError>>,
) -> Result<T, CallError> {
    let crashed = |_| {
        Err(CallError::new(
            ErrorClass::Transient,
            "panic while processing the response; see the node's log",
        ))
    };
    AssertUnwindSafe(call).catch_unwind().await.unwrap_or_else(crashed)
}
