//! Reads the bill with one BigQuery query over the detailed usage cost export. The query sums by day and uses FOCUS
//! column names.

use cloud::{
    CallError, Caller, ErrorClass, Paginator, Service,
    cost::{Charge, CostSheet, EXPORT_TIMEOUT, Export, RETENTION_DAYS},
    json::{items, number, text},
};
use model::cost::Day;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    provider::Google,
    session::{Api, Session},
};

const BIGQUERY: Api = Api {
    service: Service { name: "bigquery", per_second: 2.0, is_shared: true },
    base: "https://bigquery.googleapis.com/bigquery/v2/projects",
};
const KIND: &str = "bigquery#";
/// US dollars per byte processed.
const PRICE: f64 = 6.25 / 1_099_511_627_776.0;
/// A query that would process more bytes is rejected free of charge. This many cost 0.61 US dollars.
const MAX_BYTES_BILLED: u64 = 100 << 30;
const PAGE_ROWS: &str = "20000";

pub(crate) async fn read(google: &Google, caller: &Caller) -> Result<Export, CallError> {
    let cost = google.settings.cost.as_ref().ok_or_else(|| {
        CallError::new(ErrorClass::Permanent, "`cost.export` does not name a table")
    })?;
    let project = cost.export.rsplitn(3, '.').last().unwrap_or_default();
    let session = &google.session;
    let body = request(
        &cost.export,
        &cost.owner_tag,
        &format!("bellwether-{}", session.http.clock.now().0),
    );
    let page = session
        .call(caller, BIGQUERY, (&BIGQUERY.url(&[project, "queries"], &[]), KIND), Some(&body))
        .await?;
    // The query has been billed, so it is not retried before the next scheduled read.
    let last = |mut error: CallError| {
        error.cause = ErrorClass::Permanent;
        error
    };
    results(session, caller, project, page).await.map_err(last)
}

/// Polls a query and reads all its pages, starting from the first response.
async fn results(
    session: &Session,
    caller: &Caller,
    project: &str,
    mut page: Value,
) -> Result<Export, CallError> {
    let (job, mut paginator, began) =
        (page["jobReference"].clone(), Paginator::default(), Instant::now());
    let (mut cost_sheet, mut rows) = (CostSheet::new(Day::of(session.http.clock.now())), 0.0);
    loop {
        if page["jobComplete"] == true {
            items(&page["rows"]).iter().try_for_each(|row| cost_sheet.add(charge(row)?))?;
            rows += f64::from(u32::try_from(items(&page["rows"]).len()).unwrap_or(u32::MAX));
            // The sheet enforces its own size limit.
            if !paginator.advance(page["pageToken"].as_str(), 0)? {
                break;
            }
        } else if began.elapsed() > EXPORT_TIMEOUT {
            return Err(CallError::new(ErrorClass::Transient, "bigquery: the query timed out"));
        }
        let token = paginator.token().unwrap_or_default();
        let query = [
            ("location", text(&job["location"])),
            ("maxResults", PAGE_ROWS),
            ("timeoutMs", "4000"),
            ("pageToken", &token),
        ];
        let query: Vec<_> = query.into_iter().filter(|(_, value)| !value.is_empty()).collect();
        page = session
            .call(
                caller,
                BIGQUERY,
                (&BIGQUERY.url(&[project, "queries", text(&job["jobId"])], &query), KIND),
                None,
            )
            .await?;
    }
    if number(&page["totalRows"]) != Some(rows) {
        return Err(CallError::invalid_response("rows of the billing export are missing"));
    }
    Ok(Export::Queried(
        Box::new(cost_sheet),
        number(&page["totalBytesProcessed"]).unwrap_or_default() * PRICE,
    ))
}

/// Builds the query request. Google's billing days are in Pacific Time. Credits are discounts and are negative. The
/// request id makes retries idempotent.
fn request(table: &str, owner_tag: &str, id: &str) -> Value {
    let query = format!(
        "SELECT FORMAT_DATE('%F', DATE(usage_start_time, 'America/Los_Angeles')) AS ChargePeriodStart, \
         resource.global_name AS ResourceId, (SELECT MAX(value) FROM UNNEST(labels) WHERE key = LOWER(@owner)) AS Owner, \
         project.id AS SubAccountId, service.description AS ServiceName, currency AS BillingCurrency, \
         SUM(cost + IFNULL((SELECT SUM(amount) FROM UNNEST(credits)), 0)) AS EffectiveCost \
         FROM `{table}` WHERE _PARTITIONTIME >= TIMESTAMP_SUB(CURRENT_TIMESTAMP(), INTERVAL {} DAY) \
         GROUP BY 1, 2, 3, 4, 5, 6",
        RETENTION_DAYS + 1
    );
    json!({
        "query": query, "useLegacySql": false, "requestId": id, "timeoutMs": 4_000, "maxResults": PAGE_ROWS,
        "maximumBytesBilled": MAX_BYTES_BILLED.to_string(), "parameterMode": "NAMED",
        "queryParameters": [{"name": "owner", "parameterType": {"type": "STRING"}, "parameterValue": {"value": owner_tag}}],
    })
}

fn charge(row: &Value) -> Result<Charge<'_>, CallError> {
    let [day, resource, owner, account, service, currency] =
        std::array::from_fn(|n| text(&row["f"][n]["v"]));
    let effective = number(&row["f"][6]["v"])
        .ok_or_else(|| CallError::invalid_response("a row of the billing export has no cost"))?;
    let day = day.parse().map_err(CallError::invalid_response)?;
    Ok(Charge {
        period: None,
        day,
        resource,
        owner,
        account,
        service,
        currency,
        effective,
        billed: effective,
    })
}

#[cfg(test)]
mod tests {
    use cloud::{
        Provider,
        testing::{MockResponse, caller, http, settings},
    };

    use super::*;
    use crate::testing::MockGoogle;

    /// Runs a query that is not complete at first and then has two pages of one row each.
    async fn read_claiming(total: &'static str) -> Result<Export, CallError> {
        let today = Day::of(http().clock.now()).to_string();
        let mut mock_google = MockGoogle::start(move |request| {
            let row = json!({"f": [{"v": today}, {"v": null}, {"v": "shop"}, {"v": "p"}, {"v": "Compute Engine"}, {"v": "EUR"}, {"v": "1.5E1"}]});
            let mut page = json!({"kind": "bigquery#getQueryResultsResponse", "jobComplete": request.path.ends_with("/billing-1/queries/job_7"),
                "jobReference": {"jobId": "job_7", "location": "EU"}, "rows": [row], "totalRows": total, "totalBytesProcessed": "1099511627776"});
            page["pageToken"] = json!((!request.query.contains("pageToken")).then_some("next"));
            assert!(request.body.is_empty() || request.body.contains("`billing-1.export.detailed`") && !request.body.contains("'o\\'"));
            MockResponse::new(200, page)
        })
        .await;
        mock_google.google.settings =
            settings(&json!({"cost": {"export": "billing-1.export.detailed", "owner_tag": "o'"}}));
        mock_google.google.export(&caller("", "all")).await
    }

    #[tokio::test]
    async fn query_is_polled_and_must_return_all_rows() {
        assert!(
            matches!(read_claiming("2").await, Ok(Export::Queried(_, dollars)) if (dollars - 6.25).abs() < 1e-9)
        );
        assert!(
            read_claiming("3").await.is_err_and(|reason| reason.to_string().contains("missing"))
        );
    }
}
