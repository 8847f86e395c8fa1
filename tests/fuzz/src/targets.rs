//! The fuzz targets. Each is named after its directory in `corpus/`.

use config::Scope;
use kit::{CheckKind, descriptions};
use model::{Kinds, kind::Kind};

/// A function that panics if an input violates its property.
pub(crate) type Property = fn(&[u8]);

/// `scripts/fuzz` reads the names from this table, one per line.
const TARGETS: &[(&str, Property)] = &[
    ("agent_frames", link::fuzzing::frames),
    ("agent_proxy", link::fuzzing::proxy),
    ("agent_spool", agent::fuzzing::segment),
    ("agent_token", link::fuzzing::token),
    ("cloud_xml", cloud::xml::fuzz),
    ("config", config),
    ("cron", model::fuzzing::cron),
    ("cursor", model::fuzzing::cursor),
    ("dns_answer", checks::fuzzing::dns_answer),
    ("docker_api", source_docker::fuzzing::responses),
    ("duration", model::fuzzing::duration),
    ("exposition", wire::fuzzing::exposition),
    ("grafana", configuration::dashboard::fuzzing::grafana),
    ("grpc_health", checks::fuzzing::grpc_health),
    ("host_files", checks::fuzzing::host_files),
    ("http_answer", http_answer),
    ("import", import),
    ("kafka_records", kafka::fuzz),
    ("kubeconfig", source_kubernetes::fuzzing::kubeconfig),
    ("lifecycle_messages", lifecycle_messages),
    ("link_template", config::fuzzing::link_template),
    ("log_query", logquery::fuzzing::exchange),
    ("log_lines", tail::fuzz),
    ("mysql", databases::mysql::fuzzing::session),
    ("ntp_reply", checks::fuzzing::ntp_reply),
    ("pasted_target", pasted_target),
    ("path_reply", checks::fuzzing::path_reply),
    ("port_lists", checks::fuzzing::port_lists),
    ("postgres_frames", databases::fuzzing::postgres_frames),
    ("promql", promql),
    ("pulsar_batch", sink_pulsar::fuzz_batch),
    ("push", wire::fuzzing::push),
    ("query_response", query_response),
    ("rdap", checks::fuzzing::rdap),
    ("record", raft::fuzzing::record),
    ("redis_info", databases::fuzzing::redis_info),
    ("remote_write", wire::fuzzing::remote_write),
    ("resp", databases::fuzzing::resp),
    ("sample_frame", series::frame::fuzz),
    ("selector", model::fuzzing::selector),
    ("series_csv", analysis::csv::fuzz),
    ("size", model::fuzzing::size),
    ("snmp_datagram", source_snmp::fuzzing::datagram),
    ("snmp_keys", source_snmp::fuzzing::keys),
    ("snmp_objects", source_snmp::fuzzing::objects),
    ("snmp_walk", source_snmp::fuzzing::walk),
    ("sql_literals", databases::fuzzing::sql_literals),
    ("syslog_stream", logs::fuzz_syslog),
    ("tls_hello", checks::fuzzing::tls_hello),
    ("traceparent", traces::fuzz_traceparent),
];

/// Returns the property of the target with this name.
pub(crate) fn find(name: &str) -> Option<Property> {
    TARGETS.iter().find(|(known, _)| *known == name).map(|(_, property)| *property)
}

/// YAML, templates and the shared sections. The node's unit tests fuzz the node-only sections.
fn config(bytes: &[u8]) {
    const CHECKS: &[CheckKind] = &[
        checks::host::KIND,
        checks::http::KIND,
        checks::tcp::KIND,
        checks::icmp::KIND,
        checks::path::KIND,
        checks::dns::KIND,
        checks::tls::KIND,
        checks::push::KIND,
        checks::exec::KIND,
    ];
    const DESCRIPTIONS: [Kind; CHECKS.len()] = descriptions(CHECKS);

    config::fuzzing::document(bytes, Kinds::new(&DESCRIPTIONS), |root, context| {
        let defaults = context.defaults(root);
        let secrets = context.secrets(root);
        let sinks = context.sinks(root, &[sink_file::KIND, sink_pulsar::KIND], &[]);
        let scope = Scope {
            node: "n1",
            region: None,
            defaults: &defaults,
            secrets: &secrets,
            omitted: &[],
            lint: true,
        };
        let resources = context.resources(root, &scope);
        // The corpus contains node-only sections; without this, most inputs would be rejected.
        root.ignore_rest();
        (defaults, secrets, sinks, resources)
    });
}

/// The responses of targets in HTTP checks.
fn http_answer(bytes: &[u8]) {
    checks::fuzzing::http_answer(bytes, |runtime| runtime.start_paused(true));
}

/// The files of Gatus, the blackbox exporter and Uptime Kuma.
fn import(bytes: &[u8]) {
    const CHECKS: &[CheckKind] = &[
        checks::http::KIND,
        checks::tcp::KIND,
        checks::icmp::KIND,
        checks::dns::KIND,
        checks::tls::KIND,
        checks::push::KIND,
        databases::redis::KIND,
        source_docker::KIND,
    ];
    const DESCRIPTIONS: [Kind; CHECKS.len()] = descriptions(CHECKS);

    import::fuzzing::import(bytes, Kinds::new(&DESCRIPTIONS));
}

/// The lifecycle messages of the Kafka source, and the templates that they fill in.
fn lifecycle_messages(bytes: &[u8]) {
    const DESCRIPTIONS: [Kind; 1] = descriptions(&[checks::http::KIND]);

    source_kafka::fuzzing::messages(bytes, Kinds::new(&DESCRIPTIONS));
}

/// The guessing of a check from a pasted URL or address.
fn pasted_target(bytes: &[u8]) {
    const CHECKS: &[CheckKind] =
        &[checks::http::KIND, checks::tcp::KIND, checks::icmp::KIND, checks::tls::KIND];
    const DESCRIPTIONS: [Kind; CHECKS.len()] = descriptions(CHECKS);

    config::fuzzing::pasted_target(bytes, Kinds::new(&DESCRIPTIONS));
}

/// The parsing of PromQL, including the translation of its regular expressions, and its rewriting for a team.
fn promql(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    match promql::Query::parse(&text) {
        Ok(query) => drop(query.selectors()),
        Err(error) => assert!(error.to_string().starts_with("parse error"), "{error}"),
    }
    let scope = "team=a".parse().expect("it is a selector");
    let labels = promql::StoreLabels {
        external: series::Labels::of([("job", "eu")]),
        ..promql::StoreLabels::default()
    };
    let rewritten =
        promql::restrict(&text, &scope, &labels).and_then(|text| promql::Query::parse(&text));
    for matchers in rewritten.iter().flat_map(promql::Query::selectors) {
        assert!(matchers.iter().any(|one| one.name == "team" && one.value == "a"), "{text}");
    }
}

/// The result of a query to an external store.
fn query_response(bytes: &[u8]) {
    for series in
        promql::response::value(bytes).into_iter().flat_map(promql::QueryValue::into_series)
    {
        assert!(series.samples.times.is_sorted());
        for (_, histogram) in &series.samples.histograms {
            drop(promql::buckets(histogram));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

    /// One file suffices, because the crate that defines a property replays its whole corpus.
    #[test]
    fn every_target_has_a_corpus_and_accepts_its_first_file() {
        for (name, _) in TARGETS {
            let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(name);
            let entries = fs::read_dir(corpus).expect(name);
            let first = entries.map(|entry| entry.unwrap().path()).min().expect(name);
            let property = find(name).expect(name);
            property(&fs::read(first).unwrap());
        }
    }
}
