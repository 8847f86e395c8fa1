//! Virtual machines and scale sets.

mod health;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use cloud::{
    CallError, Caller, CloudResource, ErrorClass, Kind, Listing, SharedCost, State, Usage,
    firewall::Interface,
    json::{items, text, time},
};
use model::HealthStatus;
use serde_json::Value;

use self::health::Health;
use crate::{
    graph::{self, type_of},
    metrics::metric_target,
    session::Session,
};

pub(crate) const MACHINE: &str = "microsoft.compute/virtualmachines";
pub(crate) const SET: &str = "microsoft.compute/virtualmachinescalesets";
/// A VM in a scale set with Uniform orchestration. These do not appear in VM lists.
pub(crate) const MEMBER: &str = "microsoft.compute/virtualmachinescalesets/virtualmachines";
const STATUS: &str = "microsoft.resourcehealth/availabilitystatuses";
const ANNOTATION: &str = "microsoft.resourcehealth/resourceannotations";
const UPDATES: &str = "microsoft.maintenance/updates";

/// Adds the VMs and scale sets in `rows` to a listing.
pub(crate) async fn add(
    session: &Session,
    caller: &Caller,
    listing: &mut Listing,
    rows: &[Value],
) -> Result<(), CallError> {
    let sets: Vec<&Value> = rows.iter().filter(|row| type_of(row) == SET).collect();
    let members = if sets.is_empty() {
        Ok(Vec::new())
    } else {
        graph::rows(session, caller, listing, "computeresources", &[MEMBER]).await
    };
    let members = listing.record(members);
    let machines: Vec<&Value> =
        rows.iter().filter(|row| type_of(row) == MACHINE).chain(members.iter().flatten()).collect();
    listing.mark_resources_listed();
    let reports = if machines.is_empty() {
        Ok(Vec::new())
    } else {
        graph::rows(session, caller, listing, "healthresources", &[STATUS, ANNOTATION]).await
    };
    let reports = listing.record(reports);
    let (health, now) = (reports.as_deref().map(by_machine), session.transport.http.clock.now());
    let updates = if machines.is_empty() {
        Ok(HashMap::new())
    } else {
        updates(session, caller, listing).await
    };
    let (updates, billed) = (listing.record(updates), billed_members(&machines));
    let mut in_sets = HashMap::<String, Vec<(bool, Option<HealthStatus>)>>::new();
    for machine in machines {
        let health = health
            .as_ref()
            .map(|all| all.get(&text(&machine["id"]).to_lowercase()).copied().unwrap_or_default());
        let unreported = || {
            listing.partial_error.clone().unwrap_or_else(|| {
                CallError::new(ErrorClass::Transient, "Resource Health does not report this VM")
            })
        };
        let state = health
            .ok()
            .and_then(|health| health::machine(machine, health, now))
            .ok_or_else(unreported)
            .and_then(|state| with_updates(state, machine, &updates));
        in_sets.entry(set_of(machine)).or_default().push((
            health::power_state(machine) == "running",
            state.as_ref().ok().map(State::status),
        ));
        let billed_with = is_billed_member(machine).then(|| {
            let set = set_of(machine);
            SharedCost { members: billed[&set], billed_as: set }
        });
        listing
            .resources
            .push(CloudResource { billed_with, ..to_resource(machine, state, &sets)? });
    }
    for set in sets {
        let own = in_sets.remove(&text(&set["id"]).to_lowercase()).unwrap_or_default();
        let state = members.as_ref().map(|_| health::set(set, &own)).map_err(CallError::clone);
        listing.resources.push(graph::to_resource(Kind::Group, None, set, state)?);
    }
    Ok(())
}

/// Returns the state that scheduled maintenance implies, by VM id. The name of a row is the id of its VM.
async fn updates(
    session: &Session,
    caller: &Caller,
    listing: &mut Listing,
) -> Result<HashMap<String, State>, CallError> {
    let rows = match graph::rows(session, caller, listing, "maintenanceresources", &[UPDATES]).await
    {
        // The permission is optional.
        Err(error) if error.cause == ErrorClass::Denied => Vec::new(),
        rows => rows?,
    };
    let entry = |row: &Value| {
        let states = items(&row["properties"]["value"]).iter().map(health::update);
        (text(&row["name"]).to_lowercase(), states.fold(State::default(), State::and))
    };
    Ok(rows.iter().map(entry).collect())
}

