//! The section `history`, which its crate reads.

use std::path::PathBuf;

use config::prometheus::parse_yaml;
use history::{Reading, Settings};
use model::decode::{Fields, Problems};

pub(super) fn decode(
    root: &mut Fields<'_>,
    place: &dyn Fn(&str, &str) -> PathBuf,
    problems: &Problems,
) -> Settings {
    Settings::decode(root.object("history"), &Reading { problems, place, parse_yaml })
}
