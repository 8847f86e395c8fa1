//! Real files, rotated step by step as logrotate does, with a run after any step.

use std::{
    fs::{self, File},
    io::Write,
    os::unix::fs::symlink,
    sync::LazyLock,
    time::{Duration, Instant, SystemTime},
};

use flate2::{Compression, write::GzEncoder};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tempfile::TempDir;

use super::{
    list::is_rotation,
    read::{MAX_LAG_BYTES, UNFINISHED_TIMEOUT_MS},
    *,
};
use crate::{MAX_LINE_BYTES, Matcher, compile, unix_millis};

static MATCHER: LazyLock<Matcher> =
    LazyLock::new(|| Matcher { alert: compile("^ERROR.*x$").ok(), ..Matcher::default() });

struct Directory {
    root: TempDir,
    patterns: Vec<String>,
    position: Position,
    now: u64,
    budget_bytes: u64,
}

impl Directory {
    /// Creates `a.log` with an old error, and makes the first run.
    fn watching(pattern: &str) -> Self {
        let root = tempfile::tempdir().unwrap();
        let patterns = vec![root.path().join(pattern).to_str().unwrap().to_owned()];
        let mut directory =
            Self { root, patterns, position: Position::default(), now: 0, budget_bytes: 1 << 20 };
        directory.append("a.log", "ERROR old x\n");
        assert_eq!(directory.run().lines, 0);
        directory
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn open(&self, name: &str) -> File {
        File::options().create(true).append(true).open(self.path(name)).unwrap()
    }

    fn append(&self, name: &str, bytes: impl AsRef<[u8]>) {
        self.open(name).write_all(bytes.as_ref()).unwrap();
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    fn run(&mut self) -> Scan<'static> {
        self.now += 1;
        let files = Files {
            patterns: &self.patterns,
            allowed: &[self.root.path().to_owned()],
            allow_missing: false,
            look_back: 0,
            now: self.now,
            ran_at: self.now - 1,
            is_after_outage: true,
        };
        let until = Instant::now() + Duration::from_secs(3_600);
        let mut scan = Scan::new(&MATCHER);
        files.read(&mut self.position, Budget { bytes: self.budget_bytes, until }, &mut scan);
        self.position =
            serde_json::from_slice(&serde_json::to_vec(&self.position).unwrap()).unwrap();
        scan
    }
}

/// A writer of numbered lines, a rotator and a reader, in a random order.
struct History {
    directory: Directory,
    random: StdRng,
    writer: File,
    /// The start of every file.
    header: String,
    /// The probability of a run after a step. A low one is an outage across several rotations.
    run_rate: f64,
    /// True for logrotate's `create`, false for `copytruncate`.
    renames: bool,
    serial: u64,
    unread: u64,
}

impl History {
    fn write(&mut self) -> u64 {
        let count = [0, 1, 2, 30][self.random.random_range(0..4)];
        for _ in 0..count {
            self.serial += 1;
            let padding = "x".repeat(self.random.random_range(1..80));
            writeln!(self.writer, "ERROR {} {padding}", self.serial).unwrap();
        }
        self.unread += count;
        count
    }

    fn maybe_run(&mut self) -> bool {
        let runs = self.random.random_bool(self.run_rate);
        if runs {
            self.run();
        }
        runs
    }

    fn run(&mut self) {
        assert_eq!(self.directory.run().matches, std::mem::take(&mut self.unread));
    }

    /// Writes a file in two steps.
    fn write_slowly(&mut self, name: &str, bytes: &[u8]) {
        let (first, second) = bytes.split_at(self.random.random_range(0..=bytes.len()));
        for part in [first, second] {
            self.directory.append(name, part);
            // Unlike real rotations, several of these fit into one tick of the file system's clock.
            let modified = SystemTime::now() + Duration::from_secs(self.serial);
            self.directory.open(name).set_modified(modified).unwrap();
            self.maybe_run();
        }
    }

    fn compress(&mut self, name: &str) {
        let Ok(plain) = fs::read(self.directory.path(name)) else { return };
        let mut encoder = GzEncoder::new(Vec::new(), Compression::none());
        encoder.write_all(&plain).unwrap();
        self.write_slowly(&format!("{name}.gz"), &encoder.finish().unwrap());
        fs::remove_file(self.directory.path(name)).unwrap();
    }

