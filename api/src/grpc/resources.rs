//! `ResourceService`.

mod observations;

use model::{Kinds, cursor::Cursor, event::ClusterIdentity};
use raft::{DeclareOutcome, Precondition};
use serde_json::json;
use tonic::{Request, Response, Status, Streaming};

use super::{
    document,
    fault::with_headers,
    guard,
    reply::{self, stamped},
    show,
    v1::{
        self, put_resource_request::Precondition as RequestPrecondition, resource_service_server::ResourceService,
    },
    watch::{HandedOver, Messages},
};
use crate::{
    events::{self, History},
    headers::Stamp,
    layer::{AT_ONCE, spared},
    limits::Limits,
    query,
    resources::{self, Declared, Listed, Place},
    state::ApiState,
    watch,
};

/// Implementation of `ResourceService`.
pub(super) struct Resources(pub(super) ApiState);

#[tonic::async_trait]
impl ResourceService for Resources {
    type WatchResourcesStream = HandedOver;

    async fn get_resource(
        &self,
        request: Request<v1::GetResourceRequest>,
    ) -> Result<Response<v1::GetResourceResponse>, Status> {
        let api = &guard::by(&self.0, &request);
        let asked = request.into_inner();
        guard::small(Box::pin(async {
            let id = reply::resource_id(&asked.resource_id)?;
            let consistency = reply::consistency(asked.consistency)?;
            let (stamp, row) = resources::find(api, &id, consistency).await?;
            let resource = Some(show::resource(&row, api.kinds()));
            Ok(stamped(v1::GetResourceResponse { resource }, &stamp))
        }))
        .await
    }

    async fn list_resources(
        &self,
        request: Request<v1::ListResourcesRequest>,
    ) -> Result<Response<v1::ListResourcesResponse>, Status> {
        let api = &guard::by(&self.0, &request);
        let asked = request.into_inner();
        guard::large(
            api,
            Box::pin(async {
                let mut pairs = vec![
                    reply::freshness(asked.consistency)?,
                    reply::partial(asked.allow_partial),
                    reply::number("limit", asked.page_size.into()),
                    ("continue", asked.page_token),
                ];
                pairs.extend(reply::filter(asked.filter)?);
                let listed = resources::listed(api, query::Query::of(pairs)).await;
                let listed = listed.map_err(|error| error.renamed(reply::list_field))?;
                let stamp = listed.stamp.clone();
                Ok(stamped(page(listed, api.kinds()), &stamp))
            }),
        )
        .await
    }

    async fn put_resource(
        &self,
        request: Request<v1::PutResourceRequest>,
    ) -> Result<Response<v1::PutResourceResponse>, Status> {
        let api = &guard::by(&self.0, &request);
        let (metadata, _, asked) = request.into_parts();
        guard::small(Box::pin(async {
            let id = reply::resource_id(&asked.resource_id)?;
            let key = reply::key(&metadata)?;
            let body = document::to_json(asked.declaration.unwrap_or_default());
            let expected = precondition(asked.precondition).into();
            let declared = resources::declare(api, &id, expected, &key, &body).await;
            let named = |pointer: &str| reply::within("declaration", pointer);
            let declared = declared.map_err(|error| error.renamed(named))?;
            let Declared { outcome, row, headers } = declared;
            let resource = Some(show::resource(&row, api.kinds()));
            let created = outcome == DeclareOutcome::Created;
            let change = show::change(outcome).into();
            Ok(with_headers(v1::PutResourceResponse { resource, created, change }, &headers))
        }))
        .await
    }

    async fn delete_resource(
        &self,
        request: Request<v1::DeleteResourceRequest>,
    ) -> Result<Response<v1::DeleteResourceResponse>, Status> {
        let api = &guard::by(&self.0, &request);
        let (metadata, _, asked) = request.into_parts();
        guard::small(Box::pin(async {
            let id = reply::resource_id(&asked.resource_id)?;
            let key = reply::key(&metadata)?;
            let expected = precondition(asked.if_generation.map(RequestPrecondition::IfGeneration)).into();
            let headers = resources::remove(api, &id, expected, &key).await?;
            Ok(with_headers(v1::DeleteResourceResponse {}, &headers))
        }))
        .await
    }

