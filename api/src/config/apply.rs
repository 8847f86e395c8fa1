//! `PUT /api/v1/config`: applies a cluster-wide configuration through any node (SEMANTICS 19).
//!
//! Invariant: nothing is changed unless the whole configuration is valid. If applying it is interrupted, the leader of
//! `meta` completes it.

use std::time::Duration;

use api_types::{
    config::{AppliedView, ResourceIds},
    problem::ProblemView,
};
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{ResourceId, ResourceSpec, decode::Problem};
use raft::{ConfigApplyParams, ConfigStatus, NewConfig, ProposeError};
use serde_json::{Value, json};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};

use super::{ConfigSnapshot, changes::Difference};
use crate::{
    access::{Object, RequestContext},
    body::ConfigBody,
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, boolean, number, text},
    resources::check_regions,
    state::ApiState,
};

/// Long enough to stage a 64 MiB document in every shard before it is adopted.
const APPLY_TIMEOUT: Duration = Duration::from_secs(120);
/// Delay before retrying a shard.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Removing this many resources needs no confirmation, unless none would remain. In a small configuration, even one
/// exceeds 10%.
const ALWAYS_ALLOWED_REMOVALS: usize = 5;
/// Maximum length of the file name, in bytes.
const MAX_FILE_NAME_BYTES: usize = 300;

/// A parsed configuration.
#[derive(Debug, Clone)]
pub struct AppliedConfig {
    /// `sha256:` and the hexadecimal SHA-256 of the document.
    pub digest: String,
    /// The document, as JSON text.
    pub document: String,
    /// The declared resources.
    pub resources: Vec<ResourceSpec>,
}

/// Options from the query string.
#[derive(Debug, Default)]
pub(super) struct ApplyOptions {
    /// Report the changes without applying them.
    pub(super) dry_run: bool,
    /// Allow removing many resources.
    allow_removals: bool,
    /// Allow replacing a configuration loaded from a node's file.
    replace_file: bool,
    /// The version that the client expects to replace.
    if_version: Option<u64>,
    /// Name of the source file, for display.
    pub(super) file: String,
}

