//! The tools. Each is a `GET` route, and its arguments are parameters of that route.

use axum::http::Uri;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};

pub(super) struct Tool {
    pub(super) name: &'static str,
    description: &'static str,
    /// An argument that is named in braces goes there, and the others go into the query.
    path: &'static str,
    arguments: &'static [Argument],
}

#[derive(Clone, Copy)]
struct Argument {
    name: &'static str,
    /// A type of JSON Schema.
    kind: &'static str,
    description: &'static str,
    absent: Absent,
}

/// The effect of omitting an argument.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Absent {
    Omitted,
    Rejected,
    Defaults(u32),
}

const RESOURCE: Argument = text("id", "Resource id, such as host:web1").required();
const SELECTOR: Argument = text("selector", "Label selector, such as team=shop,env=prod");
const FROM: Argument = text("from", "Start of the time range, in RFC 3339");
const TO: Argument = text("to", "End of the time range, in RFC 3339. Default: now");
const QUERY: Argument = text("query", "PromQL expression").required();
/// The routes' own defaults would often exceed the size of a result.
const LIMIT: Argument = Argument {
    absent: Absent::Defaults(20),
    ..typed("limit", "integer", "Maximum number of results")
};

pub(super) const TOOLS: &[Tool] = &[
    Tool {
        name: "get_status",
        description: "Returns the current problems, grouped by root cause.",
        path: "/api/v1/dashboard/situation",
        arguments: &[],
    },
    Tool {
        name: "list_resources",
        description: "Lists monitored resources with their health, sorted by id.",
        path: "/api/v1/infrastructure/resources",
        arguments: &[
            text("health_status", "HEALTHY, WARNING, CRITICAL or UNKNOWN"),
            text("resource_type", "Type, such as HOST, SERVICE or ENDPOINT"),
            text("labels", SELECTOR.description),
            text("name", "Name prefix"),
            text("fields", "Only the id and these fields, such as name,health_status,reason"),
            LIMIT,
        ],
    },
    Tool {
        name: "get_resource",
        description: "Returns a resource with its faults, metrics, check and dependencies.",
        path: "/api/v1/infrastructure/resources/{id}",
        arguments: &[RESOURCE],
    },
    Tool {
        name: "list_incidents",
        description: "Lists incidents, newest first.",
        path: "/api/v1/incidents",
        arguments: &[typed("open", "boolean", "Only unresolved incidents"), LIMIT],
    },
    Tool {
        name: "get_incident",
        description: "Returns an incident with its timeline.",
        path: "/api/v1/incidents/{id}",
        arguments: &[typed("id", "integer", "Incident number").required()],
    },
    Tool {
        name: "find_causes",
        description: "Returns likely causes and similar incidents, for an incident or a time range.",
        path: "/api/v1/analysis/causes",
        arguments: &[
            typed("incident", "integer", "Incident number. Excludes the other arguments"),
            text("resource_id", "The resource with the symptom. Needs `from`"),
            FROM,
            TO,
        ],
    },
    Tool {
        name: "list_changes",
        description: "Lists deployments and other recorded changes, newest first.",
        path: "/api/v1/changes",
        arguments: &[
            text("resource_id", "Only changes of this resource or its direct dependencies"),
            SELECTOR,
            FROM,
            TO,
            LIMIT,
        ],
    },
    Tool {
        name: "query_metrics",
        description: "Evaluates PromQL at one time. For a trend, use a subquery such as up[1h:5m].",
        path: "/api/v1/query",
        arguments: &[QUERY, text("time", "Evaluation time, in RFC 3339. Default: now"), LIMIT],
    },
    Tool {
        name: "get_logs",
        description: "Returns the newest log lines of a resource, by default from the last hour.",
        path: "/api/v1/infrastructure/resources/{id}/logs",
        arguments: &[RESOURCE, FROM, TO, LIMIT],
    },
    Tool {
        name: "get_impact",
        description: "Lists what would be down or degraded if the selected resources were down.",
        path: "/api/v1/analysis/impact",
        arguments: &[
            text("resource_id", "Resource ids, separated by commas"),
            text("node", "Name of a host or a Kubernetes node"),
            text("zone", "Availability zone"),
            SELECTOR,
            LIMIT,
        ],
    },
    Tool {
        name: "find_blind_spots",
        description: "Lists gaps in the monitoring, such as alerts that reach no one, each with a fix.",
        path: "/api/v1/analysis/doctor",
        arguments: &[],
    },
];