/// Adds scheduled maintenance to the state of a running VM. It must not outrank UNKNOWN or MAINTENANCE, nor end as
/// recovered because the VM gets another fault.
fn with_updates(
    state: State,
    machine: &Value,
    updates: &Result<HashMap<String, State>, CallError>,
) -> Result<State, CallError> {
    let is_ranked_lower =
        matches!(state.status(), HealthStatus::Unknown | HealthStatus::Maintenance);
    if is_ranked_lower || health::power_state(machine) != "running" {
        return Ok(state);
    }
    match updates {
        Ok(updates) => {
            let own = updates.get(&text(&machine["id"]).to_lowercase());
            Ok(state.and(own.cloned().unwrap_or_default()))
        }
        Err(error) if state.status() == HealthStatus::Healthy => Err(error.clone()),
        Err(_) => Ok(state),
    }
}

/// Returns true for a VM whose charges the bill assigns to its scale set.
fn is_billed_member(machine: &Value) -> bool {
    type_of(machine) == MEMBER && ["running", "stopped"].contains(&health::power_state(machine))
}

/// Counts the billed VMs of each scale set.
fn billed_members(machines: &[&Value]) -> HashMap<String, usize> {
    let mut counts = HashMap::new();
    for machine in machines.iter().filter(|machine| is_billed_member(machine)) {
        *counts.entry(set_of(machine)).or_default() += 1;
    }
    counts
}

/// Returns the newest availability status and annotation of each VM.
fn by_machine(reports: &[Value]) -> HashMap<String, Health<'_>> {
    let mut all = HashMap::<String, Health<'_>>::new();
    for report in reports {
        let (id, properties) = (text(&report["id"]).to_lowercase(), &report["properties"]);
        let of = id.split("/providers/microsoft.resourcehealth/").next().unwrap_or_default();
        let health = all.entry(of.to_owned()).or_default();
        let known =
            if type_of(report) == STATUS { &mut health.status } else { &mut health.annotation };
        if known
            .is_none_or(|known| time(&known["occurredTime"]) <= time(&properties["occurredTime"]))
        {
            *known = Some(properties);
        }
    }
    all
}

/// Returns the id of a VM's scale set, or an empty string.
fn set_of(machine: &Value) -> String {
    let id = text(&machine["id"]).to_lowercase();
    match id.rsplit_once("/virtualmachines/") {
        Some((set, _)) if type_of(machine) == MEMBER => set.to_owned(),
        _ => text(&machine["properties"]["virtualMachineScaleSet"]["id"]).to_lowercase(),
    }
}

fn to_resource(
    machine: &Value,
    state: Result<State, CallError>,
    sets: &[&Value],
) -> Result<CloudResource, CallError> {
    let (mut resource, properties) =
        (graph::to_resource(Kind::Instance, None, machine, state)?, &machine["properties"]);
    // VMs inherit the tags of their scale set, which may be the only ones they have.
    let own = set_of(machine);
    let set = sets.iter().find(|set| text(&set["id"]).eq_ignore_ascii_case(&own));
    resource.tags = Some(
        [set.map(|set| cloud::json::tags(&set["tags"])), resource.tags.take()]
            .into_iter()
            .flatten()
            .flatten()
            .collect(),
    );
    resource.add_attribute("size", text(&properties["hardwareProfile"]["vmSize"]));
    resource.set_provider_id(&format!("azure://{}", text(&machine["id"])));
    // The IP address would need a permission for network interfaces. Azure's DNS resolves this name in the network.
    resource.address = text(&properties["osProfile"]["computerName"]).to_owned();
    let storage = &properties["storageProfile"];
    let disks = std::iter::once(&storage["osDisk"]).chain(items(&storage["dataDisks"]));
    resource.depends_on = disks
        .filter_map(|disk| graph::id(Kind::Volume, None, text(&disk["managedDisk"]["id"])))
        .collect();
    resource.usage = match health::power_state(machine) {
        "running" => Usage::Used,
        "stopped" => Usage::StoppedButBilled,
        _ => Usage::Stopped,
    };
    let class = if type_of(machine) == MEMBER { MEMBER } else { MACHINE };
    resource.metric_target = (resource.usage == Usage::Used).then(|| cloud::MetricTarget {
        has_peak: true,
        ..metric_target(class, machine, &resource)
    });
    let interface = |id: &str| Interface { handle: id.to_owned(), ..Interface::default() };
    match items(&properties["networkProfile"]["networkInterfaces"]) {
        _ if class == MEMBER => resource.posture.interfaces.push(interface(&own)),
        [] => {
            let error = CallError::invalid_response("the VM has no network interface");
            resource.posture.exposures.push(Err(error));
        }
        listed => {
            resource
                .posture
                .interfaces
                .extend(listed.iter().map(|one| interface(text(&one["id"]))));
        }
    }
    Ok(resource)
}
