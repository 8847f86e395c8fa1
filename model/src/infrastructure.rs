//! An infrastructure of an IaaS platform: the resources that share an `infrastructure_id`, such as the check of a
//! cluster and its containers.

use uuid::Uuid;

use crate::{Labels, ResourceId};

/// The label with the UUID of a resource's infrastructure.
pub const ID_LABEL: &str = "infrastructure_id";
/// The label with the platform's name for its type, such as `nginx_cluster`. One member has it for all.
pub const TYPE_LABEL: &str = "infrastructure_type";

/// The namespace of derived UUIDs. It is the same for all clusters, so that they outlive a cluster.
const NAMESPACE: Uuid = Uuid::from_u128(0x6f1c_52b8_0d47_4e0a_9b63_27e5_c8a4_f913);
const ROOT_PREFIX: &str = "infrastructure:";

/// Returns the UUID in the label [`ID_LABEL`], or else a UUIDv5 of the resource's id.
#[must_use]
pub fn id_of(id: &ResourceId, labels: Option<&Labels>) -> Uuid {
    let labelled = labels.and_then(|labels| labels.get(ID_LABEL)?.parse().ok());
    labelled.unwrap_or_else(|| derive_uuid(id.as_str()))
}

/// Returns the UUID that stands for a name.
#[must_use]
pub fn derive_uuid(name: &str) -> Uuid {
    Uuid::new_v5(&NAMESPACE, name.as_bytes())
}

/// Returns the id of the root: the resource that a source declares for the infrastructure itself.
#[must_use]
pub fn root_id(source: &str, infrastructure: Uuid) -> ResourceId {
    ResourceId::from_natural(&format!("{ROOT_PREFIX}{source}:{infrastructure}"))
}

/// Returns true if the id is that of a [root](root_id).
#[must_use]
pub fn is_root(id: &ResourceId) -> bool {
    id.as_str().starts_with(ROOT_PREFIX)
}

/// Returns true if a resource with these labels belongs to an infrastructure.
#[must_use]
pub fn is_member(labels: &Labels) -> bool {
    labels.contains_key(ID_LABEL) || labels.contains_key(TYPE_LABEL)
}

/// Returns the type of the infrastructure with these members. If they disagree, the root decides, and then the lowest id.
#[must_use]
pub fn type_of<'a>(members: impl Iterator<Item = (&'a ResourceId, &'a Labels)>) -> Option<&'a str> {
    let typed = members.filter_map(|(id, labels)| Some((id, labels.get(TYPE_LABEL)?)));
    typed.min_by_key(|(id, _)| (!is_root(id), *id)).map(|(_, name)| &**name)
}