    fn rotate(&mut self, generations: u32) {
        for number in (1..=generations).rev() {
            let is_plain = self.directory.path(&format!("a.log.{number}")).exists();
            let name = |number| format!("a.log.{number}{}", if is_plain { "" } else { ".gz" });
            self.directory.rename(&name(number), &name(number + 1));
        }
        self.maybe_run();
        if self.renames {
            self.directory.rename("a.log", "a.log.1");
            self.maybe_run();
            let successor = self.directory.open("a.log");
            self.maybe_run();
            self.write();
            self.writer = successor;
        } else {
            self.write_slowly("a.log.1", &fs::read(self.directory.path("a.log")).unwrap());
            // `copytruncate` loses these lines, unless a run reads them in time.
            let uncopied = if self.header.is_empty() { self.write() } else { 0 };
            if !self.maybe_run() {
                self.unread -= uncopied;
            }
            self.writer.set_len(0).unwrap();
        }
        self.writer.write_all(self.header.as_bytes()).unwrap();
        self.write();
        self.maybe_run();
        let name = ["a.log.1", "a.log.2", "none"][self.random.random_range(0..3)];
        self.compress(name);
    }
}

#[test]
fn every_line_counts_once_in_random_histories_of_rotations() {
    for seed in mutate::seeds(40) {
        let outcome = std::panic::catch_unwind(|| {
            let mut random = StdRng::seed_from_u64(seed);
            let directory = Directory::watching(["a.log", "*.log", "*"][random.random_range(0..3)]);
            let mut history = History {
                writer: directory.open("a.log"),
                header: "# header\n".repeat([0, 0, 1, 200][random.random_range(0..4)]),
                run_rate: [0.05, 0.3, 0.9][random.random_range(0..3)],
                renames: random.random_bool(0.5),
                directory,
                random,
                serial: 0,
                unread: 0,
            };
            for generations in 0..6 {
                history.write();
                history.rotate(generations);
            }
            history.run();
        });
        assert!(outcome.is_ok(), "reproduce with BELLWETHER_SEED={seed} BELLWETHER_HISTORIES=1");
    }
}

#[test]
fn a_new_file_is_read_from_its_start_but_a_new_pattern_from_the_end() {
    let mut directory = Directory::watching("*.log");
    directory.append("b.log", b"ERROR caf\xe9 x\r\n");
    directory.append("c.txt", "ERROR x\n");
    directory.patterns.push(directory.path("c.txt").to_str().unwrap().to_owned());
    assert_eq!(directory.run().matches, 1);
}

#[test]
fn a_byte_order_mark_is_skipped_and_utf16_is_reported() {
    let mut directory = Directory::watching("*.log");
    directory.append("b.log", "\u{feff}ERROR x\n");
    directory.append("c.log", b"\xff\xfeE\0\n\0");
    let scan = directory.run();
    assert!(scan.matches == 1 && scan.problem.unwrap().contains("c.log is in UTF-16"));
}

#[test]
fn a_line_that_arrives_in_parts_counts_once() {
    let mut directory = Directory::watching("a.log");
    for (part, at_once, after_timeout) in
        [("ERR", 0, 0), ("OR x\n", 1, 0), ("ERROR x", 0, 1), ("ERROR x\n", 0, 0)]
    {
        directory.append("a.log", part);
        assert_eq!(directory.run().matches, at_once, "{part}");
        directory.now += UNFINISHED_TIMEOUT_MS;
        assert_eq!(directory.run().matches, after_timeout, "{part}");
    }
}

#[test]
fn the_rest_of_a_huge_line_is_reported_as_skipped() {
    let mut directory = Directory::watching("a.log");
    directory.append("a.log", format!("ERROR{}\nERROR x\n", "x".repeat(3 * MAX_LINE_BYTES - 5)));
    let scan = directory.run();
    assert_eq!((scan.matches, scan.skipped_bytes), (2, 2 * MAX_LINE_BYTES as u64));
}

#[test]
fn truncation_without_a_copy_is_a_gap_and_its_leading_nuls_are_skipped() {
    let mut directory = Directory::watching("a.log");
    directory.open("a.log").set_len(0).unwrap();
    directory.open("a.log").set_len(100_001).unwrap();
    directory.append("a.log", "ERROR x\n");
    let scan = directory.run();
    assert_eq!((scan.matches, scan.skipped_bytes), (1, 0));
    assert!(scan.gap.unwrap().reason.contains("truncated or replaced"));
    assert_eq!(directory.run().gap, None);
}

fn numbered_errors(numbers: std::ops::Range<u32>) -> String {
    numbers.map(|number| format!("ERROR {number} x\n")).collect::<Vec<_>>().concat()
}

#[test]
fn only_the_new_lines_of_a_trimmed_log_count() {
    for (first_retained, is_in_place) in [(100, true), (100, false), (9_997, true), (9_998, false)]
    {
        let mut directory = Directory::watching("a.log");
        directory.append("a.log", numbered_errors(0..10_000));
        assert_eq!(directory.run().matches, 10_000);
        let name = if is_in_place { "a.log" } else { "temporary" };
        fs::write(directory.path(name), numbered_errors(first_retained..10_003)).unwrap();
        directory.rename(name, "a.log");
        let scan = directory.run();
        assert_eq!((scan.matches, scan.gap), (3, None), "from line {first_retained}");
        assert_eq!(directory.run().lines, 0);
    }
}

#[test]
fn a_log_that_is_written_again_counts_although_it_ends_with_the_same_lines() {
    let mut directory = Directory::watching("a.log");
    for start in ["first run\nwith a note\n", "run 2\n"] {
        fs::write(directory.path("a.log"), format!("{start}ERROR x\ncleanup\nend\n")).unwrap();
        assert_eq!(directory.run().matches, 1, "{start}");
    }
}

#[test]
fn an_old_file_that_appears_is_read_from_its_end() {
    for is_written_again in [false, true] {
        let mut directory = Directory::watching("*.log");
        directory.append("earlier", "ERROR old x\n");
        let started = SystemTime::now() + Duration::from_secs(3_600);
        directory.now = unix_millis(started);
        directory.position.first_used_at = Some(directory.now);
        if is_written_again {
            // Only the time of its creation then shows its age, and some file systems do not record that.
            if fs::metadata(directory.path("earlier")).unwrap().created().is_err() {
                continue;
            }
            directory.open("earlier").set_modified(started).unwrap();
        }
        symlink(directory.path("earlier"), directory.path("b.log")).unwrap();
        let scan = directory.run();
        assert_eq!(scan.matches, 0);
        assert!(scan.gap.is_some_and(|gap| !gap.is_loss && gap.reason.contains("an old file")));
        directory.append("earlier", "ERROR new x\n");
        assert_eq!(directory.run().matches, 1);
    }
}

#[test]
fn a_flood_is_read_in_parts_does_not_hide_other_files_and_is_skipped_beyond_a_limit() {
    let mut directory = Directory::watching("*.log");
    directory.budget_bytes = 1;
    directory.append("a.log", format!("{}\n", "i".repeat(1_023)).repeat(100));
    directory.append("b.log", "ERROR x\n");
    let scan = directory.run();
    assert_eq!((scan.lines, scan.matches, scan.lag_bytes), (65, 1, 36 << 10));
    assert_eq!(directory.run().lines, 36);

    directory.budget_bytes = 100;
    directory.open("a.log").set_len(2 * MAX_LAG_BYTES).unwrap();
    directory.append("a.log", "\nERROR x\n");
    let scan = directory.run();
    assert!(scan.skipped_bytes > MAX_LAG_BYTES && scan.gap.unwrap().is_loss);
    assert_eq!((scan.matches, scan.lag_bytes), (1, 0));
}

#[test]
fn a_file_is_followed_under_any_name_and_resumed_when_it_returns() {
    let mut directory = Directory::watching("a.log");
    directory.rename("a.log", "saved");
    directory.append("saved", "ERROR x\n");
    assert_eq!(directory.run().matches, 1);
    fs::create_dir(directory.path("away")).unwrap();
    directory.rename("saved", "away/a.log");
    assert!(directory.run().problem.unwrap().starts_with("no file matches"));
    directory.rename("away/a.log", "a.log");
    let scan = directory.run();
    assert_eq!((scan.lines, scan.problem), (0, None));
}

#[test]
fn only_allowed_regular_files_are_read() {
    let outside = Directory::watching("a.log");
    let mut directory = Directory::watching("*.log");
    symlink(outside.path("a.log"), directory.path("a.log.1")).unwrap();
    symlink(outside.path("a.log"), directory.path("b.log")).unwrap();
    let scan = directory.run();
    assert!(scan.lines == 0 && scan.problem.unwrap().contains("a link that leaves"));

    fs::remove_file(directory.path("b.log")).unwrap();
    let _socket = std::os::unix::net::UnixListener::bind(directory.path("b.log")).unwrap();
    assert!(directory.run().problem.unwrap().ends_with("is not a regular file"));

    directory.patterns.clone_from(&outside.patterns);
    assert!(directory.run().problem.unwrap().contains("does not allow"));
}

#[test]
fn rotated_copies_are_distinguished_from_other_logs() {
    for name in ["a.log.1", "a.log.12.gz", "a.log-20260131", "a.1.log", "a-2026-01-31.0.log.gz"] {
        assert!(is_rotation(name, "a.log"), "{name}");
    }
    for name in ["a.log", "a-2.log", "a2.log", "a.log.key", "a.error.log", "a.log.1.xz"] {
        assert!(!is_rotation(name, "a.log"), "{name}");
    }
}
