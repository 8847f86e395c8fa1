//! Tests with foreign files under each name that the sink uses for its own files.

use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown, symlink};

use kit::testing::batch;

use super::*;

#[tokio::test]
async fn a_lock_file_of_somebody_else_is_named_and_left_as_it_was() {
    let place = Place::new();
    let lock = place.directory.path().join("events.jsonl.lock");
    for text in ["dear diary", "4711\n", "a much longer text of somebody else's\n"] {
        fs::write(&lock, text).unwrap();
        let refused = place.try_open().await.err().unwrap();
        assert_eq!(refused, SinkError::NotOurs(lock.clone()));
        assert!(refused.to_string().contains("move it away"), "{refused}");
        assert_eq!(fs::read_to_string(&lock).unwrap(), text);
    }
    assert!(!place.path().exists(), "no event file is created");
}

#[tokio::test]
async fn a_lock_file_that_may_be_somebody_elses_is_locked_and_never_written_to() {
    let place = Place::new();
    let lock = place.directory.path().join("events.jsonl.lock");
    let written_over = "\u{7}\u{7}\u{7}\u{7}\u{7}\u{7}\u{7}\u{7} notes\n";
    for text in ["", "1234567\n", written_over] {
        fs::write(&lock, text).unwrap();
        let sink = place.open().await;
        sink.append(&batch(0, 1..=2)).await.unwrap();
        assert_eq!(place.try_open().await.err(), Some(SinkError::InUse(place.path())));
        sink.close().await;
        assert_eq!(fs::read_to_string(&lock).unwrap(), text);
    }
}

#[tokio::test]
async fn a_link_in_place_of_the_lock_file_is_not_followed() {
    let place = Place::new();
    let target = place.directory.path().join("target");
    symlink(&target, place.directory.path().join("events.jsonl.lock")).unwrap();
    assert!(matches!(place.try_open().await.err(), Some(SinkError::NotOurs(_))));
    assert!(!target.exists());
}

#[tokio::test]
async fn a_lock_file_of_ours_is_for_its_owner_alone_and_known_again() {
    let place = Place::new();
    let lock = place.directory.path().join("events.jsonl.lock");
    for _ in 0..2 {
        place.open().await.close().await;
        assert_eq!(fs::metadata(&lock).unwrap().len(), 8);
    }
    assert_eq!(fs::metadata(&lock).unwrap().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn a_file_that_is_called_like_a_rotated_one_is_not_deleted() {
    let place = Place::new();
    let mine = place.directory.path().join("events.000001.jsonl");
    fs::write(&mine, "mine").unwrap();
    let settings = FileSettings { rotate_bytes: 2_000, keep: 1, ..place.settings() };
    let sink = FileSink::open(settings, cluster(1, 1)).await.unwrap();
    for n in 1..=20 {
        sink.append(&batch(0, [n])).await.unwrap();
    }
    assert_eq!(fs::read(&mine).unwrap(), b"mine");
    let files = fs::read_dir(place.directory.path()).unwrap().count();
    assert_eq!(files, 4, "the foreign file, the lock, the active file and the newest rotated file");
}

#[tokio::test]
async fn copies_of_what_follows_a_hole_replace_nothing() {
    let place = Place::new();
    let copies = ["damaged", "damaged.1"].map(|name| place.path().with_extension(name));
    fs::write(&copies[0], "mine").unwrap();
    let sink = place.open().await;
    sink.append(&batch(0, 1..=3)).await.unwrap();
    sink.close().await;
    let mut bytes = place.bytes();
    let second = bytes.iter().position(|byte| *byte == b'\n').unwrap() + 1;
    bytes[second..second + 9].fill(0);
    fs::write(place.path(), &bytes).unwrap();
    fs::write(place.directory.path().join("events.jsonl.lock"), [7; 8]).unwrap();
    place.open().await;
    assert_eq!(fs::read(&copies[0]).unwrap(), b"mine");
    assert_eq!(fs::read(&copies[1]).unwrap(), bytes[second..]);
}

#[tokio::test]
async fn a_link_that_others_could_have_laid_is_not_followed() {
    let place = Place::new();
    let target = place.directory.path().join("target");
    symlink(&target, place.path()).unwrap();
    if lchown(place.path(), Some(65_534), None).is_err() {
        let _ = writeln!(io::stderr(), "skipped: untrusted_symlink_is_not_followed: needs root");
        return;
    }
    let folder = place.directory.path();
    fs::set_permissions(folder, fs::Permissions::from_mode(0o777)).unwrap();
    assert_eq!(place.try_open().await.err(), Some(SinkError::PlantedLink(place.path())));
    assert!(!target.exists());
    fs::set_permissions(folder, fs::Permissions::from_mode(0o755)).unwrap();
    assert!(place.try_open().await.is_ok(), "no other user can have created it");
}
