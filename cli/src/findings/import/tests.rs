//! The test data is shortened output of Trivy 0.70 with made-up advisories, and of OpenTofu 1.11 with moto.

use serde_json::{Value, json};

use super::reduce;

const REPORT: &str = include_str!("tests/trivy.json");
const STATE: &str = include_str!("tests/state.json");

fn request(file: impl Into<Vec<u8>>) -> Value {
    json!(reduce(file.into(), Some("prod")).unwrap())
}

#[test]
fn no_secret_is_sent_and_the_encoding_of_powershell_changes_nothing() {
    for file in [REPORT, STATE] {
        assert!(file.contains("hunter2") && !request(file).to_string().contains("hunter2"));
        let marked = format!("\u{feff}{file}");
        let utf_16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(request(utf_16), request(file));
        assert_eq!(request(marked), request(file));
    }
    let sent = request(REPORT).to_string();
    assert!(sent.contains("CVE-2099-0003") && !sent.contains("LOW"), "{sent}");
}

#[test]
fn resources_get_the_ids_and_labels_of_their_source() {
    let resources = &request(STATE)["resources"];
    assert_eq!(resources[0]["id"], "group:123456789012:eu-west-1:workers");
    assert_eq!(resources[0]["labels"]["team"], "shop");
    assert_eq!(resources[1]["id"], "database:123456789012:eu-west-1:orders");
    assert_eq!(resources[2]["address"], "module.app.aws_instance.web[0]");
    let labels = json!({"cloud": "aws", "account": "123456789012", "size": "t3.micro", "zone": "eu-west-1a",
        "Name": "web-0", "team": "shop"});
    assert_eq!(resources[2]["labels"], labels);

    let sql =
        "/subscriptions/s/resourceGroups/Shop/providers/Microsoft.Sql/servers/main/databases/a";
    for (kind, id, expected) in [
        ("google_compute_instance", "projects/p/zones/z-b/instances/a", "instance:p:z-b:a"),
        ("azurerm_mssql_database", sql, "database:s:shop:sql:main:a"),
    ] {
        let one = json!({"address": "a", "mode": "managed", "type": kind, "values": {"id": id, "name": "a"}});
        let state =
            json!({"format_version": "1.0", "values": {"root_module": {"resources": [one]}}});
        assert_eq!(request(state.to_string())["resources"][0]["id"], expected);
    }
}

#[test]
fn older_output_and_state_files_give_the_same_request() {
    let values = json!({"id": "i-1", "arn": "arn:aws:ec2:eu-west-1:1:instance/i-1",
        "tags": {"team": "shop", "note": "hunter2"}});
    let shown = |version: &str, address: &str| {
        let one = json!({"address": address, "index": "a", "mode": "managed", "type": "aws_instance",
            "values": values, "sensitive_values": {"tags": {"note": true}}});
        let module = json!({"address": "module.app", "resources": [one]});
        let state = json!({"format_version": version, "values": {"root_module": {"child_modules": [module]}}});
        request(state.to_string())
    };
    let expected = shown("1.0", r#"module.app.aws_instance.web["a"]"#);
    assert_eq!(shown("0.1", "aws_instance.web"), expected);

    let path = json!([{"type": "get_attr", "value": "tags"},
        {"type": "index", "value": {"value": "note", "type": "string"}}]);
    let instances = json!([{"index_key": "a", "attributes": values, "sensitive_attributes": [path]},
        {"index_key": "a", "deposed": "00000001", "attributes": values}]);
    let file = json!({"version": 4, "lineage": "l", "resources": [
        {"module": "module.app", "mode": "managed", "type": "aws_instance", "name": "web", "instances": instances}]});
    assert_eq!(request(file.to_string()), expected);
}

#[test]
fn files_that_would_look_clean_are_rejected() {
    for (file, expected) in [
        ("\n", "it is empty"),
        (&REPORT[..200], "it is truncated"),
        (&STATE[..200], "it is truncated"),
        (&REPORT.replace("Results", "Other"), "has scanned nothing"),
        (&REPORT.replace("ImageID", "Other"), "scan an image"),
        (&REPORT.replace("CRITICAL", "critical"), "Severity `critical`"),
        (&STATE.replace("\"arn\"", "\"other\""), "has no values for the id"),
        (r#"{"format_version": "1.0"}"#, "the state is empty"),
        (r#"{"format_version": "1.2", "planned_values": {}}"#, "it is a plan"),
        (r#"{"format_version": "2.0"}"#, "is not 0.x or 1.x"),
        (r#"{"lineage": "l", "encrypted_data": "a"}"#, "is encrypted"),
        (r#"{"version": 3, "lineage": "l", "backend": {"type": "s3"}}"#, "settings of a backend"),
        (r#"{"lineage": "l", "resources": [{"mode": "a", "name": "b"}]}"#, "`type` is missing"),
        (r#"{"lineage": "l", "version": "hunter2"}"#, "a value has the wrong type at line 1"),
        ("{}", "expected the output"),
    ] {
        let error = reduce(file.into(), Some("prod")).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
