//! Decodes the operation of an entry in `actions:`, for nodes and agents.

use kit::action::{ActionKind, Operation};
use model::{
    kind::{self, Table},
    spec::Origin,
};

use crate::{Context, sinks};

impl Context<'_> {
    /// Decodes the one operation of an action. The table must declare the key of each kind.
    #[must_use]
    pub fn operation(&self, action: &Table<'_>, kinds: &[ActionKind]) -> Option<Operation> {
        let mut written = kinds.iter().filter_map(|kind| Some((kind, action.raw(kind.key.name)?)));
        let (Some((kind, value)), None) = (written.next(), written.next()) else {
            let names: Vec<_> = kinds.iter().map(|kind| kind.key.name).collect();
            action.reject(format!("set exactly one of `{}`", names.join("`, `")));
            return None;
        };
        let files = |at: &str, content, path: String| sinks::file(&self.path(at, &path), content);
        let secrets = &Default::default();
        let context =
            kind::Context { origin: Origin::Config, node: "", secrets, files: Some(&files) };
        kind.read(&context, (value, &action.at(kind.key.name)), self.problems)
    }
}
