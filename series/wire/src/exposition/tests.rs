use super::*;
use crate::protobuf::put_bytes;

/// Returns the labels, value and timestamp of each sample.
fn samples(
    body: &[u8],
    format: (Format, Histograms),
) -> Result<Vec<(Labels, Datum, Option<i64>)>, DecodeError> {
    let mut all = Vec::new();
    parse(body, format, |line| {
        if let Line::Sample(Sample { labels, value, time, .. }) = line {
            let labels = Labels::of(labels.iter().map(|(name, value)| (&**name, &**value)));
            all.push((labels, value, time));
        }
        Ok(())
    })?;
    Ok(all)
}

const TEXT: (Format, Histograms) = (Format::Text, Histograms::Classic);

#[test]
fn any_label_text_round_trips() {
    let labels =
        Labels::of([(NAME, "http.requests"), ("path", "C:\\new\n\"x\"} #"), ("größe", "1")]);
    let mut page = "\u{feff}# a comment\r\n\r\n".to_owned();
    write(&mut page, &labels, "+Inf", 17);
    let found = samples(page.as_bytes(), TEXT).unwrap();
    assert_eq!(found, [(labels, Datum::Float(f64::INFINITY), Some(17))]);
}

#[test]
fn open_metrics_has_seconds_exemplars_and_an_eof_marker() {
    let page = "# TYPE hits counter\nhits_total {a=\"1\",} 3 1.5 # {trace_id=\"ab\"} 0.2\n# EOF\n";
    let (format, mut found) = ((Format::OpenMetrics, Histograms::Classic), Vec::new());
    let parsed = parse(page.as_bytes(), format, |line| {
        if let Line::Sample(sample) = line {
            found.push((sample.time, sample.exemplar.unwrap().0.labels));
        }
        Ok(())
    });
    assert_eq!((parsed, found), (Ok(()), vec![(Some(1_500), Labels::of([("trace_id", "ab")]))]));
    let error = samples(page.trim_end_matches("# EOF\n").as_bytes(), format).unwrap_err();
    assert!(error.to_string().starts_with("line 2"), "{error}");
}

#[test]
fn parse_error_names_its_line() {
    for (line, reason) in [
        (&b"<html>"[..], "a name"),
        (b"a{b=c} 1", "double quotes"),
        (b"a{b=\"c} 1", "not closed"),
        (b"a 1,5", "a number"),
        (b"a{", "a name"),
        (b"a{b=\"\xe9\"} 1", "UTF-8"),
        (b"a{b=\"1\",b=\"2\"} 1", "b occurs twice"),
        (b"{b=\"1\"} 1", "metric name"),
    ] {
        let body = [b"# HELP up caf\xe9\nup 1\n", line].concat();
        let message = samples(&body, TEXT).unwrap_err().to_string();
        assert!(message.starts_with("line 3") && message.contains(reason), "{message}");
    }
}

#[test]
fn parse_error_names_a_wrong_encoding() {
    for (body, reason) in [(b"\x1f\x8b\x08\0", "compressed twice"), (b"\xff\xfea\0", "UTF-16")] {
        let message = samples(body, TEXT).unwrap_err().to_string();
        assert!(message.contains(reason), "{message}");
    }
}

#[test]
fn bounds_have_one_spelling() {
    for (written, expected) in [
        ("1", "1.0"),
        ("0.50", "0.5"),
        ("-0", "0.0"),
        ("0.00001", "1e-05"),
        ("1048576", "1.048576e+06"),
        ("1e5", "100000.0"),
        ("inf", "+Inf"),
    ] {
        let page = format!(
            "# TYPE a histogram\na_bucket{{le=\"{written}\"}} 1\n# TYPE b gauge\nb{{le=\"{written}\"}} 1"
        );
        let found = samples(page.as_bytes(), TEXT).unwrap();
        assert_eq!((found[0].0.get("le"), found[1].0.get("le")), (expected, written));
    }
}

/// Encodes the histogram `took{step="a"}`, with a classic bucket and a native one.
pub(crate) fn protobuf_histogram() -> Vec<u8> {
    let field = |number: u32, bytes: &[u8]| {
        let mut out = Vec::new();
        put_bytes(&mut out, number, bytes);
        out
    };
    let double = |key: u8, value: f64| [&[key][..], &value.to_le_bytes()].concat();
    let histogram = [
        vec![0x08, 3],
        double(0x11, 4.5),
        field(3, &[vec![0x08, 2], double(0x11, 1.0)].concat()),
        field(12, &[0x08, 2, 0x10, 1]),
        vec![0x68, 6],
    ];
    let label = field(1, &[field(1, b"step"), field(2, b"a")].concat());
    let metric = [label, field(7, &histogram.concat())].concat();
    // A field without its key is a delimited message.
    field(1, &[field(1, b"took"), vec![0x18, 4], field(4, &metric)].concat()).split_off(1)
}

#[test]
fn protobuf_has_classic_and_native_histograms() {
    let body = protobuf_histogram();
    let classic = samples(&body, (Format::Protobuf, Histograms::Classic)).unwrap();
    let classic = classic.iter().map(|(labels, value, _)| format!("{labels} {value:?}"));
    assert_eq!(
        classic.collect::<Vec<_>>(),
        [
            r#"took_count{step="a"} Float(3.0)"#,
            r#"took_sum{step="a"} Float(4.5)"#,
            r#"took_bucket{le="1.0", step="a"} Float(2.0)"#,
            r#"took_bucket{le="+Inf", step="a"} Float(3.0)"#,
        ]
    );
    let native = samples(&body, (Format::Protobuf, Histograms::Native)).unwrap();
    assert!(
        matches!(&native[..], [(_, Datum::Histogram(one), None)] if one.positive == [(1, 3.0)])
    );
    for length in 1..body.len() {
        let error = samples(&body[..length], (Format::Protobuf, Histograms::Both)).unwrap_err();
        assert!(error.to_string().contains("message 1"), "{error}");
    }
}

#[test]
fn no_corrupt_byte_causes_a_panic() {
    let text = b"/metrics/job/a/b@base64/Yw\n# TYPE a summary\na{quantile=\"1\",b=\"\\n\"} 1 # {c=\"d\"} 2\n";
    for body in [protobuf_histogram(), text.to_vec()] {
        for (at, byte) in
            (0..body.len()).flat_map(|at| [0, b'"', 0x7f, 0xff].map(|byte| (at, byte)))
        {
            let mut corrupt = body.clone();
            corrupt[at] = byte;
            crate::fuzzing::exposition(&corrupt);
            crate::fuzzing::push(&corrupt);
        }
    }
}

#[test]
fn a_cache_changes_neither_samples_nor_errors() {
    let series = ["a", "a1", "a\u{a0}", "a{le=\"1\"}", "a {b=\"} 1\"}", "{\"a 1\"}"];
    let pieces = ["", " ", " 1", "2", "\t3", " 1.5", " NaN", "#", " # {t=\"1\"} 4", " x"];
    for (series, n) in series.iter().flat_map(|series| (0..1_000).map(move |n| (series, n))) {
        let rest = [n / 100, n / 10 % 10, n % 10].map(|piece| pieces[piece]).concat();
        let page = format!(
            "# TYPE a histogram\n{series} 1\n# TYPE a gauge\n{series} 1\n{series}{rest}\n# EOF"
        );
        crate::fuzzing::exposition(page.as_bytes());
    }
}
