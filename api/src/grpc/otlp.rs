//! OpenTelemetry's `MetricsService`.

use tonic::{Request, Response, Status};
use wire::otlp;

use super::guard::{for_caller, run_bounded};
use crate::{prometheus::history, state::ApiState};

pub(super) struct Otlp(pub(super) ApiState);

#[tonic::async_trait]
impl otlp::MetricsService for Otlp {
    async fn export(
        &self,
        request: Request<otlp::Request>,
    ) -> Result<Response<otlp::Response>, Status> {
        let scope = for_caller(&self.0, &request).caller().scope().team();
        run_bounded(Box::pin(async {
            let (history, request) = (history(&self.0)?, request.into_inner());
            let _permit = history.write_permit(&scope).await?;
            let admission = history.write_otlp(&scope, move || Ok(request)).await?;
            Ok(Response::new(otlp::response(&admission)))
        }))
        .await
    }
}
