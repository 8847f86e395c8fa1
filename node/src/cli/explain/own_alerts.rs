//! Renders docs/reference/own-alerts.md from [`OwnProblem`].

use alerts::OwnProblem;

const HEAD: &str = "# Bellwether's own alerts

These alerts are built in. The [alerting reference](alerting.md#alerts-about-bellwether) says who gets them, and when.
Each has its remedy in the annotation `remedy`. `make fix` generates this page.

| alert | severity | condition | remedy |
|---|---|---|---|
";

pub(super) fn page() -> String {
    let rows = OwnProblem::ALL.iter().map(|problem| {
        let name = format!("`{}`", problem.name());
        let cells = [name.as_str(), problem.severity(), problem.meaning(), problem.remedy()];
        format!("| {} |\n", cells.join(" | "))
    });
    std::iter::once(HEAD.to_owned()).chain(rows).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_of_own_alerts_is_up_to_date() {
        let written = include_str!("../../../../docs/reference/own-alerts.md");
        assert_eq!(page(), written, "`make fix` regenerates docs/reference/own-alerts.md");
    }
}
