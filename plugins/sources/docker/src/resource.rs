//! Builds the resource of a container, and that of the check which its labels request.
//!
//! Invariant: a spec contains nothing that changes while the container runs, so a sample never declares it again.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use kit::{
    annotations::{
        Overrides,
        check::{self, Address},
    },
    source::{DiscoveredResource, ResourceLookup},
};
use model::{
    Labels, ResourceId, ResourceSpec, ResourceType,
    change::Runtime,
    facts::RunState,
    observation::{Fault, SourceObservation},
    outcome::sanitize,
    redact,
    selector::{is_label_key, is_label_value},
    spec::MAX_PARENTS,
};

use crate::{
    container::Container,
    health::{Rules, warning},
    inherited::{EXPECTED, NOT_BACK},
    source::{FEED, Settings},
};

const DEPENDS_ON: &str = "com.docker.compose.depends_on";
/// A container that has not started is not a new resource; it is looked up again after this time.
const START_WAIT: Duration = Duration::from_secs(60);

/// The container of each resource, by identity.
pub(crate) type Chosen<'a> = BTreeMap<String, &'a Container>;

/// Returns the resources of a container. `previous` has those that were last published.
pub(crate) fn build(
    settings: &Settings,
    rules: &Rules<'_>,
    chosen: &Chosen<'_>,
    previous: &BTreeMap<ResourceId, ResourceLookup>,
) -> Vec<(ResourceId, ResourceLookup)> {
    let (container, identity) = (rules.container, rules.container.identity());
    let id = settings.local.id("container", &identity);
    let mut overrides = Overrides::read("label", container.labels(), &id);
    if overrides.ignored {
        return Vec::new();
    }
    let spec = spec(settings, container, id, |known| {
        overrides.parents(known.into_iter().chain(compose_parents(settings, container, chosen)))
    });
    let check_id = settings.local.id("container-check", &identity);
    let check = if container.is_running() {
        let requested =
            check::read("label", container.labels(), || address(container), settings.kinds);
        let requested = requested.map_err(|error| overrides.errors.push(error)).ok().flatten();
        requested.map(|requested| check_of(settings, &spec, check_id.clone(), requested))
    } else {
        // It has no address now. The check continues with the last one, and is suppressed by the container.
        let is_requested = container.labels().contains_key(check::CHECK);
        let last = || previous.get(&check_id).cloned().unwrap_or(ResourceLookup::Unknown);
        (is_requested && !rules.has_completed()).then(last)
    };
    let (observation, _) = overrides.apply((observe(settings, rules), None), rules.now);
    let found = DiscoveredResource {
        spec,
        sighting: observation.sanitized(),
        recheck_after: None,
        settle_time: (container.is_waiting() && !settings.policy.is_required(container.name()))
            .then_some(START_WAIT),
        machine: None,
    };
    let own = (found.spec.id.clone(), ResourceLookup::Present(Box::new(found)));
    std::iter::once(own).chain(check.map(|check| (check_id, check))).collect()
}

/// Applies the source's policy to the result of the rules.
fn observe(settings: &Settings, rules: &Rules<'_>) -> SourceObservation {
    let container = rules.container;
    let mut observation = rules.evaluate();
    observation.faults.retain(|fault| settings.policy.is_enabled(&fault.name));
    let is_down = !container.is_running() && container.error.is_none();
    if is_down && settings.policy.is_required(container.name()) {
        observation.faults.extend(warning("required", "it is required, but not running").faults);
    }
    if container.should_return(rules.now) {
        observation.faults.push(Fault::new(EXPECTED, ""));
    }
    observation
}

/// Returns the resource of a container that was lost during a gap in the watch.
pub(crate) fn vanished(spec: &ResourceSpec) -> (ResourceId, ResourceLookup) {
    let reason = "gone since its machine, daemon or monitor was down; \
                  create it again, or add its name to the source's `optional`";
    absent(spec.clone(), warning(NOT_BACK, reason))
}

/// Returns the resource of a required container that does not exist.
pub(crate) fn required(settings: &Settings, name: &str) -> (ResourceId, ResourceLookup) {
    let identity = (settings.local.id("container", name), ResourceType::Container);
    let spec = settings.local.discovered(identity, (name, FEED), &Labels::default());
    absent(spec, warning("required", "it is required, but no monitored container has this name"))
}

