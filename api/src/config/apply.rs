//! `PUT /api/v1/config`: applies a cluster-wide configuration through any node (SEMANTICS 19).
//!
//! Invariant: nothing is changed unless the whole configuration is valid. If applying it is interrupted, the leader of
//! `meta` completes it.

use std::time::Duration;

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{ResourceId, ResourceSpec, decode::Problem};
use raft::{Application, ConfigStatus, NewConfig, ProposeError};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep, timeout},
};
use utoipa::ToSchema;

use super::{Before, ResourceIds, changes::Difference};
use crate::{
    access::{Asked, Object},
    body::ConfigBody,
    error::{ApiError, Kind},
    headers::Stamp,
    query::{Query, number, text, truth},
    resources::check_regions,
    state::ApiState,
};

/// Long enough to stage a 64 MiB document in every shard before it is adopted.
const PATIENCE: Duration = Duration::from_secs(120);
/// Delay before retrying a shard.
const AGAIN: Duration = Duration::from_millis(500);
/// Removing this many resources needs no confirmation, unless none would remain. In a small configuration, even one
/// exceeds 10%.
const FEW: usize = 5;
/// Maximum length of the file name, in bytes.
const LONGEST: usize = 300;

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
pub(super) struct Wish {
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

/// Result of applying a configuration.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AppliedConfiguration)]
pub struct AppliedView {
    /// The active version. For a dry run, the version that would be replaced.
    pub version: u64,
    /// True if nothing was changed and the other fields describe what would change.
    pub dry_run: bool,
    /// Resources that were added.
    pub added: ResourceIds,
    /// Resources whose declaration changed.
    pub changed: ResourceIds,
    /// Resources that were removed.
    pub removed: ResourceIds,
    /// Number of unchanged resources.
    pub unchanged: usize,
    /// Resources that were left unchanged because they have another owner.
    pub skipped: ResourceIds,
}

/// Applies a configuration to the whole cluster. The document has `resources`, `sources`, `templates` and `defaults` as
/// in a configuration file, and cannot refer to files on a node. Resources that it no longer declares are removed.
/// Returns once every shard has adopted it. Applying the same document again changes nothing.
#[utoipa::path(
    put, path = "/api/v1/config", tag = "cluster", operation_id = "applyConfiguration",
    request_body = Object,
    params(
        ("dry_run" = Option<bool>, Query, description = "`true`: report the changes without applying them"),
        ("allow_removals" = Option<bool>, Query, description = "`true`: allow removing more than 10% of the configured resources, or all of them"),
        ("replace_file" = Option<bool>, Query, description = "`true`: allow replacing a configuration that was loaded from a node's file"),
        ("if_version" = Option<u64>, Query, description = "Apply only if this version is active"),
        ("file" = Option<String>, Query, description = "Name of the source file, for display", max_length = 300),
    ),
    responses(
        (status = 200, description = "The configuration is active", body = AppliedView),
        (status = 409, description = "Nothing was changed: the version does not match, the active configuration is from a node's file, or too \
         many resources would be removed", body = crate::error::ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn put_config(
    Asked(api): Asked,
    mut query: Query,
    body: ConfigBody,
) -> Result<Response, ApiError> {
    let mut wish = wish(&mut query);
    wish.file = query.take("file", text(LONGEST)).unwrap_or_default();
    query.finish()?;
    let ConfigBody { document, _place } = body;
    apply(&api, wish, document).await
}

pub(super) fn wish(query: &mut Query) -> Wish {
    Wish {
        dry_run: query.take("dry_run", truth).unwrap_or_default(),
        allow_removals: query.take("allow_removals", truth).unwrap_or_default(),
        replace_file: query.take("replace_file", truth).unwrap_or_default(),
        if_version: query.take("if_version", number(0, u64::MAX)),
        file: String::new(),
    }
}

pub(super) async fn apply(
    api: &ApiState,
    wish: Wish,
    document: Value,
) -> Result<Response, ApiError> {
    let read = api.hooks().read_config.clone();
    let read = spawn_blocking(move || read(&document)).await;
    let new = read.map_err(|_| ApiError::new(Kind::Internal, "cannot parse the document: internal error"))?;
    let new = new.map_err(ApiError::invalid)?;
    let placed = new.resources.iter().enumerate();
    check_regions(api, placed.map(|(place, spec)| (format!("/resources/{place}"), spec)))?;
    let present = api.shards().config().await?.value;
    may_replace(&present, &wish)?;
    // Catch up first: a lagging node would undercount the removals.
    api.shards().caught_up().await?;
    let before = Before::of(api.shards());
    let skipped = api.shards().owned_by_others(&new.resources);
    let (there, found) = (before.count(), before.difference(&new.resources, &skipped));
    let mut view = AppliedView::of(present.version, &wish, found, skipped);
    may_remove(there, &view.removed, &wish)?;
    if !wish.dry_run {
        view.version = bring(api, &wish, &present, new).await?;
    }
    Ok((Stamp::committed(api.own_revision()), Json(view)).into_response())
}

fn may_replace(present: &ConfigStatus, wish: &Wish) -> Result<(), ApiError> {
    let version = present.version;
    if let Some(expected) = wish.if_version.filter(|expected| *expected != version) {
        return Err(overtaken(expected, version));
    }
    let is_of_a_file = version > 0 && present.applied_by.is_none();
    if is_of_a_file && !wish.replace_file && !wish.dry_run {
        let file = if present.origin.is_empty() { "the quick start" } else { &present.origin };
        let detail = format!(
            "the active configuration was loaded by a node from {file}: edit and reload it there, or retry with \
             `replace_file=true` (`--replace-file`), after which the resources in that file are ignored"
        );
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    Ok(())
}

/// Rejects mass removals, so that a truncated or wrong file cannot stop all monitoring.
fn may_remove(there: usize, removed: &ResourceIds, wish: &Wish) -> Result<(), ApiError> {
    let gone = removed.count();
    let is_much = gone > 0 && (gone == there || gone > FEW.max(there / 10));
    if !is_much || wish.allow_removals || wish.dry_run {
        return Ok(());
    }
    let detail = format!(
        "this would remove {gone} of {there} resources of the configuration, so nothing was changed; if it is \
         intended, retry with `allow_removals=true` (`--allow-removals`)"
    );
    Err(ApiError::new(Kind::Conflict, detail))
}

fn overtaken(expected: u64, present: u64) -> ApiError {
    let detail = format!(
        "the active version is {present}, not {expected}: the configuration was changed concurrently. Nothing \
         was changed; review that change, then apply yours again"
    );
    ApiError::new(Kind::Conflict, detail)
}

/// Applies the configuration in a separate task, so that a client disconnect cannot leave it half applied.
async fn bring(
    api: &ApiState,
    wish: &Wish,
    present: &ConfigStatus,
    new: AppliedConfig,
) -> Result<u64, ApiError> {
    let (before, after) = (json!(present.digest), json!(new.digest));
    if present.digest != new.digest {
        api.remember(Object { name: "configuration", before, after }).await?;
    }
    let (shards, by) = (api.shards().clone(), api.caller().name());
    let (file, replaces) = (wish.file.clone(), present.version);
    let brought = tokio::spawn(async move {
        let AppliedConfig { digest, document, resources } = &new;
        let new = NewConfig { digest, document, file: &file, resources };
        let until = Instant::now() + PATIENCE;
        loop {
            let brought = shards.apply_config(new, Application { by: &by, replaces }).await;
            // Retry if a shard is briefly without a leader, rather than leave the configuration half applied.
            match &brought {
                Err(
                    ProposeError::NotLeader { .. }
                    | ProposeError::Unknown(_)
                    | ProposeError::Overloaded(_),
                ) if Instant::now() < until => {}
                _ => return brought,
            }
            sleep(AGAIN).await;
        }
    });
    let late = || {
        let detail = "not every shard has adopted the configuration yet; the rest will follow automatically, see `bellwether \
         config status`";
        ApiError::new(Kind::OutcomeUnknown, detail)
    };
    let brought = timeout(PATIENCE, brought).await.map_err(|_| late())?;
    match brought.map_err(|_| late())? {
        Ok(Ok(outcome)) => Ok(outcome.version),
        Ok(Err(version)) => Err(overtaken(replaces, version)),
        Err(error @ (ProposeError::OlderNodes(_) | ProposeError::DiskFull { .. })) => {
            Err(error.into())
        }
        Err(_) => Err(late()),
    }
}

impl AppliedView {
    fn of(version: u64, wish: &Wish, found: Difference, skipped: Vec<ResourceId>) -> Self {
        let Difference { added, changed, removed, unchanged } = found;
        let (dry_run, skipped) = (wish.dry_run, skipped.into_iter().collect());
        Self { version, dry_run, added, changed, removed, unchanged, skipped }
    }
}

/// Default parser for nodes that do not accept configurations.
pub(crate) fn reads_none(_: &Value) -> Result<AppliedConfig, Vec<Problem>> {
    let detail = "this node does not accept configurations".to_owned();
    Err(vec![Problem { pointer: String::new(), detail }])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn much_is_removed_only_if_that_was_asked_for() {
        let removed = |count: usize| -> ResourceIds {
            (0..count).map(|n| format!("r{n}").parse().unwrap()).collect()
        };
        let meant = Wish { allow_removals: true, ..Wish::default() };
        for (there, gone, is_much) in [
            (0, 0, false),
            (1, 1, true),
            (3, 2, false),
            (20, 6, true),
            (100, 10, false),
            (100, 11, true),
        ] {
            let found = may_remove(there, &removed(gone), &Wish::default());
            assert_eq!(found.is_err(), is_much, "{gone} of {there}");
            assert!(may_remove(there, &removed(gone), &meant).is_ok());
        }
    }
}
