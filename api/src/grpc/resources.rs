//! `ResourceService`.

mod observations;

use api_types::v1::{
    self, put_resource_request::Precondition as RequestPrecondition,
    resource_service_server::ResourceService,
};
use model::{Kinds, cursor::Cursor, event::ClusterIdentity};
use raft::{DeclareOutcome, Precondition};
use serde_json::json;
use tonic::{Request, Response, Status, Streaming};

use super::{
    convert::{self, stamped},
    document, encode,
    error::with_headers,
    guard,
    watch::{Messages, StallGuardedStream},
};
use crate::{
    events::{self, EventPage},
    headers::Stamp,
    layer::{BUFFERED_READ_BYTES, reserve_memory},
    limits::Limits,
    query,
    resources::{self, Declared, PagePosition, ResourceList},
    state::ApiState,
    watch,
};

/// Implementation of `ResourceService`.
pub(super) struct Resources(pub(super) ApiState);

#[tonic::async_trait]
impl ResourceService for Resources {
    type WatchResourcesStream = StallGuardedStream;

    async fn get_resource(
        &self,
        request: Request<v1::GetResourceRequest>,
    ) -> Result<Response<v1::GetResourceResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let message = request.into_inner();
        guard::run_bounded(Box::pin(async {
            let id = convert::resource_id(&message.resource_id)?;
            let consistency = convert::consistency(message.consistency)?;
            let (stamp, row) = resources::find(api, &id, consistency).await?;
            let resource = Some(encode::resource(&row, api.kinds()));
            Ok(stamped(v1::GetResourceResponse { resource }, &stamp))
        }))
        .await
    }

    async fn list_resources(
        &self,
        request: Request<v1::ListResourcesRequest>,
    ) -> Result<Response<v1::ListResourcesResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let message = request.into_inner();
        guard::run_memory_intensive(
            api,
            Box::pin(async {
                let mut pairs = vec![
                    convert::consistency_param(message.consistency)?,
                    convert::partial(message.allow_partial),
                    convert::number("limit", message.page_size.into()),
                    ("continue", message.page_token),
                ];
                pairs.extend(convert::filter(message.filter)?);
                let resource_list = resources::read_page(api, query::Query::of(pairs)).await;
                let resource_list =
                    resource_list.map_err(|error| error.map_pointers(convert::list_field))?;
                let stamp = resource_list.stamp.clone();
                Ok(stamped(page(resource_list, api.kinds()), &stamp))
            }),
        )
        .await
    }

    async fn put_resource(
        &self,
        request: Request<v1::PutResourceRequest>,
    ) -> Result<Response<v1::PutResourceResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let (metadata, _, message) = request.into_parts();
        guard::run_bounded(Box::pin(async {
            let id = convert::resource_id(&message.resource_id)?;
            let key = convert::key(&metadata)?;
            let body = document::to_json(message.declaration.unwrap_or_default());
            let expected = precondition(message.precondition).into();
            let declared = resources::declare(api, &id, expected, &key, &body, None).await;
            let named = |pointer: &str| convert::field_path("declaration", pointer);
            let declared = declared.map_err(|error| error.map_pointers(named))?;
            let Declared { outcome, row, headers } = declared;
            let resource = Some(encode::resource(&row, api.kinds()));
            let created = outcome == DeclareOutcome::Created;
            let change = encode::change(outcome).into();
            Ok(with_headers(v1::PutResourceResponse { resource, created, change }, &headers))
        }))
        .await
    }

    async fn delete_resource(
        &self,
        request: Request<v1::DeleteResourceRequest>,
    ) -> Result<Response<v1::DeleteResourceResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let (metadata, _, message) = request.into_parts();
        guard::run_bounded(Box::pin(async {
            let id = convert::resource_id(&message.resource_id)?;
            let key = convert::key(&metadata)?;
            let expected =
                precondition(message.if_generation.map(RequestPrecondition::IfGeneration)).into();
            let headers = resources::remove(api, &id, expected, &key).await?;
            Ok(with_headers(v1::DeleteResourceResponse {}, &headers))
        }))
        .await
    }

    async fn push_observations(
        &self,
        request: Request<Streaming<v1::PushObservationsRequest>>,
    ) -> Result<Response<v1::PushObservationsResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let taken = observations::ingest(api, request.into_inner()).await?;
        Ok(stamped(taken, &Stamp::local(api.local_revision())))
    }

    async fn watch_resources(
        &self,
        request: Request<v1::WatchResourcesRequest>,
    ) -> Result<Response<Self::WatchResourcesStream>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let _memory_guard = reserve_memory(api, BUFFERED_READ_BYTES)?;
        let message = request.into_inner();
        let mut pairs = convert::filter(message.filter)?;
        pairs.push(("cursor", message.cursor));
        let mut query = query::Query::of(pairs);
        let cursor = query.take("cursor", str::parse::<Cursor>);
        let filter = query::filter(&mut query);
        query.finish().map_err(|error| error.map_pointers(convert::list_field))?;
        let (stamp, chunks) = watch::begin(api, cursor, filter, Messages::new(api.kinds())).await?;
        let Limits { stall, heartbeat, .. } = *api.limits();
        Ok(stamped(StallGuardedStream::new(chunks, stall + heartbeat), &stamp))
    }

    async fn list_events(
        &self,
        request: Request<v1::ListEventsRequest>,
    ) -> Result<Response<v1::ListEventsResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let message = request.into_inner();
        guard::run_memory_intensive(
            api,
            Box::pin(async {
                let id = convert::resource_id(&message.resource_id)?;
                let pairs = [
                    convert::consistency_param(message.consistency)?,
                    convert::number("after", message.after),
                    convert::number("limit", message.page_size.into()),
                    convert::flag_param("decided_from", message.decided_from),
                ];
                let event_page = events::read_events(api, &id, query::Query::of(pairs)).await;
                let event_page =
                    event_page.map_err(|error| error.map_pointers(convert::list_field))?;
                let stamp = event_page.stamp.clone();
                Ok(stamped(history_page(&event_page, api.shards().cluster()), &stamp))
            }),
        )
        .await
    }

    async fn get_resource_policy(
        &self,
        request: Request<v1::GetResourcePolicyRequest>,
    ) -> Result<Response<v1::GetResourcePolicyResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let message = request.into_inner();
        guard::run_bounded(Box::pin(async {
            let id = convert::resource_id(&message.resource_id)?;
            let consistency = convert::consistency(message.consistency)?;
            let (stamp, policy) = resources::policy(api, &id, consistency).await?;
            let policy = Some(document::to_struct(json!(policy)));
            Ok(stamped(v1::GetResourcePolicyResponse { policy }, &stamp))
        }))
        .await
    }

    async fn get_node_metrics(
        &self,
        request: Request<v1::GetNodeMetricsRequest>,
    ) -> Result<Response<v1::GetNodeMetricsResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let message = request.into_inner();
        guard::run_bounded(Box::pin(async {
            let name = convert::name("node_id", &message.node_id)?;
            let consistency = convert::consistency(message.consistency)?;
            let read = resources::find_node(api, name, consistency).await?;
            let metrics = Some(encode::metrics(&read.value.resource.state.metrics));
            Ok(stamped(v1::GetNodeMetricsResponse { metrics }, &Stamp::of(&read)))
        }))
        .await
    }
}

