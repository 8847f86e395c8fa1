//! Finds the parts that a plugin's failure is about, such as the disks of `check_disk`, in its performance data.
//!
//! Invariant: the exit status alone decides the severity. The parts are listed only if they account for it.

use std::cmp::Reverse;

use model::{Metrics, Millis, Severity, observation::Fault};

use super::perfdata::{self, PerfValue, Range};

/// The code of the fault, whose subject is the label.
const OUT_OF_RANGE: &str = "out_of_range";

/// Records a fault for each label that violates its range, for a plugin that has failed with `severity`.
pub(super) fn record(lines: &[String], severity: Severity, metrics: &mut Metrics) {
    let items = lines.iter().flat_map(|line| perfdata::parse(line));
    let mut faults: Vec<Fault> = items.filter_map(|item| fault(&item, severity)).collect();
    // The list is cut off at its end, and the first of two equal labels counts.
    faults.sort_by_key(|fault| Reverse(fault.severity()));
    let facts = metrics.facts_mut();
    if faults.first().and_then(Fault::severity) == Some(severity) {
        facts.faults = faults;
    } else {
        facts.is_coarse = true;
    }
}

fn fault(item: &PerfValue, worst: Severity) -> Option<Fault> {
    let PerfValue { label, value, unit, .. } = item;
    let violated = |range: Option<Range>| range.filter(|range| range.is_violated_by(*value));
    let (severity, range) = match violated(item.critical) {
        Some(range) => (worst, range),
        None => (Severity::Warning, violated(item.warning)?),
    };
    let Range { start, end, .. } = range;
    let (problem, limit) = if *value > end {
        (format!("above {end}{unit}"), Some(end))
    } else if *value < start {
        (format!("below {start}{unit}"), Some(start))
    } else {
        (format!("between {start} and {end}{unit}"), None)
    };
    let fault = Fault::new(OUT_OF_RANGE, format!("{label} is {problem}"));
    let fault = fault.about(label).measuring(*value, limit);
    Some(match severity {
        Severity::Warning => fault.warning(Millis(0)),
        Severity::Critical => fault.critical(Millis(0)),
    })
}

#[cfg(test)]
mod tests {
    use model::Severity::{Critical, Warning};

    use super::*;

    fn faults(data: &str, severity: Severity) -> Vec<String> {
        let mut metrics = Metrics::default();
        record(&[data.to_owned()], severity, &mut metrics);
        let facts = metrics.facts();
        assert_eq!(facts.is_coarse, facts.faults.is_empty(), "{data}");
        let describe = |fault: &Fault| format!("{:?}: {}", fault.severity().unwrap(), fault.reason);
        facts.faults.iter().map(describe).collect()
    }

    #[test]
    fn each_label_outside_its_range_is_a_fault_no_worse_than_the_exit_status() {
        let data = "/var=85%;80;90 /home=5%;80;90 /=97%;80;90";
        let var = "Warning: /var is above 80%";
        assert_eq!(faults(data, Critical), ["Critical: / is above 90%", var]);
        assert_eq!(faults(data, Warning), [var, "Warning: / is above 90%"]);
        let expected = ["Critical: free is below 5GB", "Critical: t is between 1 and 3"];
        assert_eq!(faults("free=2GB;10:;5: t=2;;@1:3", Critical), expected);
    }

    #[test]
    fn a_failure_that_no_label_accounts_for_is_one_fault() {
        for data in ["", "time=9s;;;0", "time=1s;5;8", "time=6s;5;8", "time=1s;0.000;0.000"] {
            assert_eq!(faults(data, Critical), [""; 0], "{data}");
        }
    }
}
