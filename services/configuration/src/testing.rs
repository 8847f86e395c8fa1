//! A build without kinds, for tests.

use std::sync::LazyLock;

use model::{
    Kinds,
    kind::{Key, ValueType},
};

use crate::Build;

static ACTION_KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| actions::keys(&[]));
static ACTION: LazyLock<ValueType> = LazyLock::new(|| ValueType::Object(&ACTION_KEYS));
static KEYS: LazyLock<Vec<Key>> = LazyLock::new(|| crate::keys(actions::section(&ACTION)));

pub(crate) static BUILD: LazyLock<Build> = LazyLock::new(|| Build {
    kinds: Kinds::default(),
    actions: &[],
    omitted: Vec::new(),
    keys: &KEYS,
    ec2: |_| Err("EC2 is not available".to_owned()),
});
