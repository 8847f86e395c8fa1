//! Injectable faults, rendered in each cloud's format.

use jiff::{SignedDuration, Timestamp, fmt::rfc2822::DateTimePrinter};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    Cloud,
    messages::{CloudRequest, CloudResponse},
};

/// How far the cloud's clock is ahead under [`Fault::ClockOff`].
const CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(20);

/// A fault and the calls that it applies to.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// Matches calls to this cloud.
    pub cloud: Cloud,
    /// Matches only calls whose account, region, action, path or body contains this text.
    #[serde(default)]
    pub only: String,
    /// Maximum number of calls to affect; unlimited if absent.
    pub times: Option<u32>,
    /// The fault to inject.
    pub fault: Fault,
}

/// A fault injected into a call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// The call is rate-limited.
    Throttled,
    /// The server returns a 5xx error.
    Broken,
    /// An error body is returned with status 200.
    ErrorInside,
    /// All keys and tokens issued so far have expired; new ones work.
    Expired,
    /// All credentials are rejected, and no new ones are issued.
    Revoked,
    /// A permission is missing.
    Denied,
    /// The region, API or subscription is disabled.
    Disabled,
    /// The call hangs without a response.
    Dark,
    /// The cloud's clock is 20 minutes ahead, and AWS rejects signatures that do not match it.
    ClockOff,
    /// The response body is truncated.
    CutOff,
    /// A list is empty but looks complete.
    EndsEarly,
    /// State fields have unknown values.
    Strange,
    /// Each instance has 10,000 tags.
    ManyTags,
    /// The cloud reports the instance with this id or name as failing.
    Failing(String),
}

impl Rule {
    /// Creates a rule that matches all calls to a cloud.
    #[must_use]
    pub fn new(cloud: Cloud, fault: Fault) -> Self {
        Self { cloud, only: String::new(), times: None, fault }
    }

    /// Sets [`Rule::only`](#structfield.only).
    #[must_use]
    pub fn only(self, text: &str) -> Self {
        Self { only: text.to_owned(), ..self }
    }

    /// Sets [`Rule::times`](#structfield.times).
    #[must_use]
    pub fn times(self, times: u32) -> Self {
        Self { times: Some(times), ..self }
    }
}

impl Fault {
    /// Returns the response to send instead of forwarding the request, if any.
    pub(super) fn intercept(&self, request: &CloudRequest) -> Option<CloudResponse> {
        Some(match self {
            Self::Throttled => {
                let response = request.error(
                    [
                        (503, "RequestLimitExceeded"),
                        (403, "rateLimitExceeded"),
                        (429, "RateLimiting"),
                    ],
                    "Rate exceeded",
                );
                if request.cloud == Cloud::Azure {
                    response.with("retry-after", "1")
                } else {
                    response
                }
            }
            Self::Broken => request.error(
                [(500, "InternalError"), (503, "backendError"), (500, "InternalServerError")],
                "Please try again",
            ),
            Self::ErrorInside => request.error(
                [(200, "InternalError"), (200, "backendError"), (200, "InternalServerError")],
                "Please try again",
            ),
            Self::Revoked => request.error(
                [
                    (403, "InvalidClientTokenId"),
                    (401, "authError"),
                    (401, "InvalidAuthenticationToken"),
                ],
                "The credentials are not valid",
            ),
            Self::Denied => request.error(
                [(403, "UnauthorizedOperation"), (403, "forbidden"), (403, "AuthorizationFailed")],
                "You are not authorized to perform this operation",
            ),
            Self::Disabled => request.error(
                [
                    (403, "RegionDisabledException"),
                    (403, "accessNotConfigured"),
                    (403, "ReadOnlyDisabledSubscription"),
                ],
                "It is not enabled",
            ),
            Self::ClockOff if request.cloud == Cloud::Aws && !is_signed_within_skew(request) => {
                request.error([(400, "RequestExpired"); 3], "Request has expired")
            }
            _ => return None,
        })
    }

