//! Numbers the commands, so that a new one does not compile until it is listed here.

use crate::command::Command;

/// Number of command kinds. Add new ones to [`super::Any::command`] too.
pub(super) const KINDS: u8 = 48;

pub(super) fn kind(command: &Command) -> u8 {
    match command {
        Command::Bootstrap(_) => 0,
        Command::TermStarted => 1,
        Command::Tick => 2,
        Command::Register(_) => 3,
        Command::Remove(_) => 4,
        Command::Observe(_) => 5,
        Command::Push(_) => 6,
        Command::SinkCursor(_) => 7,
        Command::SetMaintenance { .. } => 8,
        Command::AdoptMaintenance { .. } => 9,
        Command::SetConfig(_) => 10,
        Command::StageConfig { .. } => 11,
        Command::AdoptConfig { .. } => 12,
        Command::AdmitNode { .. } => 13,
        Command::DescribeNode { .. } => 14,
        Command::SetNodeState { .. } => 15,
        Command::ChangeSink(_) => 16,
        Command::RaiseRules(_) => 17,
        Command::RecordOutage { .. } => 18,
        Command::JoinNode { .. } => 19,
        Command::RegisterNodeKey { .. } => 20,
        Command::AllowNode { .. } => 21,
        Command::StartSource(_) => 22,
        Command::Feed(_) => 23,
        Command::DropSource(_) => 24,
        Command::Parents(_) => 25,
        Command::Audited(_) => 26,
        Command::AdoptScopedMaintenance { .. } => 27,
        Command::ApplyConfig(_) => 28,
        Command::RestartLock(_) => 29,
        Command::ReplaceNode { .. } => 30,
        Command::Samples(_) => 31,
        Command::Forwarded { .. } => 32,
        Command::Kv(_) => 33,
        Command::DeleteSeries(_) => 34,
        Command::Backfill(_) => 35,
        Command::Job { .. } => 36,
        Command::SetRecurringMaintenance(_) => 37,
        Command::AdvanceMaintenance { .. } => 38,
        Command::SwapKv(_) => 39,
        Command::Estimates(_) => 40,
        Command::ActionEvent(..) => 41,
        Command::Keyframe(..) => 42,
        Command::SetFencedMaintenance { .. } => 43,
        Command::RecordAttempt(_) => 44,
        Command::ExpireAudit { .. } => 45,
        Command::ReportChange(..) => 46,
        Command::DismissFault(_) => 47,
    }
}
