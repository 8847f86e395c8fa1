//! The response of `GET /api/v1/dependencies`.

use api_types::dependencies::{DependencyEndView, DependencyView};
use model::{ResourceId, ResourceSpec};

use super::links::{End, Link};

pub(super) fn dependency_view(
    link: &Link<'_>,
    owner: impl Fn(&ResourceId) -> Option<String>,
) -> DependencyView {
    let id = |spec: &ResourceSpec| spec.id.to_string();
    let view = |end: End<'_>| DependencyEndView {
        resource_id: end.resource().map(id),
        managed_by: end.resource().and_then(|spec| owner(&spec.id)),
        host_id: end.host.map(id),
        process: (!end.process.is_empty()).then(|| end.process.to_owned()),
    };
    DependencyView {
        client: view(link.client),
        server: view(link.server),
        address: link.address.map(|address| address.to_string()).unwrap_or_default(),
        connections: link.connections,
        status: link.status.as_str().to_owned(),
    }
}
