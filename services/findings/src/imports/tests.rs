//! Tests of the comparisons, without a node.

use kit::findings::Verdict;
use model::{
    CheckSpec, Owner, ResourceSpec, ResourceType, WallTime, change::Runtime, check::RunsOn,
};
use serde_json::{Value, json};

use super::{
    write::{MAX_SCOPE_IMPORTS, evictions},
    *,
};

const IMPORTED: WallTime = WallTime(0);
const LATER: WallTime = WallTime(3_600_000);

fn import(scope: &str, request: Value) -> Import {
    let scope = scope.parse().unwrap_or_default();
    Import::new(serde_json::from_value(request).unwrap(), scope, IMPORTED).unwrap()
}

fn report(scope: &str, name: &str, severity: &str, digests: &[&str]) -> Import {
    let found = json!({"VulnerabilityID": "CVE-1", "PkgName": "acme", "Severity": severity});
    let report = json!({"SchemaVersion": 2, "ArtifactName": name, "Results": [{"Vulnerabilities": [found]}],
        "Metadata": {"ImageID": format!("sha256:{severity}"), "RepoDigests": digests}});
    import(scope, json!({"trivy": report, "covers": ["critical", "high"]}))
}

fn state(scope: &str, ids: &[&str]) -> Import {
    let labels = json!({"cloud": "aws", "account": "1", "size": "small", "team": "a"});
    let all = ids.iter().map(|id| json!({"address": id, "id": id, "labels": labels}));
    import(scope, json!({"name": "prod", "resources": all.collect::<Vec<_>>()}))
}

fn row(id: &str, team: &str, edit: impl FnOnce(&mut ResourceSpec)) -> Resource {
    let mut spec = ResourceSpec::fed(id.parse().unwrap(), ResourceType::Workload, id, "");
    let labels = [("cloud", "aws"), ("account", "1"), ("size", "small"), ("team", team)];
    spec.labels = labels.into_iter().map(|(key, value)| (key, value.into())).collect();
    edit(&mut spec);
    let mut row = Resource::detached(Arc::new(spec));
    row.identity.owner = Owner::Source("source:aws".to_owned());
    // Any health other than UNKNOWN.
    row.state.health = row.state.health.overlaid("slow");
    row
}

fn cloud(listings_failing: f64) -> Vec<Arc<Resource>> {
    let check =
        CheckSpec::new("aws", &json!({"kinds": ["instances", "volumes"]}), RunsOn::Anywhere);
    let mut source = row("source:aws", "", |spec| spec.check = check);
    source.state.metrics.set("listings_failing", listings_failing);
    let rows = [
        source,
        row("instance:same", "a", |spec| spec.depends_on.push("volume:root".parse().unwrap())),
        row("volume:root", "a", |_| {}),
        row("instance:resized", "a", |spec| {
            spec.labels.insert("size", "large".into());
        }),
        row("instance:scaled", "a", |spec| {
            spec.labels.insert("aws:autoscaling:groupName", "w".into());
        }),
        row("instance:of-b", "b", |_| {}),
    ];
    rows.map(Arc::new).into()
}

fn failures(assessment: &Assessment) -> Vec<&str> {
    let verdicts = assessment.results.iter().map(|result| &result.verdict);
    verdicts
        .filter_map(|verdict| if let Verdict::Fail(text) = verdict { Some(&**text) } else { None })
        .collect()
}

#[test]
fn a_resource_is_missing_only_if_a_working_source_has_had_time_to_list_it() {
    let state =
        state("", &["instance:same", "instance:resized", "instance:gone", "database:unlisted"]);
    let compare = |failing, now| Clouds::new(&cloud(failing), now).compare(&state);
    let resized = r#"size is "large", but "small" in the state"#;
    assert_eq!(failures(&compare(0.0, LATER)), [resized, "gone does not exist"]);
    assert_eq!(compare(1.0, LATER), compare(0.0, LATER), "other instances are listed");
    let mut without_instances = cloud(1.0);
    without_instances.retain(|row| !row.id().as_str().starts_with("instance:"));
    assert!(failures(&Clouds::new(&without_instances, LATER).compare(&state)).is_empty());
    assert!(failures(&compare(0.0, IMPORTED)).is_empty());
    assert!(compare(0.0, WallTime::MAX).problem.is_some());
}

#[test]
fn states_add_up_but_a_team_can_neither_claim_nor_inspect_the_resources_of_another() {
    let rows = cloud(0.0);
    let clouds = Clouds::new(&rows, LATER);
    let states =
        [state("team=a", &["instance:same", "instance:of-b"]), state("", &["instance:resized"])]
            .map(Arc::new);
    assert_ne!(states[0].id, states[1].id);
    assert_eq!(
        failures(&clouds.unmanaged(&states[..1])),
        ["no imported state has the instance instance:resized"]
    );
    assert_eq!(
        failures(&clouds.unmanaged(&states)),
        ["no imported state has the instance instance:of-b"]
    );
    let own = clouds.compare(&states[0]);
    assert!(own.results.iter().all(|result| result.resource_id.as_str() != "instance:of-b"));
    assert!(failures(&own)[0].starts_with("of-b does not exist"));
}

