//! The former spellings of commands do the same as the current ones, and the help lists only those.

use serde_json::json;

use crate::support::{Canned, Server, bellwether};

const MAX_HELP_ENTRIES: usize = 25;

const FORMER_AND_CURRENT: &[(&str, &str)] = &[
    ("check config --schema", "config validate --schema"),
    ("check rules missing.yml", "rule validate missing.yml"),
    ("check routes missing.yml", "route validate missing.yml"),
    ("test rules missing.yml", "rule test missing.yml"),
    ("reload", "config reload"),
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
    ("incidents --open", "incidents list --open"),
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