fn absent(spec: ResourceSpec, mut sighting: SourceObservation) -> (ResourceId, ResourceLookup) {
    sighting.metrics.facts_mut().run_state = Some(RunState::Stopped);
    let found = DiscoveredResource {
        spec,
        sighting,
        recheck_after: None,
        settle_time: None,
        machine: None,
    };
    (found.spec.id.clone(), ResourceLookup::Present(Box::new(found)))
}

fn spec(
    settings: &Settings,
    container: &Container,
    id: ResourceId,
    parents: impl FnOnce(Vec<ResourceId>) -> Vec<ResourceId>,
) -> ResourceSpec {
    let name: String = sanitize(container.name()).chars().take(200).collect();
    let identity = (id, ResourceType::Container);
    let mut spec = settings.local.discovered(identity, (&name, FEED), &labels(container));
    spec.namespace = container.service().map(|(project, _)| project.chars().take(100).collect());
    spec.depends_on = parents(std::mem::take(&mut spec.depends_on));
    spec.runtime = runtime(container).map(Box::new);
    spec
}

/// Returns `None` until the container has been inspected.
fn runtime(container: &Container) -> Option<Runtime> {
    let image = Some(&container.inspected.config.image).filter(|name| !name.is_empty())?;
    let runtime = Runtime {
        images: vec![image.clone()],
        revision: container.inspected.image.clone(),
        container_id: Some(container.listed.id.clone()),
        address: address(container).ok().filter(|_| container.is_running()).map(|own| own.host),
    };
    Some(runtime.sanitized())
}

/// Returns the container's labels and `image`. Proxies such as Traefik read credentials from labels, so those that
/// look like secrets are left out, and URLs are redacted.
fn labels(container: &Container) -> Labels {
    let own = container.labels().iter().map(|(key, value)| (key, value.as_ref()));
    let image = Some(container.inspected.config.image.as_str()).filter(|name| !name.is_empty());
    let all = own.chain(image.map(|name| ("image", name)));
    let public = all.filter(|(key, _)| is_label_key(key) && !redact::is_secret(key));
    let redacted = public.map(|(key, value)| (key, redact::url(value).into_boxed_str()));
    redacted.filter(|(_, value)| is_label_value(value)).collect()
}

/// Returns all replicas of the services in a label such as `db:service_healthy:false,cache:service_started:false`.
fn compose_parents(
    settings: &Settings,
    container: &Container,
    chosen: &Chosen<'_>,
) -> Vec<ResourceId> {
    let Some((project, own)) = container.service() else { return Vec::new() };
    let entries = container.label(DEPENDS_ON).unwrap_or_default().split(',');
    let services = entries.filter_map(|entry| entry.trim().split(':').next());
    // `;` follows `:`, so the range has all identities with this prefix.
    let replicas =
        |service| chosen.range(format!("{project}:{service}:")..format!("{project}:{service};"));
    let parents = services.filter(|service| *service != own).flat_map(replicas).take(MAX_PARENTS);
    parents.map(|(identity, _)| settings.local.id("container", identity)).collect()
}

fn address(container: &Container) -> Result<Address, &'static str> {
    let networks = container.inspected.network_settings.networks.values().flatten();
    let own = networks.filter_map(|network| network.address.parse::<IpAddr>().ok()).next();
    let is_on_host = container.inspected.host_config.network_mode == "host";
    let host = own.or(is_on_host.then_some(IpAddr::from([127, 0, 0, 1])));
    let host = host.ok_or("the container has no IPv4 address")?;
    Ok(Address { host: host.to_string(), port: None })
}

/// The check does not depend on the source: an application that is down during a daemon's outage has its own cause.
fn check_of(
    settings: &Settings,
    of: &ResourceSpec,
    id: ResourceId,
    requested: ResourceSpec,
) -> ResourceLookup {
    let source = &settings.local.spec;
    let parents = std::iter::once(&of.id).chain(&of.depends_on).filter(|id| **id != source.id);
    ResourceLookup::Checked(Box::new(ResourceSpec {
        id,
        name: of.name.clone(),
        namespace: of.namespace.clone(),
        labels: of.labels.clone(),
        region: of.region.clone(),
        depends_on: parents.take(MAX_PARENTS).cloned().collect(),
        depends_on_any: of.depends_on_any.clone(),
        probe_agent: source.probe_agent.clone(),
        ..requested
    }))
}
