//! The former spellings of commands do the same as the current ones, except where version 0.3.0 did something else. The
//! help lists only the current ones.

use serde_json::json;

use crate::support::{Canned, Server, bellwether};

const MAX_HELP_ENTRIES: usize = 25;

const FORMER_AND_CURRENT: &[(&str, &str)] = &[
    ("check config --schema", "config validate --schema"),
    ("check rules missing.yml", "rule validate missing.yml"),
    ("check routes missing.yml", "route validate missing.yml"),
    ("test rules missing.yml", "rule test missing.yml"),
    ("delete host:a", "resource delete host:a"),
    ("pause host:a", "resource pause host:a"),
    ("events list", "event list"),
    (
        "maintenance add m -l a=b --until 2099-01-01T00:00:00Z -y",
        "maintenance create m -l a=b --until 2099-01-01T00:00:00Z -y",
    ),
    ("maintenance end m", "maintenance delete m"),
    ("alerts a=\"b\"", "alerts list -l a=b"),
    ("why-not host:a", "alert explain host:a"),
    ("incidents --open", "incident list --open"),
    ("incidents show 1", "incident get 1"),
    (
        "silence add a=b --by ann --until 2099-01-01T00:00:00Z",
        "silence create -l a=b --by ann --until 2099-01-01T00:00:00Z",
    ),
    ("silence expire a1", "silence delete a1"),
    ("notify add a a.example --match a=\"b\"", "receiver create a a.example -l a=b"),
    ("notify list", "receiver list"),
    ("notify test a", "receiver test a"),
    ("on-call", "schedule on-call"),
    ("on-call cancel a 1", "schedule override delete a 1"),
    ("status-page post a --title t -m m", "status-page incident create a --title t -m m"),
    ("status-page update a 1 -m m", "status-page incident update a 1 -m m"),
    ("status-page delete a 1", "status-page incident delete a 1"),
    (
        "query up --range 1h --at 2020-01-01T00:00:00Z",
        "query up --since 1h --at 2020-01-01T00:00:00Z",
    ),
    ("uptime --since 1d", "report uptime --since 1d"),
    ("doctor", "report doctor"),
    ("sources", "source list"),
    ("sources --dry-run -c missing.yml", "source list --dry-run -c missing.yml"),
    ("sinks", "sink list"),
    ("dependencies --resource host:a", "dependency list --resource host:a"),
    ("ports revoke host:a 80", "port delete host:a 80"),
    ("token revoke a1", "token delete a1"),
    ("agent revoke a", "agent delete a"),
    ("agent token revoke a1", "agent token delete a1"),
    ("cluster remove n1", "cluster delete n1"),
];

#[test]
fn former_spelling_sends_the_same_requests_and_has_the_same_json_and_exit_code() {
    // Other paths return an error, so both outcomes are compared.
    let responses = [
        (
            "/api/v1/infrastructure/resources/host:a",
            json!({"resource_id": "host:a", "managed_by": "api"}),
        ),
        ("/api/v1/incidents?open=true&limit=30", json!([{"id": 1}])),
        ("/api/v1/incidents/1", json!({"id": 1})),
        ("/api/v1/receivers", json!({"items": [{"name": "a"}]})),
        ("/api/v1/receivers/a?if_version=none", json!({"name": "a"})),
        ("/api/v1/on-call", json!([{"schedule": "a"}])),
        ("/api/v1/status-pages/a/incidents", json!({"id": "1"})),
        ("/api/v1/tokens", json!([{"id": "a1"}])),
        ("/api/v2/silences", json!([{"id": "a1"}])),
        ("/api/v2/silence/a1", json!({})),
    ];
    let server =
        Server::start(responses.map(|(path, body)| (path.to_owned(), Canned::json(&body))).into());
    let observe = |line: &str| {
        let earlier = server.requests().len();
        let run = server.run(&line.split(' ').chain(["-o", "json"]).collect::<Vec<_>>());
        assert!(run.code <= 1, "{line}: {run:?}");
        format!("{run:?} {:?}", &server.requests()[earlier..])
    };
    for (former, current) in FORMER_AND_CURRENT {
        assert_eq!(observe(former), observe(current), "{former}");
    }
}

#[test]
fn former_uptime_report_has_no_name_column() {
    let row = "host:a,HOST,100,100,60,0,0,0,0";
    let sheet = Canned::events(&format!("{row},\"Till, old\"\r\n"));
    let server = Server::start(vec![("/api/v1/uptime/report?format=csv".to_owned(), sheet)]);
    assert_eq!(server.run(&["uptime", "--report", "csv"]).stdout, format!("{row}\n"));
    let current = server.run(&["report", "uptime", "--report", "csv"]);
    assert_eq!(current.stdout, format!("{row},\"Till, old\"\n"));
}

#[test]
fn missing_incident_id_does_not_delete_a_status_page_with_incidents() {
    let pages = json!([
        {"name": "busy", "managed_by": "api", "incidents": [{"id": "1"}]},
        {"name": "quiet", "managed_by": "api", "incidents": []},
        {"name": "declared", "managed_by": "config", "incidents": []},
    ]);
    for (arguments, code) in
        [(&["busy"][..], 2), (&["declared"], 2), (&["busy", "--yes"], 0), (&["quiet"], 0)]
    {
        let server = Server::start(vec![
            ("/api/v1/status-pages".to_owned(), Canned::json(&pages)),
            (format!("/api/v1/status-pages/{}", arguments[0]), Canned::empty(204)),
        ]);
        let run = server.run(&[&["status-page", "delete"], arguments].concat());
        let is_deleted = server.requests().iter().any(|request| request.starts_with("DELETE"));
        assert_eq!((run.code, is_deleted), (code, code == 0), "{arguments:?}: {run:?}");
    }
}

#[test]
fn an_empty_id_is_reported_as_such() {
    let path = "/api/v1/status-pages/shop/incidents/";
    let server = Server::start(vec![(path.to_owned(), Canned::empty(404))]);
    let run = server.run(&["status-page", "delete", "shop", ""]);
    assert!(run.code == 1 && run.stderr.contains("is empty"), "{run:?}");
}

#[test]
fn help_is_short_and_neither_it_nor_completion_offers_former_spellings() {
    let help = bellwether(&["--help"]).stdout;
    let (commands, _) = help.split_once("\nOptions:").unwrap();
    let entries =
        commands.lines().filter(|line| line.starts_with("  ") && !line.starts_with("   "));
    assert!((1..=MAX_HELP_ENTRIES).contains(&entries.count()), "{help}");
    let completion = bellwether(&["completion", "bash"]).stdout;
    for text in [&help, &completion] {
        assert!(text.contains("receiver") && !text.contains("why-not"));
    }
}
