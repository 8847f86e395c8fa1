//! The `status_pages` section, which decides which resources are public and under which names.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use jiff::tz::TimeZone;
use model::{
    Labels, Resource, ResourceId, ResourceSpec,
    decode::{resource_id, word},
    kind::{Key, Table, ValueType},
    selector::{MAX_SELECTOR, Selector},
    short_name,
    uptime::RemovedResource,
};
use raft::Shards;
use series::Scope;

/// Maximum number of components of a page.
pub const MAX_COMPONENTS: usize = 200;
const MAX_MEMBERS: usize = 1_000;
const NAME_LABEL: &str = "public_name";

const COMPONENT_KEYS: &[Key] = &[
    Key::new("name", ValueType::Text(100), "Public name of the component.").required(),
    Key::new(
        "resources",
        ValueType::List(MAX_MEMBERS, &ValueType::Text(200)),
        "Ids or short names of its resources.",
    ),
    Key::new("selector", ValueType::Text(MAX_SELECTOR), "Label selector for its resources."),
];

const PAGE_KEYS: &[Key] = &[
    Key::new("name", ValueType::Text(63), "Name in the URL, `/status/NAME`.").required(),
    Key::new("title", ValueType::Text(200), "Heading of the page. Defaults to `name`."),
    Key::new("description", ValueType::Body(2_000), "Plain text below the heading."),
    Key::new(
        "selector",
        ValueType::Text(MAX_SELECTOR),
        "Label selector for resources to show, each under its label `public_name` or else its name.",
    ),
    Key::new(
        "components",
        ValueType::List(MAX_COMPONENTS, &ValueType::Object(COMPONENT_KEYS)),
        "Rows of the page, in order, each with one or more resources.",
    ),
    Key::new("time_zone", ValueType::Text(64), "Time zone of the page's days and times.")
        .defaults_to("UTC"),
    Scope::KEY,
];

/// The settings of one status page.
#[derive(Debug, Clone)]
pub struct StatusPage {
    pub(crate) name: String,
    pub(crate) title: String,
    pub(crate) description: String,
    pub(crate) zone: TimeZone,
    pub(crate) scope: Scope,
    selector: Option<Selector>,
    components: Vec<ComponentSettings>,
}

#[derive(Debug, Clone)]
struct ComponentSettings {
    name: String,
    ids: BTreeSet<ResourceId>,
    selector: Option<Selector>,
}

impl ComponentSettings {
    fn includes(&self, resolved: &Component, id: &ResourceId, labels: &Labels) -> bool {
        resolved.ids.contains(id) || self.selector.as_ref().is_some_and(|one| one.matches(labels))
    }

    /// Returns the component with its ids resolved, and still without members.
    fn resolve(&self, exists: impl Fn(&ResourceId) -> bool) -> Component {
        let mut component = Component::new(self.name.clone(), Vec::new());
        for given in &self.ids {
            let id = short_name::resolve(given, &exists);
            if id.is_none() {
                component.missing.push(given.clone());
            }
            component.ids.insert(id.unwrap_or_else(|| given.clone()));
        }
        component
    }
}

/// A row of a page, with the resources that it currently has.
pub(crate) struct Component {
    pub(crate) name: String,
    pub(crate) members: Vec<Arc<Resource>>,
    /// The ids that its settings list, with short names resolved.
    ids: BTreeSet<ResourceId>,
    /// Those of them that the page cannot find.
    pub(crate) missing: Vec<ResourceId>,
}

impl Component {
    fn new(name: String, members: Vec<Arc<Resource>>) -> Self {
        Self { name, members, ids: BTreeSet::new(), missing: Vec::new() }
    }
}

impl StatusPage {
    /// The declaration of the section.
    pub const KEY: Key = Key::new(
        "status_pages",
        ValueType::List(50, &ValueType::Object(PAGE_KEYS)),
        "Public status pages, which need no sign-in.",
    );

    /// Decodes the section from the table that contains [`Self::KEY`].
    #[must_use]
    pub fn decode_all(root: &Table<'_>) -> Vec<Self> {
        let mut names = BTreeSet::new();
        root.each(Self::KEY.name, |table| Self::decode(table, &mut names))
    }

