//! What goes wrong with clouds, in the form of each.

use jiff::{SignedDuration, Timestamp, fmt::rfc2822::DateTimePrinter};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    Cloud,
    answers::{Answer, Asked},
};

/// By how much the cloud's clock is ahead under [`Fault::ClockOff`].
const AHEAD: SignedDuration = SignedDuration::from_mins(20);

/// A fault, and which calls it strikes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// Those to this cloud.
    pub cloud: Cloud,
    /// Only those in whose account, region, action, path or body this stands.
    #[serde(default)]
    pub only: String,
    /// Only so many; all if absent.
    pub times: Option<u32>,
    /// What happens to them.
    pub fault: Fault,
}

/// What happens to a call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    /// It is one too many.
    Throttled,
    /// The server fails.
    Broken,
    /// An error comes with the status 200.
    ErrorInside,
    /// What was handed out so far as keys and tokens has expired; new ones work.
    Expired,
    /// No credentials work, and none are handed out.
    Revoked,
    /// The region, API or subscription is switched off.
    Disabled,
    /// No answer comes.
    Dark,
    /// The cloud's clock is 20 minutes ahead, and AWS refuses signatures by another.
    ClockOff,
    /// The answer ends in the middle.
    CutOff,
    /// A list is empty, and looks whole.
    EndsEarly,
    /// States have values that nobody knows.
    Strange,
    /// Each instance has 10,000 tags.
    ManyTags,
    /// The instance of this id or name fails, as the cloud sees it.
    Failing(String),
}

impl Rule {
    /// One for all calls to a cloud.
    #[must_use]
    pub fn new(cloud: Cloud, fault: Fault) -> Self {
        Self { cloud, only: String::new(), times: None, fault }
    }

    /// See [`Rule::only`](#structfield.only).
    #[must_use]
    pub fn only(self, text: &str) -> Self {
        Self { only: text.to_owned(), ..self }
    }

    /// See [`Rule::times`](#structfield.times).
    #[must_use]
    pub fn times(self, times: u32) -> Self {
        Self { times: Some(times), ..self }
    }
}

impl Fault {
    /// What is answered instead of asking the cloud, if anything.
    pub(super) fn instead(&self, asked: &Asked) -> Option<Answer> {
        Some(match self {
            Self::Throttled => {
                let answer = asked.error(
                    [
                        (503, "RequestLimitExceeded"),
                        (403, "rateLimitExceeded"),
                        (429, "RateLimiting"),
                    ],
                    "Rate exceeded",
                );
                if asked.cloud == Cloud::Azure { answer.with("retry-after", "1") } else { answer }
            }
            Self::Broken => asked.error(
                [(500, "InternalError"), (503, "backendError"), (500, "InternalServerError")],
                "Please try again",
            ),
            Self::ErrorInside => asked.error(
                [(200, "InternalError"), (200, "backendError"), (200, "InternalServerError")],
                "Please try again",
            ),
            Self::Revoked => asked.error(
                [
                    (403, "InvalidClientTokenId"),
                    (401, "authError"),
                    (401, "InvalidAuthenticationToken"),
                ],
                "The credentials are not valid",
            ),
            Self::Disabled => asked.error(
                [
                    (403, "RegionDisabledException"),
                    (403, "accessNotConfigured"),
                    (403, "ReadOnlyDisabledSubscription"),
                ],
                "It is not enabled",
            ),
            Self::ClockOff if asked.cloud == Cloud::Aws && !is_timely(asked) => {
                asked.error([(400, "RequestExpired"); 3], "Request has expired")
            }
            _ => return None,
        })
    }

    /// What becomes of an answer.
    pub(super) fn after(&self, asked: &Asked, answer: Answer) -> Answer {
        match self {
            Self::ClockOff => answer.with(
                "date",
                &DateTimePrinter::new()
                    .timestamp_to_rfc9110_string(&(Timestamp::now() + AHEAD))
                    .unwrap_or_default(),
            ),
            _ if asked.signs_in() || answer.status != 200 => answer,
            Self::CutOff => Answer { body: answer.body.slice(..answer.body.len() / 2), ..answer },
            _ if asked.cloud == Cloud::Aws => {
                answer.edited(|xml| self.in_xml(&asked.action(), xml))
            }
            _ => answer.edited(|text| {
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

    /// A page of Google has `items`, one of Azure `data`.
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

/// The answer to what has expired.
pub(super) fn expired(asked: &Asked) -> Answer {
    asked.error(
        [(400, "ExpiredToken"), (401, "authError"), (401, "ExpiredAuthenticationToken")],
        "The token has expired",
    )
}

fn is_timely(asked: &Asked) -> bool {
    let signed =
        Timestamp::strptime("%Y%m%dT%H%M%SZ%z", format!("{}+0000", asked.header("x-amz-date")));
    signed.is_ok_and(|signed| {
        signed.duration_since(Timestamp::now() + AHEAD).abs() < SignedDuration::from_mins(5)
    })
}
