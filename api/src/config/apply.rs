//! `PUT /api/v1/config`: one configuration for the whole cluster, applied over any of its nodes (SEMANTICS 19).
//!
//! Invariant: nothing is changed unless all of it can be. What breaks later, the node that leads `meta` finishes.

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

/// A document of 64 MiB is staged in every shard before it is adopted.
const PATIENCE: Duration = Duration::from_secs(120);
/// Before a shard is asked again.
const AGAIN: Duration = Duration::from_millis(500);
/// So many may always go, unless they are all: of a few resources one is more than a tenth.
const FEW: usize = 5;
/// The longest name of a file, in bytes.
const LONGEST: usize = 300;

/// A configuration as it was read.
#[derive(Debug, Clone)]
pub struct AppliedConfig {
    /// `sha256:` and the hexadecimal SHA-256 of the document.
    pub digest: String,
    /// The document, as JSON text.
    pub document: String,
    /// What it declares.
    pub resources: Vec<ResourceSpec>,
}

/// What was asked for beside the document.
#[derive(Debug, Default)]
pub(super) struct Wish {
    /// Whether it is only told what would be done.
    pub(super) dry_run: bool,
    /// Whether much may be removed.
    allow_removals: bool,
    /// Whether it may take the place of a node's file.
    replace_file: bool,
    /// The version that its author has seen.
    if_version: Option<u64>,
    /// Where it is from, for people.
    pub(super) file: String,
}

/// What became of a configuration.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AppliedConfiguration)]
pub struct AppliedView {
    /// The version in force; of a dry run, the one that would be replaced.
    pub version: u64,
    /// Whether nothing was done, and this is what would be.
    pub dry_run: bool,
    /// Resources that were not there before.
    pub added: ResourceIds,
    /// Resources whose declaration is another.
    pub changed: ResourceIds,
    /// Resources that are gone.
    pub removed: ResourceIds,
    /// How many were so already.
    pub unchanged: usize,
    /// Resources that somebody else has declared: they stay as they are.
    pub skipped: ResourceIds,
}

/// Makes a document the configuration of the whole cluster: `resources`, `sources`, `templates` and `defaults` as in a
/// file, and no files of a node. What it no longer declares is removed. Answered once every shard has it; the same again
/// changes nothing.
#[utoipa::path(
    put, path = "/api/v1/config", tag = "cluster", operation_id = "applyConfiguration",
    request_body = Object,
    params(
        ("dry_run" = Option<bool>, Query, description = "`true`: says what would be done, and does nothing"),
        ("allow_removals" = Option<bool>, Query, description = "`true`: also removes more than a tenth of the \
            configuration's resources, or all"),
        ("replace_file" = Option<bool>, Query, description = "`true`: also takes the place of a configuration that is \
            that of a node's file"),
        ("if_version" = Option<u64>, Query, description = "Refused if another version is in force"),
        ("file" = Option<String>, Query, description = "Where it is from, for people", max_length = 300),
    ),
    responses(
        (status = 200, description = "It is in force", body = AppliedView),
        (status = 409, description = "Nothing was changed: another version came in between, a file is in force, or too \
            much would be removed", body = crate::error::ProblemView, content_type = "application/problem+json"),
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
    let new = read.map_err(|_| ApiError::new(Kind::Internal, "reading the document has failed"))?;
    let new = new.map_err(ApiError::invalid)?;
    let placed = new.resources.iter().enumerate();
    check_regions(api, placed.map(|(place, spec)| (format!("/resources/{place}"), spec)))?;
    let present = api.shards().config().await?.value;
    may_replace(&present, &wish)?;
    // A node that lags would count too few removals.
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
            "the configuration in force is a node's own, {file}: change and reload that, or repeat this with \
             `replace_file=true` (`--replace-file`), after which the resources of that file count no more"
        );
        return Err(ApiError::new(Kind::Conflict, detail));
    }
    Ok(())
}

/// A file that was cut off, or is another, must not end the watching of everything.
fn may_remove(there: usize, removed: &ResourceIds, wish: &Wish) -> Result<(), ApiError> {
    let gone = removed.count();
    let is_much = gone > 0 && (gone == there || gone > FEW.max(there / 10));
    if !is_much || wish.allow_removals || wish.dry_run {
        return Ok(());
    }
    let detail = format!(
        "it would remove {gone} of {there} resources of the configuration, and nothing was changed; if that is meant, \
         repeat it with `allow_removals=true` (`--allow-removals`)"
    );
    Err(ApiError::new(Kind::Conflict, detail))
}

fn overtaken(expected: u64, present: u64) -> ApiError {
    let detail = format!(
        "version {present} is in force, and not {expected}: somebody else was faster. Nothing was changed; look at what \
         has changed, and apply yours again"
    );
    ApiError::new(Kind::Conflict, detail)
}

/// Goes on where the client leaves: half a configuration is nobody's.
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
            // A shard that is led by nobody for a moment is no reason to leave half a configuration.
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
        let detail = "not every shard has it yet, and the rest follows by itself; see `bellwether config status`";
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

/// For nodes that read none.
pub(crate) fn reads_none(_: &Value) -> Result<AppliedConfig, Vec<Problem>> {
    let detail = "this node reads no configuration".to_owned();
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
