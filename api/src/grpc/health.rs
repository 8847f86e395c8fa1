//! `grpc.health.v1`: readiness of the node and of each service.

use std::{convert::Infallible, future::pending, time::Duration};

use futures_util::{StreamExt, stream};
use tokio::time::interval;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status, codegen::BoxStream};
use tonic_health::{
    ServingStatus,
    pb::{
        HealthCheckRequest, HealthCheckResponse,
        health_check_response::ServingStatus as WireStatus, health_server::Health,
    },
    server::{HealthReporter, HealthService},
};

use crate::{health::is_ready, state::ApiState};

/// Interval at which readiness is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Wraps the library's service so that watching an unknown service returns `SERVICE_UNKNOWN` and stays open, as the
/// protocol requires.
pub(super) struct WatchableHealth {
    service: HealthService,
    shutdown: CancellationToken,
}

impl WatchableHealth {
    pub(super) fn new(reporter: HealthReporter, shutdown: CancellationToken) -> Self {
        Self { service: HealthService::from_health_reporter(reporter), shutdown }
    }
}

#[tonic::async_trait]
impl Health for WatchableHealth {
    type WatchStream = BoxStream<HealthCheckResponse>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        self.service.check(request).await
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        match self.service.watch(request).await {
            Ok(known) => Ok(known.map(|reported| reported.boxed())),
            Err(status) if status.code() == Code::NotFound => {
                let unknown = HealthCheckResponse { status: WireStatus::ServiceUnknown.into() };
                let stops = self.shutdown.clone().cancelled_owned();
                let reported =
                    stream::iter([Ok(unknown)]).chain(stream::pending()).take_until(stops);
                Ok(Response::new(reported.boxed()))
            }
            Err(status) => Err(status),
        }
    }
}

/// Publishes the node's readiness. `services` holds full service names; the empty name stands for the node.
pub(super) struct ReadinessPublisher<'a> {
    pub(super) api: &'a ApiState,
    pub(super) reporter: HealthReporter,
    pub(super) services: &'static [&'static str],
}

impl ReadinessPublisher<'_> {
    /// Publishes the current readiness and returns it.
    pub(super) async fn publish(&self) -> bool {
        let ready = is_ready(self.api);
        let status = if ready { ServingStatus::Serving } else { ServingStatus::NotServing };
        for service in self.services {
            self.reporter.set_service_status(*service, status).await;
        }
        ready
    }

    /// Publishes readiness changes for as long as it is polled. On shutdown, watchers get one final status and their
    /// streams end.
    pub(super) async fn run(&self, mut reported: bool) -> Infallible {
        let (mut ticker, stops) = (interval(POLL_INTERVAL), self.api.shutdown().clone());
        while stops.run_until_cancelled(ticker.tick()).await.is_some() {
            if is_ready(self.api) != reported {
                reported = self.publish().await;
            }
        }
        self.publish().await;
        for service in self.services {
            self.reporter.clone().clear_service_status(service).await;
        }
        pending().await
    }
}
