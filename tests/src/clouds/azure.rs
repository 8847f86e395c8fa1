//! A mock of the Azure APIs that the source calls: subscriptions, Resource Graph, metrics, and a blob container with a
//! billing export.

use std::sync::LazyLock;

use parking_lot::Mutex;
use reqwest::Url;
use serde_json::{Value, json};

use super::{
    SUBSCRIPTION,
    messages::{CloudRequest, CloudResponse},
};

/// Rows per page. Small, so that tests exercise pagination.
const PAGE_SIZE: usize = 5;
const BILL: &str = "focus/part_0_0001.csv";
/// A source ignores the days after a bill was written, so this must not precede the bill's last day.
static LAST_MODIFIED: LazyLock<String> = LazyLock::new(|| {
    let tomorrow = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24);
    tomorrow.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string()
});

/// The state of the Azure mock.
#[derive(Default)]
pub(super) struct Azure {
    /// Resources and their health, as Resource Graph rows.
    pub(super) rows: Mutex<Vec<Value>>,
    pub(super) bill: Mutex<String>,
}

/// Builds a Resource Graph row.
pub(super) fn row(resource_type: &str, name: &str, properties: &Value) -> Value {
    json!({"id": format!("/subscriptions/{SUBSCRIPTION}/resourceGroups/shop/providers/{resource_type}/{name}"), "name": name, "type": resource_type.to_lowercase(),
        "location": "westeurope", "tags": {"env": "prod"}, "properties": properties})
}

/// Builds the Resource Health row for a resource.
pub(super) fn health(of: &Value, properties: &Value) -> Value {
    let resource_type = "microsoft.resourcehealth/availabilitystatuses";
    json!({"id": format!("{}/providers/{resource_type}/current", of["id"].as_str().unwrap_or_default()), "name": "current", "type": resource_type, "properties": properties})
}

impl Azure {
    pub(super) fn respond(&self, request: &CloudRequest) -> CloudResponse {
        let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
        let url = Url::parse(&format!("http://azure{}", request.uri))
            .expect("a request path forms a valid URL");
        let parameter = |name: &str| {
            url.query_pairs()
                .find(|(key, _)| key == name)
                .map(|(_, value)| value.into_owned())
                .unwrap_or_default()
        };
        let bill = self.bill.lock().clone();
        CloudResponse::json(
            200,
            &match request.action().as_str() {
                "subscriptions" => {
                    json!({"value": [{"subscriptionId": SUBSCRIPTION, "state": "Enabled"}]})
                }
                "resources" => self.query(&body),
                "metrics" => json!({"value": [metric("DipAvailability", 100.0)]}),
                "metrics:getBatch" => {
                    let all: Vec<Value> = parameter("metricnames")
                        .split(',')
                        .map(|name| metric(name, 30.0))
                        .collect();
                    let each = body["resourceids"]
                        .as_array()
                        .into_iter()
                        .flatten()
                        .map(|id| json!({"resourceid": id, "value": all}));
                    json!({"values": each.collect::<Vec<_>>()})
                }
                _ if parameter("comp") == "list" => {
                    return CloudResponse::new(200, blob_listing(bill.len()));
                }
                _ if url.path().ends_with(BILL) => {
                    return CloudResponse::new(200, bill)
                        .with("last-modified", &LAST_MODIFIED)
                        .with("etag", "1");
                }
                _ => return request.error([(404, "NotFound"); 3], "No such resource"),
            },
        )
    }

    fn query(&self, request: &Value) -> Value {
        let (query, all) = (request["query"].as_str().unwrap_or_default(), self.rows.lock());
        let found: Vec<&Value> = all
            .iter()
            .filter(|row| {
                query.contains(&format!(
                    "'{}'",
                    row["type"].as_str().unwrap_or_default().to_lowercase()
                ))
            })
            .collect();
        let from = request["options"]["$skipToken"]
            .as_str()
            .and_then(|token| token.parse().ok())
            .unwrap_or(0);
        let rows: Vec<_> = found.iter().skip(from).take(PAGE_SIZE).collect();
        let next = (from + PAGE_SIZE < found.len()).then(|| (from + PAGE_SIZE).to_string());
        json!({"totalRecords": found.len(), "count": rows.len(), "resultTruncated": "false", "data": rows, "$skipToken": next})
    }
}

fn metric(name: &str, value: f64) -> Value {
    json!({"name": {"value": name}, "errorCode": "Success",
        "timeseries": [{"metadatavalues": [{"name": {"value": "backendipaddress"}, "value": "10.0.0.4"}, {"name": {"value": "backendport"}, "value": "443"}], "data": [{"average": value, "total": value}]}]})
}

fn blob_listing(length: usize) -> String {
    let modified = &*LAST_MODIFIED;
    format!(
        "<EnumerationResults><Blobs><Blob><Name>{BILL}</Name><Properties><Last-Modified>{modified}</Last-Modified><Etag>1</Etag>\
         <Content-Length>{length}</Content-Length><Content-Type>text/csv</Content-Type></Properties></Blob></Blobs></EnumerationResults>"
    )
}
