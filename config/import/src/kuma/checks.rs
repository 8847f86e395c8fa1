//! Selects the check for each type of monitor, and converts the types that need only a few keys.

use model::Millis;
use serde_json::json;

use super::{
    credentials, database, docker, http, json_query,
    monitor::Monitor,
    row::{Row, address},
};
use crate::{
    draft::{Draft, with_port},
    input::{items, text},
};

type Convert = fn(&mut Draft, &Monitor<'_>);

const TYPES: [(&str, Convert); 18] = [
    ("http", http::request),
    ("keyword", http::keyword),
    ("json-query", json_query::convert),
    ("real-browser", http::browser),
    ("websocket-upgrade", http::websocket),
    ("rabbitmq", http::rabbitmq),
    ("docker", docker::over_tcp),
    ("postgres", database::convert),
    ("mysql", database::convert),
    ("redis", database::convert),
    ("port", port),
    ("ping", ping),
    ("dns", dns),
    ("push", push),
    ("smtp", smtp),
    ("grpc-keyword", grpc),
    ("ntp", ntp),
    ("system-service", system_service),
];

/// Uptime Kuma detects the protocol from the server's greeting, but the conversion only knows the port.
const STARTTLS_PORTS: [(u64, &str); 4] =
    [(25, "smtp"), (587, "smtp"), (2525, "smtp"), (143, "imap")];
/// The default payload of `ping`.
const PING_BYTES: u64 = 56;

pub(super) fn convert(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    let name = row.trimmed("type");
    match TYPES.iter().find(|(known, _)| *known == name) {
        None if name == "snmp" => draft.blockers.push(
            "there is no check for a single OID; the source `snmp` monitors the whole device"
                .to_owned(),
        ),
        None => draft.blockers.push(format!("there is no check for the type `{name}`")),
        Some(_) if row.is_on("upside_down") => upside_down(draft, row),
        Some((_, convert)) => convert(draft, monitor),
    }
}

/// Other types are not even written as comments, because enabling those would reverse their meaning.
fn upside_down(draft: &mut Draft, row: &Row) {
    if !row.is("type", "port") || checks_certificate(row) || expects_tls_alert(row) {
        draft.blockers.push(
            "it is upside down, and only a plain TCP port can be expected to fail".to_owned(),
        );
        return;
    }
    draft.check = json!({"scan": [row.integer("port")], "expect": []});
    draft.target("ports", "host", &row.trimmed("hostname"));
    draft.resource["thresholds"] = json!({"open_ports": {"critical": 0}});
    draft.notes.push("it is CRITICAL as soon as the port is open, without retries".to_owned());
}

fn checks_certificate(row: &Row) -> bool {
    row.is_on("expiry_notification")
        && (row.is("smtp_security", "secure") || row.is("smtp_security", "starttls"))
}

fn expects_tls_alert(row: &Row) -> bool {
    row.has("expected_tls_alert") && !row.is("expected_tls_alert", "none")
}

fn port(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    draft.target("tcp", "address", &row.address("hostname", "port", 0));
    if expects_tls_alert(row) {
        draft.lost.push("the expected TLS alert; only the port is checked".to_owned());
        return;
    }
    if !checks_certificate(row) {
        return;
    }
    if row.is("smtp_security", "starttls") {
        let known = STARTTLS_PORTS.iter().find(|(port, _)| row.integer("port") == Some(*port));
        let Some((_, protocol)) = known else {
            draft.lost.push(
                "the certificate; use a `tls` check, and name the protocol in `starttls`"
                    .to_owned(),
            );
            return;
        };
        draft.check["starttls"] = json!(protocol);
    }
    draft.kind = "tls";
    draft.check["min_days"] = monitor.kuma.certificate_days.into();
}

fn ping(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    draft.target("icmp", "host", &row.trimmed("hostname"));
    // With a deadline, `ping -c 1` repeats a lost request. The default of 3 is closer to that than 1, and 20 is the limit.
    draft.set("count", row.integer("ping_count").map(|count| count.clamp(3, 20)));
    if let Some(size) = row.positive("packet_size").filter(|size| *size != PING_BYTES) {
        draft.lost.push(format!("the packet size of {size} bytes"));
    }
}

fn dns(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    draft.target("dns", "name", &row.trimmed("hostname"));
    draft.set("type", row.text("dns_resolve_type"));
    let servers = row.trimmed("dns_resolve_server");
    let mut servers = servers.split(',').map(str::trim).filter(|server| !server.is_empty());
    draft.set(
        "server",
        servers.next().map(|host| address(host, row.positive("port").unwrap_or(53))),
    );
    if servers.next().is_some() {
        draft.notes.push("only the first resolver is queried, without a fallback".to_owned());
    }
    if !has_conditions(row) {
        return;
    }
    // Uptime Kuma compares only one field of an SOA record.
    match items(&row.json("conditions").unwrap_or_default()) {
        [only] if only["operator"] == "equals" && !row.is("dns_resolve_type", "SOA") => {
            draft.check["expect"] = json!([text(&only["value"])]);
        }
        _ => draft.lost.push("the conditions; any record of the type passes".to_owned()),
    }
}

pub(super) fn has_conditions(row: &Row) -> bool {
    row.has("conditions") && row.json("conditions").is_none_or(|all| !items(&all).is_empty())
}

fn push(draft: &mut Draft, monitor: &Monitor<'_>) {
    // Uptime Kuma also allows one more second.
    let ttl = Millis::from_secs(monitor.interval_seconds() + 1);
    draft.kind = "push";
    draft.check = json!({"ttl": ttl.to_string(), "on_missed": "critical"});
    draft.notes.push("the push URL changes; give the sender this resource's ping URL".to_owned());
}

fn smtp(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    draft.target("tls", "address", &row.address("hostname", "port", 25));
    match row.trimmed("smtp_security").as_str() {
        "starttls" => draft.check["starttls"] = "smtp".into(),
        "secure" => {
            draft.lost.push("the SMTP dialogue; only the TLS handshake is checked".to_owned());
        }
        _ => {
            draft.kind = "tcp";
            draft.check["expect"] = "220".into();
            draft.lost.push("the SMTP dialogue; only the greeting is checked".to_owned());
        }
    }
}

fn grpc(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    let uses_tls = row.is_on("grpc_enable_tls");
    draft.target("grpc", "address", &with_port(&row.trimmed("grpc_url"), 443));
    let service = row.trimmed("grpc_service_name");
    if !matches!(service.as_str(), "Health" | "grpc.health.v1.Health")
        || !row.is("grpc_method", "check")
    {
        draft.kind = if uses_tls { "tls" } else { "tcp" };
        draft.lost.push("the gRPC call and its keyword; only the connection is checked".to_owned());
        return;
    }
    draft.check["tls"] = uses_tls.into();
    let request = row.json("grpc_body").unwrap_or_default();
    draft.set("service", request["service"].as_str().filter(|name| !name.is_empty()));
    for (name, value) in http::headers(draft, row, "grpc_metadata") {
        credentials::header(draft, &name, value);
    }
    if !row.is("keyword", "SERVING") || row.is_on("invert_keyword") {
        draft.lost.push("the keyword; the status must be SERVING".to_owned());
    }
}

/// The fallbacks are Uptime Kuma's, which fails at a limit and not only above it.
fn ntp(draft: &mut Draft, monitor: &Monitor<'_>) {
    let row = monitor.row;
    let limit = |column: &str, default: u64| row.positive(column).unwrap_or(default);
    draft.target("ntp", "address", &row.address("hostname", "port", 123));
    draft.check["max_stratum"] = (limit("ntp_stratum_threshold", 5) - 1).into();
    draft.check["max_offset"] =
        Millis(limit("ntp_time_offset_threshold", 1_000)).to_string().into();
    draft.check["max_root_distance"] =
        Millis(limit("ntp_root_dispersion_threshold", 500)).to_string().into();
    draft.notes.push("exceeding a limit is a WARNING, which alerts but is no downtime".to_owned());
}

fn system_service(draft: &mut Draft, monitor: &Monitor<'_>) {
    draft.kind = "systemd";
    draft.check["unit"] = monitor.row.trimmed("system_service_name").into();
    draft.notes.push(
        "it checks systemd on the node's host; for another host, set `probe_agent`".to_owned(),
    );
}
