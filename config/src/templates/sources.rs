//! Copies templates into the sources that declare resources from messages, because the stored source must be complete.
//!
//! Invariant: a message can select only a template that the source lists, or else one that has a variable.

use model::decode::{Problem, child};
use serde_json::{Map, Value, json};

use super::{Templates, fill::Budget, target};
use crate::{
    location::{Location, LocationTree},
    message_templates::{KEY, has_variable, takes_templates},
};

impl Templates {
    /// Sets or expands the `templates` of the source at `pointer`, if its kind has that key.
    pub(super) fn supply(
        &self,
        source: &mut Value,
        location: Location,
        pointer: &str,
        budget: &mut Budget<'_>,
    ) -> Vec<Problem> {
        let mut problems = Vec::new();
        for kind in self.kinds.sources().filter(|kind| takes_templates(kind)) {
            let Some(Value::Object(keys)) = source.get_mut(kind.name) else { continue };
            let templates = keys.entry(KEY.name).or_insert_with(|| self.with_variables());
            for (name, template) in templates.as_object_mut().into_iter().flatten() {
                let pointer = child(&format!("{pointer}/{}/{}", kind.name, KEY.name), name);
                let place = &mut LocationTree::uniform(template, location);
                match self.apply(template, place, budget) {
                    Ok(()) => problems
                        .extend(target::move_into_check(self.kinds, template, place, &pointer)),
                    Err(detail) => problems.push(Problem::new(pointer, detail)),
                }
            }
        }
        problems
    }

    /// Returns a reference to each template that has a variable.
    fn with_variables(&self) -> Value {
        let all = self.by_name.iter().filter(|(_, one)| has_variable(&one.expanded.value));
        all.map(|(name, _)| (name.clone(), json!({"use": name}))).collect::<Map<_, _>>().into()
    }
}
