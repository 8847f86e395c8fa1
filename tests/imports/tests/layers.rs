//! The directories of `raft/src` are layers: each may only use the layers below it.

use std::fs;

use bellwether_imports::{Source, src_of};

/// The layers, from bottom to top.
const LAYERS: [&str; 9] =
    ["base", "command", "store", "state", "apply", "group", "groups", "cluster", "shards"];
/// Modules outside the layers: the crate root, and code used only by tests and fuzzing.
const OTHERS: [&str; 4] = ["lib", "fixture", "fuzzing", "simulation"];
/// Macros, which are exported at the crate root wherever they are defined.
const MACROS: [&str; 2] = ["bug", "failpoint"];

#[test]
fn every_layer_uses_only_lower_layers() {
    let src = src_of("raft");
    let mut errors = Vec::new();
    for layer in LAYERS {
        let top = Source::read(src.join(layer).with_extension("rs"), vec![layer.to_owned()]);
        top.visit(&mut |source| errors.extend(violations(source)));
    }
    assert!(errors.is_empty(), "{}\nThe layers, from the bottom: {LAYERS:?}", errors.join("\n"));
}

#[test]
fn every_module_belongs_to_a_layer() {
    let src = src_of("raft");
    for entry in fs::read_dir(src).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let is_known = LAYERS.contains(&name) || OTHERS.contains(&name);
        assert!(is_known, "{} is in no layer; put it into one of {LAYERS:?}", path.display());
    }
}

#[test]
fn multi_line_imports_and_inline_paths_are_parsed() {
    let text = "use crate::{\n    bug,\n    group::{\n        Group, peer::{self, Call as Asked},\n    },\n};\n\
                #[cfg(test)]\nuse crate::simulation::run;\n// crate::fleet::Fleet\n\
                fn f() -> super::super::node::Groups {\n    $crate::node::g(super::h)\n}\nimpl Group {}\n";
    let module = vec!["state".to_owned(), "load".to_owned()];
    let source = Source::new("load.rs".into(), module, text);
    let expected = [
        "bug",
        "group::Group",
        "group::peer::self",
        "group::peer::Call",
        "node::Groups",
        "state::h",
    ];
    assert_eq!(source.paths().iter().map(|path| path.join("::")).collect::<Vec<_>>(), expected);
    let errors = violations(&source);
    assert_eq!(errors.len(), 5, "{errors:?}");
    assert_eq!(errors[0], "load.rs: `state` is below `group`, and imports crate::group::Group");
    assert_eq!(errors[4], "load.rs: methods of Group belong to `group`, its own layer");
}

fn violations(source: &Source) -> Vec<String> {
    let (file, layer) = (source.file.display(), source.module[0].as_str());
    let height = |name: &str| LAYERS.iter().position(|layer| *layer == name);
    let paths = source.paths();
    let upward = paths.iter().filter_map(|path| match height(&path[0]) {
        Some(other) if Some(other) <= height(layer) => None,
        None if MACROS.contains(&path[0].as_str()) => None,
        Some(_) => Some(format!(
            "{file}: `{layer}` is below `{}`, and imports crate::{}",
            path[0],
            path.join("::")
        )),
        None => Some(format!(
            "{file}: crate::{} is imported through the crate root; import it from its layer",
            path.join("::")
        )),
    });
    // An inherent method defined in a higher layer would let any user of the type call upward.
    let methods = source.text.lines().filter_map(|line| {
        let name = line.strip_prefix("impl ")?.split([' ', '<']).next()?;
        let owner = paths.iter().find(|path| path.last().is_some_and(|last| last == name))?;
        let is_other_layer = !line.contains(" for ") && owner[0] != layer;
        is_other_layer
            .then(|| format!("{file}: methods of {name} belong to `{}`, its own layer", owner[0]))
    });
    upward.chain(methods).collect()
}