    fn decode(table: &Table<'_>, names: &mut BTreeSet<String>) -> Option<Self> {
        let name = unique_name(table, names)?;
        if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            table.problem("name", "expected only A-Z a-z 0-9 _ -, because it is part of the URL; the heading is `title`");
        }
        let zone = table.parse("time_zone", |value| {
            TimeZone::get(&word(value)?)
                .map_err(|_| "expected a time zone such as Europe/Berlin".to_owned())
        });
        let mut names = BTreeSet::new();
        let components = table.each("components", |table| {
            Some(ComponentSettings {
                name: unique_name(table, &mut names)?,
                ids: table.list("resources", |_, id| resource_id(id)).into_iter().collect(),
                selector: selector(table, "resources"),
            })
        });
        Some(Self {
            title: table.get("title").unwrap_or_else(|| name.clone()),
            name,
            description: table.value("description"),
            zone: zone.unwrap_or(TimeZone::UTC),
            scope: Scope::decode(table),
            selector: selector(table, "components"),
            components,
        })
    }

    /// Returns the name in its URL.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the selectors of the page and of its components that match none of these resources in its scope.
    #[must_use]
    pub fn unmatched_selectors(&self, specs: &[&ResourceSpec]) -> Vec<&Selector> {
        let is_unmatched = |selector: &&Selector| {
            let mut in_scope = specs.iter().filter(|spec| self.scope.selector().contains(spec));
            !in_scope.any(|spec| selector.matches(&spec.labels))
        };
        let of_components = self.components.iter().filter_map(|one| one.selector.as_ref());
        self.selector.iter().chain(of_components).filter(is_unmatched).collect()
    }

    /// Returns the components from the local replicas, and warnings for operators, which are not public.
    pub(crate) fn resolve(&self, shards: &Shards) -> (Vec<Component>, Vec<String>) {
        let exists = |id: &ResourceId| {
            shards.local_resource(id).is_some_and(|row| self.scope.selector().contains(&row.spec))
        };
        let mut all: Vec<_> = self.components.iter().map(|one| one.resolve(exists)).collect();
        let (mut named, mut unnamed) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::new());
        let rows = shards.shard_ids().flat_map(|shard| shards.local_resources_with_overlay(shard));
        for row in rows.filter(|row| self.scope.selector().contains(&row.spec)) {
            let mut is_listed = false;
            for (settings, component) in self.components.iter().zip(&mut all) {
                if settings.includes(component, row.id(), &row.spec.labels) {
                    component.members.push(Arc::clone(&row));
                    is_listed = true;
                }
            }
            if is_listed || !self.selects(&row.spec.labels) {
                continue;
            }
            if let Some(name) = public_name(&row) {
                named.entry(name).or_default().push(row);
            } else {
                unnamed.insert(row.id().clone(), row);
            }
        }
        for component in &mut all {
            component.members.extend(named.remove(&component.name).unwrap_or_default());
        }
        all.extend(named.into_iter().map(|(name, members)| Component::new(name, members)));
        let taken: BTreeSet<_> = all.iter().map(|one| one.name.clone()).collect();
        let numbered = (1..).map(|n| format!("Service {n}")).filter(|name| !taken.contains(name));
        let mut warnings = Vec::new();
        for ((id, row), name) in unnamed.into_iter().zip(numbered).take(MAX_COMPONENTS + 1) {
            warnings.push(format!("{id} is shown as {name:?}, because its name may be an address or an id; set its label `{NAME_LABEL}`"));
            all.push(Component::new(name, vec![row]));
        }
        apply_limits(&mut all, &mut warnings);
        for id in all.iter().flat_map(|one| &one.missing).take(MAX_COMPONENTS) {
            let suggestion = short_name::suggestion(&short_name::candidates(id, exists));
            warnings.push(format!("there is no resource {id}{suggestion}"));
        }
        (all, warnings)
    }

    /// Returns the indexes of the resolved components to which a removed resource belonged. Its name is not retained,
    /// so without a public name it belongs to `successors`, the components that have its id now.
    pub(crate) fn former_owners(
        &self,
        removed: &RemovedResource,
        resolved: &[Component],
        successors: &[usize],
    ) -> Vec<usize> {
        let RemovedResource { id, labels, .. } = removed;
        if !removed.all_labels().is_within(self.scope.selector()) {
            return Vec::new();
        }
        let listed: Vec<_> = (0..self.components.len())
            .filter(|&index| self.components[index].includes(&resolved[index], id, labels))
            .collect();
        if !listed.is_empty() || !self.selects(labels) {
            return listed;
        }
        let Some(name) = name_label(labels) else { return successors.to_vec() };
        resolved.iter().position(|one| one.name == name).into_iter().collect()
    }

    fn selects(&self, labels: &Labels) -> bool {
        self.selector.as_ref().is_some_and(|one| one.matches(labels))
    }
}