impl Tool {
    /// Returns the entry for `tools/list`.
    pub(super) fn describe(&self) -> Value {
        let mut properties = Map::new();
        let mut required = Vec::new();
        for argument in self.arguments {
            let mut schema = json!({"type": argument.kind, "description": argument.description});
            match argument.absent {
                Absent::Omitted => {}
                Absent::Rejected => required.push(argument.name),
                Absent::Defaults(value) => schema["default"] = json!(value),
            }
            properties.insert(argument.name.to_owned(), schema);
        }
        json!({
            "name": self.name,
            "description": self.description,
            "inputSchema": {
                "type": "object",
                "properties": properties,
                "required": required,
                "additionalProperties": false,
            },
            "annotations": {"readOnlyHint": true},
        })
    }

    /// Returns the route's URI for these arguments. The route validates their values.
    pub(super) fn uri(&self, arguments: &Value) -> Result<Uri, String> {
        if !arguments.is_object() && !arguments.is_null() {
            return Err("`arguments` must be an object".to_owned());
        }
        let known: Vec<&str> = self.arguments.iter().map(|argument| argument.name).collect();
        let mut given = arguments.as_object().into_iter().flat_map(Map::keys);
        if let Some(name) = given.find(|name| !known.contains(&name.as_str())) {
            return Err(format!("unknown argument `{name:.80}`; expected any of {known:?}"));
        }
        let mut path = self.path.to_owned();
        let mut query = Vec::new();
        for argument in self.arguments {
            let Some(value) = argument.value(&arguments[argument.name])? else { continue };
            // Encoding everything prevents a value from selecting another route.
            let value = utf8_percent_encode(&value, NON_ALPHANUMERIC).to_string();
            let placeholder = format!("{{{}}}", argument.name);
            if path.contains(&placeholder) {
                path = path.replace(&placeholder, &value);
            } else {
                query.push(format!("{}={value}", argument.name));
            }
        }
        if !query.is_empty() {
            path = format!("{path}?{}", query.join("&"));
        }
        path.parse().map_err(|_| "the arguments are too long".to_owned())
    }
}

impl Argument {
    const fn required(self) -> Self {
        Self { absent: Absent::Rejected, ..self }
    }

    /// Models often send `null` or an empty string for an argument that they mean to omit.
    fn value(&self, given: &Value) -> Result<Option<String>, String> {
        match given {
            Value::String(text) if !text.is_empty() => Ok(Some(text.clone())),
            // In JSON Schema, 20.0 is an integer, and some clients send every number as a float.
            Value::Number(number) if number.is_f64() => {
                Ok(number.as_f64().map(|float| float.to_string()))
            }
            Value::Number(_) | Value::Bool(_) => Ok(Some(given.to_string())),
            Value::Array(_) | Value::Object(_) => {
                Err(format!("`{}` must be of type {}", self.name, self.kind))
            }
            Value::Null | Value::String(_) => match self.absent {
                Absent::Omitted => Ok(None),
                Absent::Rejected => Err(format!("`{}` is required", self.name)),
                Absent::Defaults(value) => Ok(Some(value.to_string())),
            },
        }
    }
}

const fn text(name: &'static str, description: &'static str) -> Argument {
    typed(name, "string", description)
}

const fn typed(name: &'static str, kind: &'static str, description: &'static str) -> Argument {
    Argument { name, kind, description, absent: Absent::Omitted }
}
