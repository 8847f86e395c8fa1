//! `SetMaintenance` and `DeclareMaintenance` in `meta`, `AdoptMaintenance` and `CoverViews` in a shard (SEMANTICS 18).
//!
//! `meta` assigns versions. A shard stores the highest version per name, including deletions, and applies the window to
//! the covered resources immediately or when it starts.

use std::{collections::BTreeSet, sync::Arc};

use model::{
    Millis, Owner, Resource, ResourceId, ShardTime, WallTime,
    health::Input,
    machine::MACHINE_RULES,
    maintenance::{Definition, Maintenance, Recurrence, ShardMaintenance, Span},
    pause,
    selector::Selector,
};

use super::{Context, changes, events, job, register};
use crate::{
    command::{
        DeclaredChange, KvFence, RecurringWindow, Rejection, Reply, ViewChange, WindowDeclaration,
    },
    state::{ChangeKind, Configured, FilterFields, MetaMaintenance},
    store::keys::Kind,
};

/// Maximum number of windows in `meta`, including deleted ones. At the limit the oldest ended or deleted window is
/// evicted; only a shard that was unavailable all that time could still need it.
pub(super) const MAX_WINDOWS: usize = 10_000;
/// A resource with an interval up to this needs no extra check when its maintenance ends.
const SHORT_INTERVAL: Millis = Millis::from_secs(10);
/// From this rules version on, a check that is running when maintenance ends is discarded, whatever its interval.
const RUNNING_CHECK_RULES: u32 = 8;
/// A shard's limit is higher, so that all of `meta`'s windows fit next to those that `meta` has evicted.
const MAX_WINDOWS_PER_SHARD: usize = 2 * MAX_WINDOWS;

/// `meta`: stores a window or its deletion under a new version. `within` is the caller's scope.
pub(super) fn set(
    context: &mut Context<'_>,
    name: &str,
    window: Option<&Maintenance>,
    recurrence: Option<&Recurrence>,
    within: &Selector,
) -> Reply {
    let present = context.state.meta_maintenance.get(name);
    if present.is_some_and(MetaMaintenance::is_declared) {
        return Reply::Rejected(Rejection::OwnedBy(Owner::Config));
    }
    if let Some(deleted) = present.filter(|held| held.window.is_none() && window.is_none()) {
        return Reply::Version(deleted.version);
    }
    let definition = window.map(|window| Definition {
        window: window.clone(),
        recurrence: recurrence.cloned(),
        within: within.clone(),
    });
    store(context, name, MetaMaintenance::new(definition))
}

/// `meta`: stores an entry under a new version, unless nothing else about it is new.
fn store(context: &mut Context<'_>, name: &str, mut entry: MetaMaintenance) -> Reply {
    let present = context.state.meta_maintenance.get(name);
    entry.version = present.map_or(0, |present| present.version);
    if present == Some(&entry) {
        return Reply::Version(entry.version);
    }
    let is_new = present.is_none();
    if is_new && entry.window.is_none() {
        return Reply::Rejected(Rejection::NotFound);
    }
    if is_new && context.state.meta_maintenance.len() >= MAX_WINDOWS && !evict_from_meta(context) {
        let full = format!(
            "the limit of {MAX_WINDOWS} active or scheduled maintenance windows is reached; delete one first"
        );
        return Reply::Rejected(Rejection::LimitReached(full));
    }
    entry.version = context.revision.0;
    context.put(context.keys.text(Kind::Maintenance, name), &entry);
    context.state.meta_maintenance.insert(name.to_owned(), entry);
    Reply::Version(context.revision.0)
}