    /// Applies the fault to a response.
    pub(super) fn alter_response(
        &self,
        request: &CloudRequest,
        response: CloudResponse,
    ) -> CloudResponse {
        match self {
            Self::ClockOff => response.with(
                "date",
                &DateTimePrinter::new()
                    .timestamp_to_rfc9110_string(&(Timestamp::now() + CLOCK_SKEW))
                    .unwrap_or_default(),
            ),
            _ if request.is_auth_request() || response.status != 200 => response,
            Self::CutOff => {
                CloudResponse { body: response.body.slice(..response.body.len() / 2), ..response }
            }
            _ if request.cloud == Cloud::Aws => {
                response.edited(|xml| self.in_xml(&request.action(), xml))
            }
            _ => response.edited(|text| {
                let Ok(mut page) = serde_json::from_str::<Value>(text) else {
                    return text.to_owned();
                };
                self.in_json(&mut page);
                page.to_string()
            }),
        }
    }

    fn in_xml(&self, action: &str, xml: &str) -> String {
        match (self, action) {
            (Self::EndsEarly, "DescribeInstances") => {
                "<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>"
                    .to_owned()
            }
            (Self::Strange, _) => xml
                .replace(">running<", ">levitating<")
                .replace(">available<", ">elsewhere<")
                .replace(">healthy<", ">radiant<"),
            (Self::ManyTags, "DescribeInstances") => {
                let tags: String = (0..10_000)
                    .map(|n| format!("<item><key>tag-{n}</key><value>{n}</value></item>"))
                    .collect();
                xml.replace("<tagSet>", &format!("<tagSet>{tags}"))
            }
            (Self::Failing(id), "DescribeInstanceStatus") => match xml.split_once(id.as_str()) {
                Some((before, after)) => {
                    format!("{before}{id}{}", after.replacen("<status>ok<", "<status>impaired<", 1))
                }
                None => xml.to_owned(),
            },
            _ => xml.to_owned(),
        }
    }

    /// Applies the fault to a JSON page. Google's rows are in `items`, Azure's in `data`.
    fn in_json(&self, page: &mut Value) {
        let key = if page["data"].is_array() { "data" } else { "items" };
        let Some(rows) = page.get_mut(key).and_then(Value::as_array_mut) else { return };
        for row in rows.iter_mut() {
            let many = || (0..10_000).map(|n| (format!("tag-{n}"), json!(n.to_string())));
            let (place, value) = match self {
                Self::Strange => {
                    (["/status", "/properties/availabilityState"], ["LEVITATING", "Radiant"])
                }
                Self::Failing(name)
                    if row["name"] == **name
                        || row["id"]
                            .as_str()
                            .is_some_and(|id| id.contains(&format!("/{name}/"))) =>
                {
                    (["/status", "/properties/availabilityState"], ["REPAIRING", "Unavailable"])
                }
                Self::ManyTags
                    if row["kind"] == "compute#instance"
                        || row["type"] == "microsoft.compute/virtualmachines" =>
                {
                    row[if key == "data" { "tags" } else { "labels" }]
                        .as_object_mut()
                        .into_iter()
                        .for_each(|tags| tags.extend(many()));
                    continue;
                }
                _ => continue,
            };
            for (place, value) in place.into_iter().zip(value) {
                row.pointer_mut(place).into_iter().for_each(|state| *state = value.into());
            }
        }
        if *self == Self::EndsEarly {
            rows.clear();
            page["totalRecords"] = 0.into();
        }
    }
}

/// Returns the error response for expired credentials.
pub(super) fn expired(request: &CloudRequest) -> CloudResponse {
    request.error(
        [(400, "ExpiredToken"), (401, "authError"), (401, "ExpiredAuthenticationToken")],
        "The token has expired",
    )
}

fn is_signed_within_skew(request: &CloudRequest) -> bool {
    let signed =
        Timestamp::strptime("%Y%m%dT%H%M%SZ%z", format!("{}+0000", request.header("x-amz-date")));
    signed.is_ok_and(|signed| {
        signed.duration_since(Timestamp::now() + CLOCK_SKEW).abs() < SignedDuration::from_mins(5)
    })
}