/// Builds a page from as many rows as fit. The next page starts after them.
fn page(resource_list: ResourceList, kinds: Kinds) -> v1::ListResourcesResponse {
    let ResourceList { rows, position: PagePosition { cursor, mut next }, .. } = resource_list;
    let resources = convert::fill_page(rows.iter().map(|row| encode::resource(row, kinds)));
    if resources.len() < rows.len() {
        let after = rows[resources.len() - 1].resource.id().clone();
        next = Some(query::PageStart { after, cursor: cursor.clone() });
    }
    v1::ListResourcesResponse {
        resources,
        next_page_token: next.map(|next| next.token()).unwrap_or_default(),
        cursor: cursor.to_string(),
    }
}

/// Builds a page from as many events as fit. The next page starts after them.
fn history_page(event_page: &EventPage, cluster: &ClusterIdentity) -> v1::ListEventsResponse {
    let displayed = |record| {
        document::to_struct(events::to_cloudevent(record, cluster, event_page.with_inputs))
    };
    let events = convert::fill_page(event_page.events.iter().map(displayed));
    let cut =
        event_page.events.get(..events.len()).filter(|_| events.len() < event_page.events.len());
    let last = cut.and_then(|cut| cut.last()).map(|record| record.event.sequence.0);
    let next_after = last.or(event_page.next.map(|next| next.0));
    v1::ListEventsResponse { events, next_after }
}

fn precondition(message: Option<RequestPrecondition>) -> Precondition {
    match message {
        None => Precondition::None,
        Some(RequestPrecondition::IfGeneration(generation)) => Precondition::Generation(generation),
        Some(RequestPrecondition::IfAbsent(())) => Precondition::Absent,
        Some(RequestPrecondition::IfPresent(())) => Precondition::Exists,
    }
}
