//! The keys of the section `alerts` and of the Alertmanager configuration file.

use std::sync::LazyLock;

use alerts::{BOOLEAN, DURATION, EscalationConfig, LABELS, Objective, Routing};
use model::{
    Millis,
    kind::{Key, PATH, SCALAR, SCALARS, ValueType},
};
use receivers::{GLOBAL, HTTP_CONFIG, RECEIVER, URL, secret};

const HOUR: Millis = Millis::from_secs(3_600);

/// The keys of the section `alerts`.
pub static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let escalation =
        [EscalationConfig::FALLBACKS, EscalationConfig::ESCALATIONS, EscalationConfig::SCHEDULES];
    [&INLINE_KEYS[..], &escalation, OWN_KEYS].concat()
});

const OWN_KEYS: &[Key] = &[
    TEMPLATES,
    Key::new(
        "alertmanager_config_file",
        PATH,
        "File with routes and receivers in Alertmanager's format, instead of `route`; see `bellwether explain alertmanager`.",
    ),
    Key::new(
        "add_receivers",
        ValueType::Bool,
        "For `config apply`: add its receivers to those of the nodes' files, instead of replacing these and their routes.",
    )
    .defaults_to("false"),
    Key::new(
        "default_receiver",
        SCALAR,
        "Receiver or schedule, without a scope, for alerts whose team has no receiver or whose receivers all fail.",
    ),
    Key::new(
        "rule_files",
        ValueType::List(1_000, &SCALAR),
        "Prometheus rule files. Wildcards are allowed.",
    ),
    Key::new(
        "rule_groups",
        ValueType::Any,
        "A list of rule groups, as under `groups` in a Prometheus rule file.",
    ),
    Key::new(
        "evaluation_interval",
        ValueType::Duration(Millis(100), HOUR.times(24)),
        "Evaluation interval of rule groups that set none.",
    )
    .defaults_to("1m"),
    Key::new(
        "alertmanagers",
        ValueType::List(
            20,
            &ValueType::Shorthand(&[PEER_URL, PEER_URL_FILE, PEER_URL_SECRET, HTTP_CONFIG]),
        ),
        "External Alertmanagers that receive all alerts.",
    ),
    Key::new(
        "external_url",
        URL,
        "Public URL of the cluster, used in links. The API accepts its host and path.",
    ),
    Key::new(
        "external_labels",
        LABELS,
        "Labels added to the alerts of rules, to all alerts sent to `alertmanagers`, and to `/federate`.",
    ),
    Key::new("monitoring_labels", LABELS, "Labels of alerts about Bellwether itself.")
        .defaults_to(r#"{"team": "monitoring"}"#),
    Key::new("health_for", DURATION, "How long a resource must be unhealthy before it alerts.")
        .defaults_to("0s"),
    Key::new(
        "without_quorum",
        BOOLEAN,
        "While this node cannot commit, run checks, scrapes and rules on it, and send unconfirmed alerts.",
    )
    .defaults_to("true"),
    Key::new(
        "heartbeat",
        ValueType::Object(HEARTBEAT),
        "Dead man's switch: an external service that pages when these requests stop.",
    ),
    Key::new(
        "objectives",
        ValueType::List(1_000, &ValueType::Object(Objective::KEYS)),
        "Service level objectives.",
    ),
];

const PEER_URL: Key = Key::new("url", URL, "URL of the server. This or `url_file` is required.")
    .holding(model::redact::Secrecy::SecretPath);
const PEER_URL_FILE: Key = Key::new("url_file", PATH, "File that contains the URL.");
const PEER_URL_SECRET: Key = secret("url_secret");

const HEARTBEAT: &[Key] = &[
    PEER_URL,
    PEER_URL_FILE,
    PEER_URL_SECRET,
    Key::new("interval", ValueType::Duration(Millis(1_000), HOUR), "Time between heartbeats.")
        .defaults_to("1m"),
    HTTP_CONFIG,
];

const TEMPLATES: Key =
    Key::new("templates", SCALARS, "Files with notification templates. Wildcards are allowed.");

/// Alertmanager's keys that mean the same in its file and in the section `alerts`.
pub(crate) static INLINE_KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    static ITEM: LazyLock<ValueType> = LazyLock::new(|| ValueType::Object(&RECEIVER));
    let own = [
        Key::new("global", ValueType::Object(&GLOBAL), "Defaults for all receivers."),
        Key::new(
            "receivers",
            ValueType::List(10_000, &ITEM),
            "Named sets of notification integrations.",
        ),
    ];
    [Routing::KEYS, &own].concat()
});

/// The keys of the file that `alerts.alertmanager_config_file` names.
pub static ALERTMANAGER_KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| {
    let ignored = ["tracing", "event_recorder"].map(|name| {
        Key::new(name, ValueType::Any, "Accepted for compatibility with Alertmanager, and ignored.")
            .secret()
    });
    [&INLINE_KEYS[..], &[TEMPLATES], &ignored].concat()
});