/// `meta`: changes a window on behalf of the configuration, unless that has changed since the proposer read it.
pub(super) fn declare(context: &mut Context<'_>, declaration: &WindowDeclaration) -> Reply {
    let WindowDeclaration { config_version, name, change } = declaration;
    let active = context.state.config.as_ref().map_or(0, |config| config.version);
    if *config_version != active {
        return Reply::Rejected(Rejection::Version(active));
    }
    let present = context.state.meta_maintenance.get(name);
    let configured = present.and_then(|held| held.configured.clone());
    let entry = match (change, configured) {
        (DeclaredChange::Set(definition), None) => {
            let adopted = present.and_then(MetaMaintenance::definition).map(|it| (active, it));
            let configured = Some(Box::new(Configured { adopted }));
            MetaMaintenance {
                configured,
                ..MetaMaintenance::new(Some(Definition::clone(definition)))
            }
        }
        (DeclaredChange::Set(definition), configured @ Some(_)) => MetaMaintenance {
            configured,
            ..MetaMaintenance::new(Some(Definition::clone(definition)))
        },
        (DeclaredChange::End, configured @ Some(_)) => {
            MetaMaintenance { configured, ..MetaMaintenance::new(None) }
        }
        (DeclaredChange::Return, Some(configured)) => {
            MetaMaintenance::new(configured.adopted.map(|(_, definition)| definition))
        }
        (DeclaredChange::End | DeclaredChange::Return, None) => {
            return Reply::Rejected(Rejection::NotFound);
        }
    };
    store(context, name, entry)
}

/// `meta`: like [`set`], if the fence holds.
pub(super) fn set_fenced(
    context: &mut Context<'_>,
    name: &str,
    window: Option<&Maintenance>,
    fence: &KvFence,
) -> Reply {
    if context.state.kv.records.get(&fence.key) != Some(&fence.value) {
        return Reply::Rejected(Rejection::SourceReplaced);
    }
    set(context, name, window, None, &Selector::ALL)
}

/// `meta`: like [`set`], for a recurring window.
pub(super) fn set_recurring(
    context: &mut Context<'_>,
    RecurringWindow { window, recurrence }: &RecurringWindow,
    within: &Selector,
) -> Reply {
    set(context, &window.name, Some(window), Some(recurrence), within)
}

/// `meta`: moves a recurring window to another occurrence, unless a user has replaced or deleted it meanwhile.
pub(super) fn advance(
    context: &mut Context<'_>,
    name: &str,
    replaces: u64,
    (starts_at, ends_at): (WallTime, WallTime),
) -> Reply {
    let present = context.state.meta_maintenance.get(name).filter(|held| held.version == replaces);
    let Some(mut entry) = present.cloned() else { return Reply::Rejected(Rejection::NotFound) };
    let Some(window) = &mut entry.window else { return Reply::Rejected(Rejection::NotFound) };
    window.starts_at = starts_at;
    window.ends_at = ends_at;
    store(context, name, entry)
}

/// `meta`: gives the existing windows `machine: false`, so that an upgrade does not mute more than their authors chose.
///
/// Their versions stay. The shards need no new copies, because views are derived only from those of `meta`.
pub(super) fn limit_to_own_resources(context: &mut Context<'_>) {
    for (name, mut held) in context.state.meta_maintenance.clone() {
        let Some(window) = held.window.as_mut().filter(|window| window.covers_machines()) else {
            continue;
        };
        window.reach.skips_views = true;
        context.put(context.keys.text(Kind::Maintenance, &name), &held);
        context.state.meta_maintenance.insert(name, held);
    }
}

/// Evicts the oldest ended or deleted window from `meta`. Returns false if there is none.
fn evict_from_meta(context: &mut Context<'_>) -> bool {
    let wall = context.confirmed_wall();
    // The configuration would declare its window again.
    let over = |held: &MetaMaintenance| held.is_over(wall) && !held.is_declared();
    let windows = context.state.meta_maintenance.iter().filter(|(_, held)| over(held));
    let oldest = windows.min_by_key(|(_, held)| held.version).map(|(name, _)| name.clone());
    let Some(name) = oldest else { return false };
    context.state.meta_maintenance.remove(&name);
    context.delete(context.keys.text(Kind::Maintenance, &name));
    true
}