fn apply_limits(all: &mut Vec<Component>, warnings: &mut Vec<String>) {
    if all.is_empty() {
        warnings.push("the selector matches no resource".to_owned());
    } else if all.len() > MAX_COMPONENTS {
        all.truncate(MAX_COMPONENTS);
        warnings.push(format!("only the first {MAX_COMPONENTS} components are shown"));
    }
    for Component { name, members, .. } in all {
        if members.is_empty() {
            warnings.push(format!("the component {name:?} has no resources"));
        } else if members.len() > MAX_MEMBERS {
            members.truncate(MAX_MEMBERS);
            warnings.push(format!("only {MAX_MEMBERS} resources of the component {name:?} count"));
        }
    }
}

/// Resources are often named after their host or URL, so such a name is published only through the label.
fn public_name(row: &Resource) -> Option<String> {
    let own = Some(row.spec.name.as_str()).filter(|name| !may_be_address(name) && !may_be_id(name));
    name_label(&row.spec.labels).or(own).map(str::to_owned)
}

fn name_label(labels: &Labels) -> Option<&str> {
    labels.get(NAME_LABEL).map(|name| name.trim()).filter(|name| !name.is_empty())
}

/// Also recognizes an IPv4 address with other separators, as in `ip-10-0-0-7`.
fn may_be_address(name: &str) -> bool {
    let numbers = name.split(['-', '_']).filter(|part| part.parse::<u8>().is_ok());
    name.contains(['.', ':', '/', '@']) || numbers.count() >= 4
}

/// Recognizes generated names, such as instance ids, UUIDs, account and serial numbers, and the hashes in pods' names.
fn may_be_id(name: &str) -> bool {
    let is_hexadecimal = |part: &str| part.chars().all(|c| c.is_ascii_hexdigit());
    let is_generated = |part: &str| {
        let digits = part.chars().filter(char::is_ascii_digit).count();
        let numbers = part.split(char::is_alphabetic).filter(|number| !number.is_empty()).count();
        // Kubernetes omits the vowels from its random suffixes.
        let has_vowel = part.contains(|c| "aeiouAEIOU".contains(c));
        digits >= 6
            || numbers >= 3
            || (part.len() >= 8 && digits > 0 && (is_hexadecimal(part) || !has_vowel))
    };
    let mut parts = name.split(|c: char| !c.is_ascii_alphanumeric());
    let is_mac_address =
        parts.clone().filter(|part| part.len() == 2 && is_hexadecimal(part)).count() >= 6;
    is_mac_address || parts.any(is_generated)
}

fn unique_name(table: &Table<'_>, names: &mut BTreeSet<String>) -> Option<String> {
    let name: String = table.get("name")?;
    if !names.insert(name.clone()) {
        table.problem("name", format!("{name:?} is used twice"));
    }
    Some(name)
}

/// Decodes `selector`, which is required unless the key `alternative` is set.
fn selector(table: &Table<'_>, alternative: &str) -> Option<Selector> {
    if table.raw("selector").is_none() && table.raw(alternative).is_none() {
        table.reject(format!("set `selector`, `{alternative}` or both"));
    }
    table.parse("selector", |value| {
        let selector = word(value)?.parse::<Selector>().map_err(|reason| reason.to_string())?;
        if selector.is_empty() {
            return Err(
                "an empty selector would publish every resource; write one such as public=yes"
                    .to_owned(),
            );
        }
        Ok(selector)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_names_count_as_ids_and_product_names_do_not() {
        for id in [
            "vol-049df61146c4d7901",
            "i-dcbafe1a",
            "c9a646d3-9c61-4cb7-bfcd-ee2522c8f633",
            "account 210987654321",
            "cart-5bxwqkzv8-tq2zl",
            "01ARZ3NDEKTSV4RRFFQ69G5FAV",
            "a4-5e-60-c1-0b-ff",
        ] {
            assert!(may_be_id(id), "{id}");
        }
        for name in [
            "Office365",
            "eu-west-1",
            "S3",
            "k8s-api",
            "B2B portal",
            "Windows2019",
            "web01",
            "Café",
        ] {
            assert!(!may_be_id(name), "{name}");
        }
    }
}
