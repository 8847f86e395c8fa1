//! Converts OpenMetrics to Prometheus text format 0.0.4, line by line.

use axum::http::HeaderMap;

use crate::headers::accept_quality;

/// Returns true if the client prefers this format. The default is OpenMetrics.
pub(super) fn is_preferred(headers: &HeaderMap) -> bool {
    accept_quality(headers, "text/plain") > accept_quality(headers, "application/openmetrics-text")
}

/// Conversion state. A family's `HELP` line can come before or after its `TYPE` line.
#[derive(Debug, Default)]
pub(super) struct Plain {
    /// The family's OpenMetrics name, and its name in this format.
    family: (String, String),
    help: Option<(String, String)>,
}

impl Plain {
    /// Converts a chunk of complete lines.
    pub(super) fn write(&mut self, lines: &str) -> String {
        let mut out = String::with_capacity(lines.len());
        lines.lines().for_each(|line| self.line(line, &mut out));
        out
    }

    fn line(&mut self, line: &str, out: &mut String) {
        let Some(comment) = line.strip_prefix("# ") else {
            // Samples without exemplars are the same in both formats.
            out.push_str(line);
            out.push('\n');
            return;
        };
        let mut parts = comment.splitn(3, ' ');
        match (parts.next(), parts.next(), parts.next()) {
            (Some("HELP"), Some(name), text) => {
                // Quotes are not escaped in this format.
                let text = text.unwrap_or_default().replace("\\\"", "\"");
                if self.family.0 == name {
                    help(&self.family.1, &text, out);
                } else {
                    self.help = Some((name.to_owned(), text));
                }
            }
            (Some("TYPE"), Some(name), Some(kind)) => self.begin(name, kind, out),
            _ => {}
        }
    }

    fn begin(&mut self, name: &str, kind: &str, out: &mut String) {
        let (suffix, kind) = match kind {
            "counter" => ("_total", "counter"),
            "info" => ("_info", "gauge"),
            "stateset" => ("", "gauge"),
            "unknown" => ("", "untyped"),
            other => ("", other),
        };
        let displayed = format!("{name}{suffix}");
        if let Some((_, text)) = self.help.take().filter(|(of, _)| of == name) {
            help(&displayed, &text, out);
        }
        out.push_str(&format!("# TYPE {displayed} {kind}\n"));
        self.family = (name.to_owned(), displayed);
    }
}

fn help(name: &str, text: &str, out: &mut String) {
    out.push_str(&format!("# HELP {name} {text}\n"));
}

#[cfg(test)]
mod tests {
    use axum::http::header::ACCEPT;

    use super::*;

    #[test]
    fn families_get_the_names_and_types_of_the_older_format() {
        let open = "# HELP a Calls.\n# TYPE a counter\na_total{x=\"# {\"} 7\n\
            # TYPE b stateset\n# HELP b Is \\\"it\\\".\n# UNIT b seconds\nb{b=\"A\"} 1\n\
            # TYPE c info\nc_info 1\n# EOF\n";
        let mut plain = Plain::default();
        // Chunks of a stream end at a line boundary.
        let (first, rest) = open.split_at(open.find("# TYPE a").unwrap());
        assert_eq!(
            plain.write(first) + &plain.write(rest),
            "# HELP a_total Calls.\n# TYPE a_total counter\na_total{x=\"# {\"} 7\n\
             # TYPE b gauge\n# HELP b Is \"it\".\nb{b=\"A\"} 1\n\
             # TYPE c_info gauge\nc_info 1\n"
        );
    }

    #[test]
    fn openmetrics_is_the_default() {
        for (accept, expected) in [
            ("", false),
            ("*/*", false),
            ("text/plain", true),
            ("text/plain;version=0.0.4;q=1,*/*;q=0.1", true),
            (
                "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1",
                false,
            ),
        ] {
            let headers = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
            assert_eq!(is_preferred(&headers), expected, "{accept}");
        }
    }
}