/// Evicts the oldest ended or deleted window from a shard.
fn evict_from_shard(context: &mut Context<'_>) {
    let now = context.now();
    let over =
        |held: &ShardMaintenance| held.window.as_ref().is_none_or(|(_, span)| span.ends <= now);
    let windows = context.state.maintenance.iter().filter(|(_, held)| over(held));
    let oldest = windows.min_by_key(|(_, held)| held.version).map(|(name, _)| name.clone());
    if let Some(name) = oldest {
        context.state.maintenance.remove(&name);
        context.delete(context.keys.text(Kind::Maintenance, &name));
    }
}

/// Shard: adopts a window, unless the shard already has this or a newer version.
pub(super) fn adopt(
    context: &mut Context<'_>,
    name: &str,
    version: u64,
    (window, within): (Option<&Maintenance>, &Selector),
) -> Reply {
    if context.state.window_version(name).is_some_and(|present| present >= version) {
        return Reply::Version(version);
    }
    if context.rules() >= 2 && !context.state.is_possible_version(version) {
        return Reply::Rejected(Rejection::LimitReached(format!(
            "invalid maintenance window version {version}"
        )));
    }
    let held = &context.state.maintenance;
    if held.len() >= MAX_WINDOWS_PER_SHARD && !held.contains_key(name) {
        evict_from_shard(context);
    }
    schedule(context, name, version, (window, within));
    refresh_all(context);
    Reply::Version(version)
}

/// Shard: schedules the windows again, because the pause that ended at `pause_end` came from a wrong clock and made
/// them start or end early.
pub(super) fn reschedule(context: &mut Context<'_>, pause_end: ShardTime) {
    let wall = context.leader_clock();
    for (name, held) in context.state.maintenance.clone() {
        let Some((window, span)) = &held.window else { continue };
        // The end of a window that began under the wrong clock may be just as wrong.
        let began_since = window.starts_at.0 == 0 && span.starts >= pause_end;
        if window.ends_at > wall && !began_since {
            schedule(context, &name, held.version, (Some(window), &held.within));
        }
    }
    refresh_all(context);
}

/// Stores a window with its span in shard time, and sets its timers.
fn schedule(
    context: &mut Context<'_>,
    name: &str,
    version: u64,
    (window, within): (Option<&Maintenance>, &Selector),
) {
    let (now, wall) = (context.now(), context.leader_clock());
    let previous = context.state.maintenance.get(name).zip(window);
    let views = previous.map(|(held, next)| retained_views(held, next, now)).unwrap_or_default();
    let window = window.map(|window| {
        let span = Span::accepted(window, now, wall);
        (window.clone(), span)
    });
    let stored = ShardMaintenance { version, window, within: within.clone(), views };
    context.put(context.keys.text(Kind::Maintenance, name), &stored);
    let previous = context.state.maintenance.insert(name.to_owned(), stored.clone());
    // Remove the old window's timers. A restarted replica would not have them, and the replicas would evaluate in
    // different orders.
    let moments =
        |held: &ShardMaintenance| held.window.as_ref().map(|(_, span)| [span.starts, span.ends]);
    for at in previous.as_ref().and_then(moments).into_iter().flatten() {
        context.state.timers.remove_window(name, at);
    }
    for at in moments(&stored).into_iter().flatten().filter(|at| *at > now) {
        context.state.timers.add_window(name, at);
    }
}

/// Returns the views that a window passes on to its next version, until the shard's leader has derived them again. An
/// extended window must not uncover them meanwhile, and a reused name must not cover those of other machines.
fn retained_views(
    held: &ShardMaintenance,
    next: &Maintenance,
    now: ShardTime,
) -> BTreeSet<ResourceId> {
    let goes_on = held.window.as_ref().is_some_and(|(window, span)| {
        span.contains(now)
            || window.selector == next.selector && window.resource_ids == next.resource_ids
    });
    if goes_on && next.covers_machines() { held.views.clone() } else { BTreeSet::new() }
}

