//! The timeout for opening the file. The node is already a Raft voter at that point, and a hanging startup would give
//! no hint of the cause.

use std::{pin::pin, time::Duration};

use kit::sink::SinkError;
use tokio::time::timeout;

use super::FileSettings;

/// The minimum timeout.
const OPENING: Duration = Duration::from_secs(30);
/// Assumed minimum read rate, in bytes per second. Opening scans the whole file, which may be larger than the default.
const READ_A_SECOND: u64 = 32 << 20;
/// The timeout is counted in these steps. A step that ends late counts once, so a process that is
/// paused or short of CPU does not blame the disk.
const STEP: Duration = Duration::from_millis(20);

/// Waits for a file sink to open, and fails if its disk hangs.
pub(super) async fn in_time<T>(
    file: &FileSettings,
    opening: impl Future<Output = Result<T, SinkError>>,
) -> Result<T, SinkError> {
    let limit = OPENING.max(Duration::from_secs(file.rotate_bytes / READ_A_SECOND));
    let mut opening = pin!(opening);
    for _ in 0..limit.as_millis() / STEP.as_millis() {
        if let Ok(opened) = timeout(STEP, &mut opening).await {
            return opened;
        }
    }
    Err(SinkError::Unavailable {
        place: file.path.display().to_string(),
        problem: format!("sink {} did not open within {} s", file.name, limit.as_secs()),
        remedy: "check the disk or mount that the file is on, or choose another path for the sink",
    })
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::{advance, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_the_process_does_not_end_the_start() {
        let opening = async {
            advance(3 * OPENING).await;
            sleep(OPENING / 2).await;
            Ok(())
        };
        in_time(&FileSettings::new("archive", "events.jsonl"), opening).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_on_a_disk_that_hangs_ends_the_start_and_is_named_with_its_sink() {
        let file = FileSettings::new("archive", "/mnt/gone/events.jsonl");
        let opened = timeout(2 * OPENING, in_time(&file, pending::<Result<(), SinkError>>())).await;
        let refused = opened.expect("opening times out").unwrap_err().to_string();
        for word in ["sink archive", "/mnt/gone/events.jsonl", "30 s", "check the disk"] {
            assert!(refused.contains(word), "{refused}");
        }
    }
}
