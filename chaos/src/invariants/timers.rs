//! Part of **C**: a threshold with a hold time is reported on time, even across a restart: not early (SEMANTICS 3), and
//! no later than the next observation allows.

use crate::history::{History, TimerRecord};

pub(super) fn violations(history: &History) -> Vec<String> {
    history.timers.iter().filter_map(violation).collect()
}

fn violation(timer: &TimerRecord) -> Option<String> {
    let TimerRecord { id, asked: requested, since, hold, slack, told: reported, until } = timer;
    let latest = since + hold + slack;
    match reported {
        Some(reported) if reported < &(requested + hold) => Some(format!(
            "{id}: reported after {} ms, but the hold time is {hold} ms",
            reported - requested
        )),
        Some(reported) if *reported > latest => Some(format!(
            "{id}: reported {} ms after the first violation, expected after {hold} ms",
            reported - since
        )),
        None if *until > latest => {
            Some(format!("{id}: still not reported {} ms after the first violation", until - since))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fixture::valid_history;

    #[test]
    fn early_late_or_missing_report_is_detected() {
        for (reported, until, count) in [
            (Some(4_100), 4_100, 0),
            (Some(3_900), 3_900, 1),
            (Some(5_200), 5_200, 1),
            (None, 4_500, 0),
            (None, 5_200, 1),
        ] {
            let mut history = valid_history();
            let (asked, since, hold, slack) = (1_000, 1_010, 3_000, 1_000);
            let id = "load:0".to_owned();
            history.timers.push(TimerRecord {
                id,
                asked,
                since,
                hold,
                slack,
                told: reported,
                until,
            });
            assert_eq!(violations(&history).len(), count, "{reported:?} {until}");
        }
    }
}