    async fn push_observations(
        &self,
        request: Request<Streaming<v1::PushObservationsRequest>>,
    ) -> Result<Response<v1::PushObservationsResponse>, Status> {
        let api = &guard::by(&self.0, &request);
        let taken = observations::take_in(api, request.into_inner()).await?;
        Ok(stamped(taken, &Stamp::own(api.own_revision())))
    }

    async fn watch_resources(
        &self,
        request: Request<v1::WatchResourcesRequest>,
    ) -> Result<Response<Self::WatchResourcesStream>, Status> {
        let api = &guard::by(&self.0, &request);
        let _under_way = spared(api, AT_ONCE)?;
        let asked = request.into_inner();
        let mut pairs = reply::filter(asked.filter)?;
        pairs.push(("cursor", asked.cursor));
        let mut query = query::Query::of(pairs);
        let cursor = query.take("cursor", str::parse::<Cursor>);
        let filter = query::filter(&mut query);
        query.finish().map_err(|error| error.renamed(reply::list_field))?;
        let (stamp, chunks) = watch::begin(api, cursor, filter, Messages::new(api.kinds())).await?;
        let Limits { stall, heartbeat, .. } = *api.limits();
        Ok(stamped(HandedOver::new(chunks, stall + heartbeat), &stamp))
    }

    async fn list_events(
        &self,
        request: Request<v1::ListEventsRequest>,
    ) -> Result<Response<v1::ListEventsResponse>, Status> {
        let api = &guard::by(&self.0, &request);
        let asked = request.into_inner();
        guard::large(
            api,
            Box::pin(async {
                let id = reply::resource_id(&asked.resource_id)?;
                let pairs = [
                    reply::freshness(asked.consistency)?,
                    reply::number("after", asked.after),
                    reply::number("limit", asked.page_size.into()),
                    reply::wanted("decided_from", asked.decided_from),
                ];
                let history = events::history(api, &id, query::Query::of(pairs)).await;
                let history = history.map_err(|error| error.renamed(reply::list_field))?;
                let stamp = history.stamp.clone();
                Ok(stamped(history_page(&history, api.shards().cluster()), &stamp))
            }),
        )
        .await
    }

    async fn get_resource_policy(
        &self,
        request: Request<v1::GetResourcePolicyRequest>,
    ) -> Result<Response<v1::GetResourcePolicyResponse>, Status> {
        let api = &guard::by(&self.0, &request);
        let asked = request.into_inner();
        guard::small(Box::pin(async {
            let id = reply::resource_id(&asked.resource_id)?;
            let consistency = reply::consistency(asked.consistency)?;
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
        let api = &guard::by(&self.0, &request);
        let asked = request.into_inner();
        guard::small(Box::pin(async {
            let name = reply::name("node_id", &asked.node_id)?;
            let consistency = reply::consistency(asked.consistency)?;
            let read = resources::find_node(api, name, consistency).await?;
            let metrics = Some(show::metrics(&read.value.resource.state.metrics));
            Ok(stamped(v1::GetNodeMetricsResponse { metrics }, &Stamp::of(&read)))
        }))
        .await
    }
}

/// Builds a page from as many rows as fit. The next page starts after them.
fn page(listed: Listed, kinds: Kinds) -> v1::ListResourcesResponse {
    let Listed { rows, place: Place { cursor, mut next }, .. } = listed;
    let resources = reply::fitting(rows.iter().map(|row| show::resource(row, kinds)));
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
fn history_page(history: &History, cluster: &ClusterIdentity) -> v1::ListEventsResponse {
    let shown = |record| document::to_struct(events::shown(record, cluster, history.with_inputs));
    let events = reply::fitting(history.events.iter().map(shown));
    let cut = history.events.get(..events.len()).filter(|_| events.len() < history.events.len());
    let last = cut.and_then(|cut| cut.last()).map(|record| record.event.sequence.0);
    let next_after = last.or(history.next.map(|next| next.0));
    v1::ListEventsResponse { events, next_after }
}

fn precondition(asked: Option<RequestPrecondition>) -> Precondition {
    match asked {
        None => Precondition::None,
        Some(RequestPrecondition::IfGeneration(generation)) => Precondition::Generation(generation),
        Some(RequestPrecondition::IfAbsent(())) => Precondition::Absent,
        Some(RequestPrecondition::IfPresent(())) => Precondition::Exists,
    }
}
