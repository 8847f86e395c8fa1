//! Renders the `labels` of a route, whose values are templates that may refer to each other.

use super::{Library, RenderContext, Value};
use crate::Labels;

/// The longest chain of labels that refer to each other. It also ends a cycle.
const MAX_PASSES: usize = 8;

impl Library {
    /// Renders route labels, and makes them available to the function `routeLabels` in later renders with `context`.
    /// Also returns the error of a label that has failed, and is empty for that reason.
    pub fn render_route_labels(
        &self,
        sources: &Labels,
        data: &Value,
        context: &mut RenderContext,
    ) -> (Labels, Option<String>) {
        let templates: Vec<_> =
            sources.iter().map(|(name, source)| (name, self.compile(source, false))).collect();
        let mut failure = None;
        for _ in 0..MAX_PASSES {
            failure = None;
            let mut rendered = Labels::new();
            for (name, template) in &templates {
                let value = template.clone().and_then(|template| template.render(data, context));
                let value = value.unwrap_or_else(|reason| {
                    failure = Some(format!("{name}: {reason}"));
                    String::new()
                });
                rendered.insert((*name).clone(), value);
            }
            if rendered == context.route_labels {
                break;
            }
            context.route_labels = rendered;
        }
        (context.route_labels.clone(), failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{labels, template::fields};

    #[test]
    fn labels_refer_to_each_other_and_a_cycle_ends() {
        let sources = labels([
            ("a", r#"{{ routeLabels "b" }}!"#),
            ("b", "{{ .Status }}"),
            ("cycle", r#"{{ routeLabels "cycle" }}x"#),
        ]);
        let data = fields([("Status", Value::from("firing"))]);
        let (rendered, failure) =
            Library::default().render_route_labels(&sources, &data, &mut RenderContext::default());
        assert_eq!(failure, None);
        assert_eq!(rendered, labels([("a", "firing!"), ("b", "firing"), ("cycle", "xxxxxxxx")]));
    }
}
