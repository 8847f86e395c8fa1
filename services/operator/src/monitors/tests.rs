//! Tests of the translation, and of the reports of what it leaves out.

use model::ResourceId;

use super::*;
use crate::unused;

fn object(kind: Kind, spec: &Value) -> Object {
    let source: ResourceId = "source:prod".parse().unwrap();
    let manifest = json!({"metadata": {"namespace": "shop", "name": "nas"}, "spec": spec});
    Object::new(kind, (&source, "prod"), &manifest)
}

fn job(spec: &Value) -> Result<Value, String> {
    let watched = ["shop".to_owned(), "db".to_owned()];
    scrape_config(&object(Kind::ScrapeConfig, spec), (0, spec), &watched)
}

#[test]
fn a_scrape_config_becomes_a_job_with_its_discoveries() {
    let spec = json!({"jobName": "storage", "scrapeInterval": "10s", "metricsPath": "/snmp", "scheme": "HTTPS",
        "enableHTTP2": false, "nameEscapingScheme": "AllowUTF8", "params": {"module": ["if"]},
        "staticConfigs": [{"targets": ["nas.example:9100"], "labels": {"rackId": "7"}}],
        "consulSDConfigs": [{"server": "consul.example:8501", "scheme": "HTTPS", "allowStale": false}],
        "kubernetesSDConfigs": [{"role": "EndpointSlice", "namespaces": {"names": ["db", "vault"]}}, {"role": "Pod"}]});
    let config = job(&spec).unwrap();
    for (pointer, expected) in [
        ("/job_name", json!("scrapeConfig/shop/nas")),
        ("/scrape_interval", json!("10s")),
        ("/metrics_path", json!("/snmp")),
        ("/scheme", json!("https")),
        ("/enable_http2", json!(false)),
        ("/metric_name_escaping_scheme", json!("allow-utf-8")),
        ("/params", spec["params"].clone()),
        ("/static_configs", spec["staticConfigs"].clone()),
        ("/consul_sd_configs/0/scheme", json!("https")),
        ("/consul_sd_configs/0/allow_stale", json!(false)),
        ("/kubernetes_sd_configs/0/role", json!("endpointslice")),
        ("/kubernetes_sd_configs/0/namespaces/names", json!(["db"])),
        ("/kubernetes_sd_configs/1/namespaces/names", json!(["shop", "db"])),
        ("/relabel_configs/1", json!({"target_label": "job", "replacement": "storage"})),
    ] {
        assert_eq!(config.pointer(pointer), Some(&expected), "{pointer}");
    }
    assert_eq!(unused::of_monitor(&object(Kind::ScrapeConfig, &spec)), None);
}

#[test]
fn a_scrape_config_cannot_use_files_proxies_or_what_the_source_does_not_watch() {
    for (list, entry, expected) in [
        ("fileSDConfigs", json!({"files": ["a.json"]}), "spec.fileSDConfigs is not supported"),
        ("gceSDConfigs", json!({"zone": "a"}), "resource_sd_configs"),
        ("httpSDConfigs", json!({"proxyUrl": "http://proxy.example"}), "address policy"),
        ("kubernetesSDConfigs", json!({"apiServer": "other.example"}), "`apiServer`"),
        ("kubernetesSDConfigs", json!({"namespaces": {"names": ["vault"]}}), "source watches"),
    ] {
        let reason = job(&json!({list: [entry]})).unwrap_err();
        assert!(reason.contains(expected), "{reason}");
    }
}

#[test]
fn fields_without_effect_are_named_unless_they_have_a_zero_value() {
    let endpoint = json!({"port": "web", "proxyFromEnvironment": false,
        "oauth2": {"tokenUrl": "https://id.example", "tlsConfig": {"serverName": "id"}}});
    let spec = json!({"scrapeClass": "mesh", "selector": {"matchLabels": {"a": "b"}}, "endpoints": [endpoint]});
    assert_eq!(
        unused::of_monitor(&object(Kind::ServiceMonitor, &spec)).as_deref(),
        Some("spec.scrapeClass, spec.endpoints.0.oauth2.tlsConfig have no effect")
    );
}

#[test]
fn a_server_alerts_only_if_it_has_settings_that_change_results() {
    let alerts = |kind, spec: Value| unused::of_unapplied(&object(kind, &spec)).map(|one| one.1);
    assert_eq!(alerts(Kind::Prometheus, json!({"replicas": 2, "externalLabels": {}})), Some(false));
    assert_eq!(alerts(Kind::Prometheus, json!({"remoteWrite": [{"url": "a"}]})), Some(true));
    assert_eq!(alerts(Kind::AlertmanagerConfig, json!({})), Some(true));
    assert_eq!(alerts(Kind::ScrapeConfig, json!({})), None);
}
