//! Converts resource labels to metric labels, whose names may only contain letters, digits and `_`.

use std::collections::BTreeMap;

use model::Labels;

/// Caches the label names of the previous resource. In the order of their ids, most have the same keys.
#[derive(Default)]
pub(super) struct LabelNames {
    previous: Labels,
    names: Vec<String>,
}

impl LabelNames {
    /// Returns the names that [`labels`] returns.
    pub(super) fn of(&mut self, own: &Labels) -> &[String] {
        if !own.iter().map(|(key, _)| key).eq(self.previous.iter().map(|(key, _)| key)) {
            self.names = labels(own).into_iter().map(|(name, _)| name).collect();
            self.previous.clone_from(own);
        }
        &self.names
    }
}

/// Returns `label_NAME` and the value for each label. Names that collide get a numeric suffix, as in
/// kube-state-metrics.
pub(super) fn labels(labels: &Labels) -> Vec<(String, &str)> {
    let mut displayed: Vec<(String, &str)> =
        labels.iter().map(|(key, value)| (name(key), &**value)).collect();
    let mut times: BTreeMap<String, usize> = BTreeMap::new();
    displayed.iter().for_each(|(name, _)| *times.entry(name.clone()).or_default() += 1);
    times.retain(|_, times| *times > 1);
    for (name, _) in displayed.iter_mut().rev() {
        if let Some(left) = times.get_mut(name) {
            let conflict = format!("{name}_conflict{left}");
            *left -= 1;
            *name = conflict;
        }
    }
    displayed
}

fn name(key: &str) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '_' };
    "label_".chars().chain(key.chars().map(plain)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cached_names_follow_the_keys() {
        let mut names = LabelNames::default();
        for key in ["a", "a", "b"] {
            let own: Labels = [(key, "x".into())].into_iter().collect();
            assert_eq!(names.of(&own), [format!("label_{key}")]);
        }
    }

    #[test]
    fn colliding_label_names_get_a_suffix() {
        let given = [("team", "Shop \"&\" Web"), ("a.b", "1"), ("a/b", "2"), ("Größe", "3")];
        let given: Labels = given.into_iter().map(|(key, value)| (key, value.into())).collect();
        let displayed: Vec<(String, &str)> = labels(&given);
        let displayed: Vec<(&str, &str)> =
            displayed.iter().map(|(n, v)| (n.as_str(), *v)).collect();
        assert_eq!(
            displayed,
            [
                ("label_Gr__e", "3"),
                ("label_a_b_conflict1", "1"),
                ("label_a_b_conflict2", "2"),
                ("label_team", "Shop \"&\" Web")
            ]
        );
    }
}
