//! The failing rules in a result of version 0.4.0, which names them only in its reason.

/// Iterates over the names in `RULE (also RULE, RULE): TEXT`.
pub(crate) fn rules_in(reason: &str) -> impl Iterator<Item = &str> {
    let head = reason.split_once(':').map_or("", |(head, _)| head);
    head.split([' ', ',', '(', ')']).filter(|word| !["", "also"].contains(word))
}

#[test]
fn only_the_start_of_a_reason_names_rules() {
    let rules = rules_in("full (also lag, saving): see cut_off: now");
    assert_eq!(rules.collect::<Vec<_>>(), ["full", "lag", "saving"]);
}
