//! `bellwether rule test` on service profiles.

use std::{fs, path::Path};

use serde_json::json;

use crate::support::bellwether;

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/profiles");

#[test]
fn every_shipped_profile_passes_its_unit_tests() {
    let files = fs::read_dir(DIRECTORY)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let tests = files.filter_map(|file| {
        Some(format!("{DIRECTORY}/tests/{}.test.yml", file.strip_suffix(".yaml")?))
    });
    let tests: Vec<_> = tests.collect();
    let arguments = ["rule", "test"].into_iter().chain(tests.iter().map(String::as_str));
    let run = bellwether(&arguments.collect::<Vec<_>>());
    assert_eq!(run.code, 0, "{}{}", run.stdout, run.stderr);
}

#[test]
fn only_a_permanent_mount_that_vanishes_is_a_fault() {
    let run = bellwether(&["rule", "test", &format!("{DIRECTORY}/tests/node-mounts.test.yml")]);
    assert_eq!(run.code, 0, "{}{}", run.stdout, run.stderr);
}

#[test]
fn an_unhealthy_resource_that_a_test_does_not_list_fails_it() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("nginx.test.yml");
    let test = json!({"profile_files": [Path::new(DIRECTORY).join("nginx.yaml")], "tests": [{
        "input_series": [{"series": "nginx_up{job='j', instance='a'}", "values": "0x10"}],
        "profile_test": [{"eval_time": "10m"}],
    }]});
    fs::write(&file, test.to_string()).unwrap();
    let run = bellwether(&["rule", "test", file.to_str().unwrap()]);
    assert_eq!(run.code, 1);
    assert!(run.stdout.contains("is unexpectedly CRITICAL"), "{}{}", run.stdout, run.stderr);
}
