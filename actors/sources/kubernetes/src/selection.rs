//! Index from label selectors to the workloads whose pods match, such as the Deployment behind a Service.
//!
//! Invariant: both sides are indexed by label, so no lookup scans all objects.

use std::collections::{BTreeMap, BTreeSet};

use model::Labels;

use crate::Name;

/// The pods that a workload creates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Pods<'a> {
    /// The labels of the pod template.
    pub(crate) labels: &'a Labels,
    /// Desired number of pods; 0 if scaled to zero.
    pub(crate) wanted: u32,
}

/// Label index of workloads and of the objects that select their pods.
#[derive(Debug, Default)]
pub(crate) struct Selection {
    /// Workloads and their desired replicas, by pod label.
    makers: BTreeMap<Name, BTreeMap<Name, u32>>,
    /// Selecting objects by label. One label of each selector is enough, since a matching workload has all of them.
    selecting: BTreeMap<Name, BTreeSet<Name>>,
}

impl Selection {
    /// Updates a workload's pods. If they have changed, returns the objects that may select them.
    pub(crate) fn make(
        &mut self,
        maker: &Name,
        former: Option<Pods<'_>>,
        now: Option<Pods<'_>>,
    ) -> BTreeSet<Name> {
        let mut stirred = BTreeSet::new();
        if former == now {
            return stirred;
        }
        for label in former.iter().flat_map(|pods| labels(maker, pods.labels)) {
            stirred.extend(self.selecting.get(&label).into_iter().flatten().cloned());
            if let Some(makers) = self.makers.get_mut(&label) {
                makers.remove(maker);
                if makers.is_empty() {
                    self.makers.remove(&label);
                }
            }
        }
        if let Some(pods) = now {
            for label in labels(maker, pods.labels) {
                stirred.extend(self.selecting.get(&label).into_iter().flatten().cloned());
                self.makers.entry(label).or_default().insert(maker.clone(), pods.wanted);
            }
        }
        stirred
    }

    /// Updates an object's selector.
    pub(crate) fn select(&mut self, name: &Name, former: Option<&Labels>, now: Option<&Labels>) {
        if former == now {
            return;
        }
        if let Some(label) = former.and_then(|former| labels(name, former).next())
            && let Some(selecting) = self.selecting.get_mut(&label)
        {
            selecting.remove(name);
            if selecting.is_empty() {
                self.selecting.remove(&label);
            }
        }
        if let Some(label) = now.and_then(|now| labels(name, now).next()) {
            self.selecting.entry(label).or_default().insert(name.clone());
        }
    }

    /// Returns the workloads in the namespace of `of` whose pods match the selector, with their desired replicas.
    pub(crate) fn makers(
        &self,
        of: &Name,
        selector: &Labels,
    ) -> impl Iterator<Item = (&Name, u32)> {
        let by_label = labels(of, selector).map(|label| self.makers.get(&label));
        let by_label: Vec<_> = by_label.collect::<Option<_>>().unwrap_or_default();
        let fewest = by_label.iter().copied().min_by_key(|makers| makers.len());
        let makers = fewest.into_iter().flatten();
        let makers =
            makers.filter(move |(name, _)| by_label.iter().all(|all| all.contains_key(*name)));
        makers.map(|(name, wanted)| (name, *wanted))
    }
}

/// Builds index keys for labels in the namespace of `of`. They cannot collide with object names.
fn labels(of: &Name, labels: &Labels) -> impl Iterator<Item = Name> {
    labels.iter().map(|(key, value)| Name::new("label", of.namespace(), &format!("{key}={value}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(written: &str) -> Labels {
        let pairs = written.split(',').filter_map(|pair| pair.split_once('='));
        pairs.map(|(key, value)| (key, value.into())).collect()
    }

    fn name(prefix: &str, name: &str) -> Name {
        Name::new(prefix, Some("web"), name)
    }

    fn makers(selection: &Selection, namespace: &str, selector: &str) -> Vec<String> {
        let of = Name::new("service", Some(namespace), "any");
        selection.makers(&of, &labels(selector)).map(|(name, n)| format!("{name}*{n}")).collect()
    }

    #[test]
    fn whoever_makes_pods_is_found_by_all_labels_of_a_selector() {
        let (shop, cart) = (labels("app=shop,tier=web"), labels("app=cart,tier=web"));
        let mut selection = Selection::default();
        let of = |labels, wanted| Some(Pods { labels, wanted });
        selection.make(&name("deployment", "shop"), None, of(&shop, 3));
        selection.make(&name("statefulset", "cart"), None, of(&cart, 1));
        assert_eq!(makers(&selection, "web", "app=shop,tier=web"), ["deployment:web:shop*3"]);
        assert_eq!(makers(&selection, "web", "tier=web").len(), 2);
        for (namespace, selector) in [("dev", "app=shop"), ("web", "app=shop,tier=db"), ("web", "")]
        {
            assert_eq!(makers(&selection, namespace, selector), [""; 0], "{namespace} {selector}");
        }
        selection.make(&name("deployment", "shop"), of(&shop, 3), None);
        assert_eq!(makers(&selection, "web", "app=shop"), [""; 0]);
    }

    #[test]
    fn what_selects_pods_is_looked_at_once_they_are_made_or_scaled() {
        let (service, shop) = (name("service", "shop"), name("deployment", "shop"));
        let (selector, made) = (labels("app=shop"), labels("app=shop,tier=web"));
        let of = |wanted| Some(Pods { labels: &made, wanted });
        let mut selection = Selection::default();
        selection.select(&service, None, Some(&selector));
        let told = BTreeSet::from([service.clone()]);
        assert_eq!(selection.make(&shop, None, of(3)), told);
        assert_eq!(selection.make(&shop, of(3), of(3)), BTreeSet::new());
        assert_eq!(selection.make(&shop, of(3), of(0)), told);
        assert_eq!(selection.make(&shop, of(0), None), told);
        selection.select(&service, Some(&selector), None);
        assert_eq!(selection.make(&shop, None, of(1)), BTreeSet::new());
    }
}
