//! Removes from a command what the older nodes of its group could not read.
//!
//! Every proposal passes through here, so the code that produces results need not know the group's rules version.

use model::{facts, fault::FAULT_RULES};

use super::{Command, ReportBody, SourceUpdate};

impl Command {
    /// Converts the command for a group under this rules version.
    pub(crate) fn for_rules(&mut self, rules: u32) {
        if rules >= FAULT_RULES {
            return;
        }
        match self {
            Self::Observe(reports) => {
                for report in reports {
                    if let ReportBody::Result { outcome, metrics, .. }
                    | ReportBody::Diagnosed { outcome, metrics, .. } = &mut report.body
                    {
                        facts::for_rules(outcome, metrics, rules);
                    }
                }
            }
            Self::Push(push) => facts::for_rules(&mut push.outcome, &mut push.metrics, rules),
            Self::Backfill(backfill) => {
                for result in &mut backfill.results {
                    facts::for_rules(&mut result.outcome, &mut result.metrics, rules);
                }
            }
            Self::Feed(batch) => {
                for update in &mut batch.updates {
                    if let SourceUpdate::Declared(_, observation)
                    | SourceUpdate::Seen(_, observation) = update
                    {
                        observation.for_rules(rules);
                    }
                }
            }
            _ => {}
        }
    }
}