/// Shard: changes the resources that a window covers through their machines.
pub(super) fn cover_views(context: &mut Context<'_>, change: &ViewChange) -> Reply {
    let ViewChange { name, version, added, removed } = change;
    let is_current = |held: &&ShardMaintenance| {
        held.version == *version
            && held.window.as_ref().is_some_and(|(window, _)| window.covers_machines())
    };
    let Some(mut held) = context.state.maintenance.get(name).filter(is_current).cloned() else {
        return Reply::Rejected(Rejection::NotFound);
    };
    held.views.extend(added.iter().filter(|id| context.resource(id).is_some()).cloned());
    for id in removed {
        held.views.remove(id);
    }
    context.put(context.keys.text(Kind::Maintenance, name), &held);
    context.state.maintenance.insert(name.clone(), held);
    for id in added.iter().chain(removed) {
        if let Some(resource) = context.resource(id).cloned() {
            refresh(context, resource);
        }
    }
    Reply::Done
}

/// Re-evaluates every resource that a window covers, when the window starts or ends.
pub(super) fn refresh_window(context: &mut Context<'_>, name: &str) {
    let Some(held) = context.state.maintenance.get(name).cloned() else { return };
    let covered: Vec<_> = context
        .state
        .resources
        .values()
        .filter(|resource| held.covers(resource.id(), resource.spec.all_labels()))
        .cloned()
        .collect();
    for resource in covered {
        refresh(context, resource);
    }
}

fn refresh_all(context: &mut Context<'_>) {
    let all: Vec<_> = context.state.resources.values().cloned().collect();
    for resource in all {
        refresh(context, resource);
    }
}

/// Updates one resource to match the active windows.
pub(super) fn refresh(context: &mut Context<'_>, resource: Arc<Resource>) -> Arc<Resource> {
    let wanted = context.state.window_for(&resource).map(str::to_owned);
    if wanted.as_deref() == resource.state.health.maintenance() {
        return resource;
    }
    let mut resource = (*resource).clone();
    let is_probed = resource.spec.check.is_probed();
    let was_paused = is_probed && pause::stops_check(&resource, context.rules());
    // No report was expected during a pause, so the deadline starts anew.
    if resource.spec.check.ttl().is_some() && pause::stops_check(&resource, context.rules()) {
        resource.state.heard = context.now();
        job::restart(context, &mut resource);
    }
    let awaits_source = context.rules() >= MACHINE_RULES
        && resource.spec.check.feed().is_some()
        && !resource.state.health.is_paused();
    let input = match wanted {
        Some(name) => Input::MaintenanceBegan(name),
        None if context.rules() >= 2 && is_probed || awaits_source => Input::MaintenanceOver,
        // A job cannot be run on demand, so its last report counts.
        None => Input::MaintenanceEnded,
    };
    // With a new schedule, the first check is not hours away, and a resumed resource is not stale before it.
    let awaits_check = is_probed && input == Input::MaintenanceOver;
    let checks_soon = was_paused || awaits_check && needs_new_schedule(context, &resource);
    let previous = FilterFields::of(&resource);
    if checks_soon {
        register::start_epoch(context, &mut resource);
    }
    let row = events::evaluate(context, resource, input);
    let leaves_agent = row.spec.probe_agent.is_some() && pause::stops_check(&row, context.rules());
    // The status may not have changed, so a `Declared` change notifies the resource's actor and agent.
    if checks_soon || leaves_agent {
        changes::record(context, ChangeKind::Declared, &row, Some(previous), None);
    }
    row
}

/// A check that began during maintenance may have seen the planned outage. A new schedule rejects its result.
fn needs_new_schedule(context: &Context<'_>, resource: &Resource) -> bool {
    let ledger = &resource.state.ledger;
    let is_running = ledger.next() < ledger.epoch().first_at_or_after(context.now());
    resource.spec.interval > SHORT_INTERVAL || is_running && context.rules() >= RUNNING_CHECK_RULES
}