/// Applies a configuration to the whole cluster. The document has `resources`, `sources`, `templates`, `defaults` and
/// `alerts` as in a configuration file, and cannot refer to files on a node. Resources that it no longer declares are removed.
/// Returns once every shard has adopted it. Applying the same document again changes nothing.
#[utoipa::path(
    put, path = "/api/v1/config", tag = "cluster", operation_id = "applyConfiguration",
    request_body = Object,
    params(
        ("dry_run" = Option<bool>, Query, description = "`true`: report the changes without applying them"),
        ("allow_removals" = Option<bool>, Query, description = "`true`: allow removing more than 10% of the configured resources, all of them, or all receivers"),
        ("replace_file" = Option<bool>, Query, description = "`true`: allow replacing a configuration that was loaded from a node's file"),
        ("if_version" = Option<u64>, Query, description = "Apply only if this version is active"),
        ("file" = Option<String>, Query, description = "Name of the source file, for display", max_length = 300),
    ),
    responses(
        (status = 200, description = "The configuration is active", body = AppliedView),
        (status = 409, description = "Nothing was changed: the version does not match, the active configuration is from a node's file, or too \
         many resources would be removed", body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn put_config(
    RequestContext(api): RequestContext,
    mut query: Query,
    body: ConfigBody,
) -> Result<Response, ApiError> {
    let mut wish = parse_options(&mut query);
    wish.file = query.take("file", text(MAX_FILE_NAME_BYTES)).unwrap_or_default();
    query.finish()?;
    let ConfigBody { document, _permit: _place } = body;
    apply(&api, wish, document).await
}

pub(super) fn parse_options(query: &mut Query) -> ApplyOptions {
    ApplyOptions {
        dry_run: query.take("dry_run", boolean).unwrap_or_default(),
        allow_removals: query.take("allow_removals", boolean).unwrap_or_default(),
        replace_file: query.take("replace_file", boolean).unwrap_or_default(),
        if_version: query.take("if_version", number(0, u64::MAX)),
        file: String::new(),
    }
}

pub(super) async fn apply(
    api: &ApiState,
    options: ApplyOptions,
    document: Value,
) -> Result<Response, ApiError> {
    if let Some(pager) = api.hooks().pager.as_ref().filter(|_| !document["alerts"].is_null()) {
        pager.require_upgraded()?;
    }
    let has_receivers = document.pointer("/alerts/receivers/0").is_some();
    let read = api.hooks().read_config.clone();
    let read = spawn_blocking(move || read(&document)).await;
    let new = read
        .map_err(|_| ApiError::new(Kind::Internal, "cannot parse the document: internal error"))?;
    let new = new.map_err(ApiError::invalid)?;
    let placed = new.resources.iter().enumerate();
    check_regions(api, placed.map(|(place, spec)| (format!("/resources/{place}"), spec)))?;
    let active = api.shards().config().await?.value;
    check_replacement(&active, &options)?;
    // Catch up first: a lagging node would undercount the removals.
    api.shards().caught_up().await?;
    let config_snapshot = ConfigSnapshot::of(api.shards());
    let skipped = api.shards().owned_by_others(&new.resources);
    let (existing, found) =
        (config_snapshot.count(), config_snapshot.difference(&new.resources, &skipped));
    let mut view = applied_view(active.version, &options, found, skipped);
    check_removals(existing, &view.removed, &options)?;
    if !options.dry_run {
        if !has_receivers && !options.allow_removals {
            protect_receivers(api).await?;
        }
        view.version = roll_out(api, &options, &active, new).await?;
    }
    Ok((Stamp::committed(api.local_revision()), Json(view)).into_response())
}

fn check_replacement(active: &ConfigStatus, options: &ApplyOptions) -> Result<(), ApiError> {
    let version = active.version;
    if let Some(expected) = options.if_version.filter(|expected| *expected != version) {
        return Err(version_conflict(expected, version));
    }
    let is_of_a_file = version > 0 && active.applied_by.is_none();
    if is_of_a_file && !options.replace_file && !options.dry_run {
        let file = if active.origin.is_empty() { "the quick start" } else { &active.origin };
        let detail = format!(
            "the active configuration was loaded by a node from {file}: edit and reload it there, or retry with \
             `replace_file=true` (`--replace-file`), after which the resources in that file are ignored"
        );
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    Ok(())
}

/// Rejects mass removals, so that a truncated or wrong file cannot stop all monitoring.
fn check_removals(
    existing: usize,
    removed: &ResourceIds,
    options: &ApplyOptions,
) -> Result<(), ApiError> {
    let removed_count = removed.count();
    let is_mass_removal = removed_count > 0
        && (removed_count == existing
            || removed_count > ALWAYS_ALLOWED_REMOVALS.max(existing / 10));
    if !is_mass_removal || options.allow_removals || options.dry_run {
        return Ok(());
    }
    let detail = format!(
        "this would remove {removed_count} of {existing} resources of the configuration, so nothing was changed; if it is \
         intended, retry with `allow_removals=true` (`--allow-removals`)"
    );
    Err(ApiError::new(Kind::Conflict, detail))
}

/// Fails if receivers are applied, so that a forgotten file cannot stop all notifications.
async fn protect_receivers(api: &ApiState) -> Result<(), ApiError> {
    let shards = api.shards().clone();
    if !spawn_blocking(move || pager::has_applied_receivers(&shards)).await.unwrap_or(true) {
        return Ok(());
    }
    let detail = "this would remove all applied receivers, so nothing was changed; include the file with `alerts`, or \
         retry with `allow_removals=true` (`--allow-removals`)";
    Err(ApiError::new(Kind::Conflict, detail))
}

fn version_conflict(expected: u64, active: u64) -> ApiError {
    let detail = format!(
        "the active version is {active}, not {expected}: the configuration was changed concurrently. Nothing \
         was changed; review that change, then apply yours again"
    );
    ApiError::new(Kind::Conflict, detail)
}

/// Applies the configuration in a separate task, so that a client disconnect cannot leave it half applied.
async fn roll_out(
    api: &ApiState,
    options: &ApplyOptions,
    active: &ConfigStatus,
    new: AppliedConfig,
) -> Result<u64, ApiError> {
    let (config_snapshot, after) = (json!(active.digest), json!(new.digest));
    if active.digest != new.digest {
        api.write_audit_record(Object { name: "configuration", before: config_snapshot, after })
            .await?;
    }
    let (shards, by) = (api.shards().clone(), api.caller().name());
    let (file, replaces) = (options.file.clone(), active.version);
    let applied = tokio::spawn(async move {
        let AppliedConfig { digest, document, resources } = &new;
        let new = NewConfig { digest, document, file: &file, resources };
        let until = Instant::now() + APPLY_TIMEOUT;
        loop {
            let applied = shards.apply_config(new, ConfigApplyParams { by: &by, replaces }).await;
            // Retry if a shard is briefly without a leader, rather than leave the configuration half applied.
            match &applied {
                Err(
                    ProposeError::NotLeader { .. }
                    | ProposeError::Unknown(_)
                    | ProposeError::Overloaded(_),
                ) if Instant::now() < until => {}
                _ => return applied,
            }
            sleep(RETRY_DELAY).await;
        }
    });
    let late = || {
        let detail = "not every shard has adopted the configuration yet; the rest will follow automatically, see `bellwether \
         config status`";
        ApiError::new(Kind::OutcomeUnknown, detail)
    };
    let applied = timeout(APPLY_TIMEOUT, applied).await.map_err(|_| late())?;
    match applied.map_err(|_| late())? {
        Ok(Ok(outcome)) => Ok(outcome.version),
        Ok(Err(version)) => Err(version_conflict(replaces, version)),
        Err(error @ (ProposeError::OlderNodes(_) | ProposeError::DiskFull { .. })) => {
            Err(error.into())
        }
        Err(_) => Err(late()),
    }
}

fn applied_view(
    version: u64,
    options: &ApplyOptions,
    found: Difference,
    skipped: Vec<ResourceId>,
) -> AppliedView {
    let Difference { added, changed, removed, unchanged } = found;
    let (dry_run, skipped) = (options.dry_run, skipped.into_iter().collect());
    AppliedView { version, dry_run, added, changed, removed, unchanged, skipped }
}

/// Default parser for nodes that do not accept configurations.
pub(crate) fn reject_config(_: &Value) -> Result<AppliedConfig, Vec<Problem>> {
    let detail = "this node does not accept configurations".to_owned();
    Err(vec![Problem { pointer: String::new(), detail }])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mass_removal_requires_allow_removals() {
        let removed = |count: usize| -> ResourceIds {
            (0..count).map(|n| format!("r{n}").parse().unwrap()).collect()
        };
        let intended = ApplyOptions { allow_removals: true, ..ApplyOptions::default() };
        for (existing, removed_count, is_mass_removal) in [
            (0, 0, false),
            (1, 1, true),
            (3, 2, false),
            (20, 6, true),
            (100, 10, false),
            (100, 11, true),
        ] {
            let found = check_removals(existing, &removed(removed_count), &ApplyOptions::default());
            assert_eq!(found.is_err(), is_mass_removal, "{removed_count} of {existing}");
            assert!(check_removals(existing, &removed(removed_count), &intended).is_ok());
        }
    }
}
