//! Tests of configurations from a file and from `config apply`.

use model::{Owner, ResourceId, ResourceSpec};

use super::{
    extreme::Any,
    harness::{self, Harness},
};
use crate::command::{Applied, Command, ConfigDocument, Refusal, Reply};

impl Any {
    /// Generates the `config apply` equivalent of a file configuration command.
    pub(super) fn applied(&mut self, log: &Harness) -> Command {
        let kind = self.pick(&[10, 11, 12]);
        let step = match self.command(kind, log) {
            Command::SetConfig(document) => {
                Applied::Document { document: *document, by: self.text() }
            }
            Command::StageConfig { version, part, specs } => {
                Applied::Stage { version, part, specs }
            }
            Command::AdoptConfig { version, parts } => Applied::Adopt { version, parts },
            other => panic!("expected a configuration command, got {other:?}"),
        };
        Command::Applied(Box::new(step))
    }
}

fn apply(log: &mut Harness, step: Applied) -> Reply {
    log.apply(Command::Applied(Box::new(step)))
}

fn owner(log: &Harness, id: &str) -> Owner {
    log.state.resources[&id.parse::<ResourceId>().unwrap()].identity.owner.clone()
}

#[test]
fn semantics_28_what_is_applied_takes_the_place_of_a_file_and_may_name_less() {
    let mut log = Harness::founded();
    let specs = || vec![harness::spec("a")];
    log.apply(Command::StageConfig { version: 1, part: 0, specs: specs() });
    log.apply(Command::AdoptConfig { version: 1, parts: 1 });
    assert_eq!(owner(&log, "a"), Owner::Config);
    // Parts staged for a file do not count for an applied configuration with the same version.
    log.apply(Command::StageConfig { version: 2, part: 0, specs: vec![harness::spec("file")] });
    let refused = apply(&mut log, Applied::Adopt { version: 2, parts: 1 });
    assert_eq!(refused, Reply::Refused(Refusal::NotStaged(2)));
    apply(&mut log, Applied::Stage { version: 2, part: 0, specs: specs() });
    log.reload();
    assert_eq!(apply(&mut log, Applied::Adopt { version: 2, parts: 1 }), Reply::Version(2));
    assert_eq!(owner(&log, "a"), Owner::Applied);
    assert_eq!(log.state.resources.len(), 1);
    assert!(log.state.staged.is_empty());
    let none: Vec<ResourceSpec> = Vec::new();
    apply(&mut log, Applied::Stage { version: 3, part: 0, specs: none });
    apply(&mut log, Applied::Adopt { version: 3, parts: 0 });
    assert!(log.state.resources.is_empty());
}

#[test]
fn semantics_19_of_two_that_apply_at_once_the_second_is_refused() {
    let mut log = Harness::meta();
    let document = |digest: &str| {
        let (digest, document, origin) = (digest.to_owned(), "{}".to_owned(), String::new());
        let document = ConfigDocument { replaces: 0, digest, document, origin };
        Applied::Document { document, by: "ann".to_owned() }
    };
    assert_eq!(apply(&mut log, document("one")), Reply::Version(1));
    assert_eq!(apply(&mut log, document("other")), Reply::Refused(Refusal::Version(1)));
    log.reload();
    let stored = log.state.config.clone().unwrap();
    assert_eq!(
        (stored.document.digest.as_str(), stored.applied_by.as_deref()),
        ("one", Some("ann"))
    );
}

#[test]
fn a_version_that_meta_never_gave_refuses_none_that_follow() {
    let adopt = |version| Command::AdoptConfig { version, parts: 0 };
    let mut log = Harness::founded();
    assert!(matches!(log.apply(adopt(u64::MAX)), Reply::Refused(_)));
    assert_eq!(log.apply(adopt(1)), Reply::Version(1), "also under rules version 1");
    // Rules version 1 accepts every other number.
    assert_eq!(log.apply(adopt(u64::MAX - 1)), Reply::Version(u64::MAX - 1));
    let window = |version| {
        let window = None;
        Command::AdoptMaintenance { name: "w".to_owned(), version, window }
    };
    log.apply(window(u64::MAX));
    log.apply(Command::RaiseRules(model::health::RULES));
    log.reload();
    assert_eq!(log.apply(adopt(2)), Reply::Version(2));
    assert!(matches!(log.apply(adopt(u64::MAX - 1)), Reply::Refused(_)));
    assert_eq!((log.apply(adopt(1)), log.apply(adopt(3))), (Reply::Version(2), Reply::Version(3)));
    log.apply(window(5));
    assert_eq!(log.state.maintenance["w"].version, 5);
    assert!(matches!(log.apply(window(u64::MAX)), Reply::Refused(_)));
}
