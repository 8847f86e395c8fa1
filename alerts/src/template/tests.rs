use super::*;
use crate::labels;

fn render(source: &str, is_html: bool) -> Result<String, String> {
    let alert = |status: &str| {
        let own =
            pairs(&labels([("b", "<i>"), ("alertname", "Down"), ("a", "db.example.net:5432")]));
        fields([
            ("Status", status.into()),
            ("Labels", own),
            ("Annotations", pairs(&Labels::new())),
            ("StartsAt", time_value(Some(WallTime(1_782_900_000_500)))),
        ])
    };
    let data = fields([
        ("Alerts", vec![alert("firing"), alert("resolved")].into()),
        ("One", alert("firing")),
    ]);
    let run = || {
        Library::default().compile(source, is_html)?.render(
            &data,
            &mut RenderContext { now: WallTime(1_782_903_723_500), ..RenderContext::default() },
        )
    };
    crate::rules::with_stack(run)
}

#[test]
fn methods_and_functions_match_gos_output() {
    for (source, printed) in [
        ("{{ len .Alerts.Firing }} [{{ .One.Labels.none }}{{ index .One.Labels `none` }}]", "1 []"),
        ("{{ (.One.Labels.Remove (stringSlice `a`)).Names | join `,` }}", "alertname,b"),
        ("{{ range $a := .Alerts }}{{ $a.Status | title }}{{ end }}", "FiringResolved"),
        (
            "{{ .One.Labels.a | stripPort }} {{ stripDomain .One.Labels.a }}",
            "db.example.net db:5432",
        ),
        (
            "{{ .One.StartsAt }} {{ .One.StartsAt.Unix }}",
            "2026-07-01 10:00:00.5 +0000 UTC 1782900000",
        ),
        (
            "{{ .One.StartsAt | tz `Europe/Berlin` | date `Mon 2 Jan 2006 15:04 MST` }}",
            "Wed 1 Jul 2026 12:00 CEST",
        ),
        (
            "{{ since .One.StartsAt }} {{ since .One.StartsAt | humanizeDuration }}",
            "1h2m3s 1h 2m 3s",
        ),
        (
            "{{ humanize 1234567 }} {{ humanize 0.00012 }} {{ humanize1024 `1048576` }} {{ humanizePercentage 0.12345 }}",
            "1.235M 120u 1Mi 12.35%",
        ),
        ("{{ reReplaceAll `(.*):.*` `${1}!` .One.Labels.a }}", "db.example.net!"),
    ] {
        assert_eq!(render(source, false).as_deref(), Ok(printed), "{source}");
    }
    assert_eq!(
        render("<b>{{ .One.Labels.b }}{{ .One.Labels.b | safeHtml }}</b>", true).unwrap(),
        "<b>&lt;i&gt;<i></b>"
    );
}

#[test]
fn a_long_chain_of_branches_is_compiled_or_rejected_without_a_stack_overflow() {
    let chain = |count| format!("{{{{ if .A }}}}{}{{{{ end }}}}", "{{ else if .B }}".repeat(count));
    assert!(Library::default().compile(&chain(300), false).is_ok());
    assert!(Library::default().compile(&chain(5_000), false).unwrap_err().contains("at most 1000"));
}

#[test]
fn template_errors_are_reported_at_compile_time() {
    for (source, expected) in [
        ("{{ nope 1 }}", "function \"nope\""),
        ("{{ $x }}", "undefined variable"),
        ("{{ template `x` }}", "not defined"),
        ("{{ if }}", "template:"),
    ] {
        assert!(
            Library::default().compile(source, false).unwrap_err().contains(expected),
            "{source}"
        );
    }
}

#[test]
fn template_that_loops_or_prints_megabytes_terminates() {
    let doubling: String = (0..60).map(|n| format!("{{{{ define `t{n}` }}}}{{{{ template `t{0}` }}}}{{{{ template `t{0}` }}}}{{{{ end }}}}", n + 1)).collect();
    for source in [
        "{{ define `a` }}{{ template `a` }}{{ end }}{{ template `a` }}",
        "{{ range 100000 }}{{ range 100000 }}{{ end }}{{ end }}",
        "{{ $x := `ab` }}{{ range 100 }}{{ $x = print $x $x }}{{ end }}",
        "{{ $x := `ab` }}{{ range 100 }}{{ $x = list $x $x }}{{ end }}",
        &format!("{doubling}{{{{ define `t60` }}}}{{{{ end }}}}{{{{ template `t0` }}}}"),
    ] {
        assert!(render(source, false).is_err(), "{source}");
    }
    assert_eq!(
        render("{{ range 900000 }}0123456789{{ end }}", false).unwrap().len(),
        MAX_OUTPUT_BYTES + "…".len()
    );
}