#[test]
fn a_report_applies_to_its_own_build_and_scope_until_it_expires() {
    let imports = Imports::new(vec![
        report("team=a", "shop:1", "CRITICAL", &["shop@sha256:old"]),
        report("team=b", "shop:1", "LOW", &["shop@sha256:old"]),
        report("team=a", "unpushed:1", "LOW", &[]),
        report("team=a", "unpushed", "LOW", &[]),
    ]);
    for (team, image, digest, now, expected) in [
        ("a", "mirror:5000/shop:1", Some("sha256:old"), LATER, "Some([Fail"),
        ("a", "docker.io/library/shop:1", None, LATER, "Some([Fail"),
        ("b", "shop:1", Some("sha256:old"), LATER, "Some([Pass"),
        ("b", "shop:1", Some("sha256:new"), LATER, "Some([NotAssessed"),
        ("b", "shop:1", Some("sha256:old"), WallTime::MAX, "Some([NotAssessed"),
        ("a", "unpushed:1", Some("sha256:any"), LATER, "Some([Pass"),
        ("a", "unpushed:latest", Some("sha256:any"), LATER, "Some([NotAssessed"),
        ("c", "shop:1", None, LATER, "None"),
    ] {
        let verdicts =
            format!("{:?}", imports.assess_image(&row("w", team, |_| {}), image, digest, now));
        assert!(verdicts.starts_with(expected), "{team} {image}: {verdicts}");
    }
    let containers = ["CRITICAL", "sha256:rebuilt"].map(|image_id| {
        let runtime = Runtime {
            images: vec!["shop:1".to_owned()],
            revision: image_id.to_owned(),
            ..Runtime::default()
        };
        Arc::new(row("c", "a", |spec| {
            spec.resource_type = ResourceType::Container;
            spec.runtime = Some(Box::new(runtime));
        }))
    });
    assert_eq!(failures(&imports.assess_containers(&containers, LATER)).len(), 1);
}

#[test]
fn an_unsupported_or_retired_distribution_never_passes() {
    for (class, is_retired, passes) in
        [("os-pkgs", false, true), ("os-pkgs", true, false), ("lang-pkgs", false, false)]
    {
        let report = json!({"SchemaVersion": 2, "ArtifactName": "shop:1", "Results": [{"Class": class}],
            "Metadata": {"ImageID": "a", "OS": {"EOSL": is_retired}}});
        let request = json!({"trivy": report, "covers": ["critical"]});
        let imports = Imports::new(vec![import("", request)]);
        let verdicts = imports.assess_image(&row("w", "a", |_| {}), "shop:1", None, LATER).unwrap();
        assert_eq!(verdicts[0] == Verdict::Pass, passes, "{class}");
    }
}

#[test]
fn only_a_report_that_covers_a_severity_can_pass_it() {
    let scan = |build: &str, severities: &[&str], covers: &[&str]| {
        let found =
            |severity| json!({"VulnerabilityID": "CVE-1", "PkgName": "a", "Severity": severity});
        let found: Vec<_> = severities.iter().map(found).collect();
        let report = json!({"SchemaVersion": 2, "ArtifactName": "shop:1", "Metadata": {"ImageID": build},
            "Results": [{"Class": "os-pkgs", "Packages": [{}], "Vulnerabilities": found}]});
        import("", json!({"trivy": report, "covers": covers}))
    };
    let both = ["critical", "high"];
    let vulnerable = || scan("a", &["CRITICAL", "HIGH"], &[]);
    for (first, second, expected) in [
        (scan("a", &[], &[]), scan("a", &[], &[]), ["NotAssessed", "NotAssessed"]),
        (vulnerable(), scan("a", &[], &[]), ["Fail", "Fail"]),
        (vulnerable(), scan("a", &[], &["critical"]), ["Pass", "Fail"]),
        (vulnerable(), scan("a", &[], &both), ["Pass", "Pass"]),
        (scan("a", &[], &both), scan("a", &["HIGH"], &[]), ["Pass", "Fail"]),
        (scan("a", &[], &both), scan("b", &[], &[]), ["NotAssessed", "NotAssessed"]),
    ] {
        let mut stored = vec![first];
        stored.retain(|old| old.id != second.id);
        stored.push(Import { imported_at: LATER, ..second });
        let workload = row("w", "a", |_| {});
        let verdicts = Imports::new(stored).assess_image(&workload, "shop:1", None, LATER).unwrap();
        for (verdict, expected) in verdicts.iter().zip(expected) {
            assert!(format!("{verdict:?}").starts_with(expected), "{verdicts:?}");
        }
    }
}

#[test]
fn the_groups_and_balancers_of_gke_are_not_unmanaged() {
    let mut rows = cloud(0.0);
    rows.truncate(1);
    for (kind, name) in [
        ("group", "gke-shop-default-pool-9e3e8e7a-grp"),
        ("group", "gke-runners"),
        ("balancer", "k8s1-0a1b2c3d-shop-web-80-4e5f6a7b"),
        ("balancer", "a0123456789abcdef0123456789abcde"),
        ("balancer", "api"),
    ] {
        rows.push(Arc::new(row(&format!("{kind}:{name}"), "a", |spec| {
            name.clone_into(&mut spec.name);
            spec.labels.insert("cloud", "google".into());
        })));
    }
    let states = [Arc::new(state("", &["instance:same"]))];
    assert_eq!(
        failures(&Clouds::new(&rows, LATER).unmanaged(&states)),
        ["no imported state has the balancer api", "no imported state has the group gke-runners"]
    );
}

#[test]
fn a_full_quota_evicts_the_oldest_of_many_builds_and_never_a_state() {
    let mut stored = vec![state("", &[]), report("", "rarely-built:1", "LOW", &[])];
    for build in 2..MAX_SCOPE_IMPORTS {
        let imported_at = WallTime(build.try_into().unwrap());
        stored.push(Import { imported_at, ..report("", &format!("shop:{build}"), "LOW", &[]) });
    }
    let new = report("", "shop:new", "LOW", &[]);
    let evicted = evictions(&new, stored.iter().collect(), |_| 1).unwrap();
    assert_eq!(evicted.iter().map(|old| &*old.name).collect::<Vec<_>>(), ["shop:2"]);
    assert!(evictions(&new, vec![&stored[0]], |_| 3 << 20).is_err());
}
