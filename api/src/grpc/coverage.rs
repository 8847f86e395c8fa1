//! `CoverageService`.

use api_types::v1::{self, coverage_service_server::CoverageService};
use model::Millis;
use tonic::{Request, Response, Status};

use super::{convert::stamped, encode, guard};
use crate::{coverage, error::ApiError, query::Query, state::ApiState};

/// Implementation of `CoverageService`.
pub(super) struct Coverage(pub(super) ApiState);

#[tonic::async_trait]
impl CoverageService for Coverage {
    async fn get_coverage(
        &self,
        request: Request<v1::GetCoverageRequest>,
    ) -> Result<Response<v1::GetCoverageResponse>, Status> {
        let api = &guard::for_caller(&self.0, &request);
        let message = request.into_inner();
        guard::run_memory_intensive(
            api,
            Box::pin(async {
                let since = message.since.map(span).transpose()?.unwrap_or_default();
                let pairs = [("since", since), ("resource_id", message.resource_id)];
                let (stamp, report) = coverage::compute_report(api, Query::of(pairs)).await?;
                let sums = report.coverage;
                let response = v1::GetCoverageResponse {
                    from: Some(encode::timestamp(report.from)),
                    to: Some(encode::timestamp(report.to)),
                    uptime_ratio: sums.uptime_ratio(),
                    expected: sums.expected,
                    ok: sums.ok,
                    failed: sums.failed,
                    missed: sums
                        .missed
                        .iter()
                        .map(|(reason, n)| (reason.as_str().to_owned(), *n))
                        .collect(),
                };
                Ok(stamped(response, &stamp))
            }),
        )
        .await
    }
}

/// Formats a duration as a REST query parameter.
fn span(span: prost_types::Duration) -> Result<String, ApiError> {
    let millis = u64::try_from(span.seconds).ok().and_then(|seconds| seconds.checked_mul(1_000));
    let rest = u64::try_from(span.nanos / 1_000_000).ok();
    let millis = millis.zip(rest).map(|(millis, rest)| Millis(millis.saturating_add(rest)));
    let millis = millis.ok_or_else(|| ApiError::invalid_at("since", "must not be negative"))?;
    Ok(millis.to_string())
}

#[cfg(test)]
mod tests {
    use prost_types::Duration;

    use super::*;

    #[test]
    fn duration_is_formatted_for_rest() {
        assert_eq!(span(Duration { seconds: 5_400, nanos: 0 }).unwrap(), "1h30m");
        assert_eq!(span(Duration { seconds: 1, nanos: 500_000_000 }).unwrap(), "1s500ms");
        for (seconds, nanos) in [(-1, 0), (0, -5_000_000), (i64::MAX, 0)] {
            assert!(span(Duration { seconds, nanos }).is_err(), "{seconds}");
        }
    }
}
