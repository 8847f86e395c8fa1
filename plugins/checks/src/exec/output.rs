//! Parses plugin output: human-readable text, and performance data after a `|`.

use super::process::ProcessOutput;

/// Parsed plugin output.
#[derive(Debug, PartialEq)]
pub(super) struct PluginOutput {
    /// The first line, followed by the lines of the long output.
    pub(super) text: String,
    /// Performance data, line by line.
    pub(super) data: Vec<String>,
}

impl PluginOutput {
    /// Parses stdout, or stderr if stdout is empty, as when a program fails at startup.
    pub(super) fn of(process_output: &ProcessOutput) -> Self {
        let output = if process_output.stdout.trim_ascii().is_empty() {
            &process_output.stderr
        } else {
            &process_output.stdout
        };
        Self::parse(&String::from_utf8_lossy(output))
    }

    /// Splits text from performance data. The first line may have data, and so may one later line, after which only
    /// data follows (Nagios Plugin API). Some plugins put data on every line, which Icinga accepts.
    fn parse(output: &str) -> Self {
        let (mut text, mut data, mut is_text_over) = (Vec::new(), Vec::new(), false);
        for (n, line) in output.trim_start().lines().enumerate() {
            if let Some((before, behind)) =
                line.split_once('|').filter(|(_, behind)| is_data(behind))
            {
                text.push(before.trim());
                data.push(behind.to_owned());
                is_text_over = n > 0;
            } else if is_text_over && is_data(line) {
                data.push(line.to_owned());
            } else {
                text.push(line.trim());
            }
        }
        text.retain(|line| !line.is_empty());
        Self { text: text.join("; "), data }
    }
}

/// Distinguishes performance data from human-readable tables, which also contain `|`.
fn is_data(text: &str) -> bool {
    text.contains('=') || text.trim().is_empty()
}

#[cfg(test)]
mod tests {
    use model::{Metrics, Severity, observation::MAX_FAULTS};
    use proptest::prelude::*;

    use super::*;
    use crate::exec::{faults, names::record};

    #[test]
    fn text_and_performance_data_are_separated() {
        for (output, text, data) in [
            ("OK\n", "OK", &[][..]),
            ("\nDISK OK - 9 GB| /=1B;2\n", "DISK OK - 9 GB", &[" /=1B;2"]),
            ("DISK OK |\n", "DISK OK", &[""]),
            (
                "one | a=1\r\ntwo\r\n\r\nthree | b=2\r\nc=3 d=4\r\n",
                "one; two; three",
                &[" a=1", " b=2", "c=3 d=4"],
            ),
            ("one | a=1\ntwo | b=2\nthree | c=3", "one; two; three", &[" a=1", " b=2", " c=3"]),
            (
                "3 databases\n name | size \n shop | 5 GB",
                "3 databases; name | size; shop | 5 GB",
                &[],
            ),
            ("", "", &[]),
        ] {
            let data = data.iter().map(|&line| line.to_owned()).collect();
            assert_eq!(
                PluginOutput::parse(output),
                PluginOutput { text: text.to_owned(), data },
                "{output:?}"
            );
        }
    }

    proptest! {
        #[test]
        fn any_output_is_parsed(lines in prop::collection::vec("[ -~é\\x00-\\x1f]{0,80}|('?[a-z ]{0,9}'?=[-0-9.,eE]{0,9}[a-zA-Z%]{0,3}[ ;|]?){0,9}", 0..20)) {
            let mut metrics = Metrics::default();
            record(&PluginOutput::parse(&lines.join("\n")).data, &mut metrics);
            prop_assert!(metrics.extra.len() <= model::metrics::MAX_EXTRA);
            prop_assert!(metrics.iter().all(|(_, value)| value.is_finite()));
        }

        #[test]
        fn any_ranges_yield_bounded_faults(line in "([a-z/]{1,3}=[-0-9.e]{1,4}[s%]?(;@?[-~0-9.,e]{0,4}:?[-0-9é%]{0,3}){0,4} ){0,200}") {
            let mut metrics = Metrics::default();
            faults::record(&[line], Severity::Warning, &mut metrics);
            let metrics = metrics.sanitized();
            prop_assert!(metrics.facts().faults.len() <= MAX_FAULTS);
            for fault in &metrics.facts().faults {
                prop_assert_eq!(fault.severity(), Some(Severity::Warning));
                prop_assert!(fault.subject().is_some() && fault.value().is_some());
            }
        }
    }
}
