//! `SourceService`.

use api_types::v1::{self, source_service_server::SourceService};
use tonic::{Request, Response, Status};

use super::{
    convert::{self, stamped},
    encode, guard,
};
use crate::{
    query::Query,
    sources::{self, Source},
    state::ApiState,
};

/// Implementation of `SourceService`.
pub(super) struct Sources(pub(super) ApiState);

#[tonic::async_trait]
impl SourceService for Sources {
    async fn list_sources(
        &self,
        request: Request<v1::ListSourcesRequest>,
    ) -> Result<Response<v1::ListSourcesResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let message = request.into_inner();
        guard::run_memory_intensive(
            api,
            Box::pin(async {
                let pairs = [
                    convert::consistency_param(message.consistency)?,
                    convert::partial(message.allow_partial),
                ];
                let (stamp, found) = sources::all(api, Query::of(pairs)).await?;
                let sources = found.iter().map(to_proto).collect();
                Ok(stamped(v1::ListSourcesResponse { sources }, &stamp))
            }),
        )
        .await
    }
}

fn to_proto(source: &Source) -> v1::Source {
    let (spec, state) = (&source.row.resource.spec, &source.row.resource.state);
    let counts = source.resources.iter();
    v1::Source {
        name: spec.name.clone(),
        kind: spec.check.kind().to_owned(),
        resource_id: spec.id.to_string(),
        health_status: encode::health(source.row.resource.status()).into(),
        reason: state.health.reason(),
        last_updated: Some(encode::timestamp(state.last_updated)),
        resources: counts.map(|(status, count)| (status.to_string(), *count)).collect(),
        metrics: Some(encode::metrics(&state.metrics)),
    }
}
