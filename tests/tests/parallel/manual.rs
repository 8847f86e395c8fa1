//! Checks the manual: its internal links, its examples and its list of metrics.

mod examples;
mod metrics;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::component::root;

/// Returns the path and text of every Markdown file that git does not ignore.
fn pages() -> Result<Vec<(PathBuf, String)>> {
    let mut git = Command::new("git");
    git.args(["ls-files", "--cached", "--others", "--exclude-standard", "*.md"]);
    let listed = git.current_dir(root()).output().context("git is missing")?;
    ensure!(listed.status.success(), "{}", String::from_utf8_lossy(&listed.stderr));
    let names = String::from_utf8(listed.stdout)?;
    let paths = names.lines().map(|name| root().join(name)).filter(|path| path.exists());
    paths.map(|path| Ok((path.clone(), fs::read_to_string(path)?))).collect()
}

/// The lines outside of code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut in_code = false;
    text.lines().filter(move |line| {
        let fence = line.trim_start().starts_with("```");
        in_code ^= fence;
        !in_code && !fence
    })
}

/// The anchors that GitHub generates for a page's headings.
fn anchors(text: &str) -> BTreeSet<String> {
    let headings = prose(text).filter_map(|line| line.strip_prefix('#'));
    let name = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase();
        let retained =
            title.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
        retained.map(|c| if c == ' ' { '-' } else { c }).collect()
    };
    headings.map(name).collect()
}

/// The targets of a page's links, except external ones.
fn links(text: &str) -> Vec<&str> {
    let targets = prose(text).flat_map(|line| {
        line.split("](").skip(1).filter_map(|rest| rest.split_once(')').map(|(link, _)| link))
    });
    targets.filter(|link| !link.contains(':')).collect()
}

fn resolves(page: &Path, link: &str) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let beside = page.parent().unwrap_or(page).join(path);
    let target = if path.is_empty() { page } else { &beside };
    target.exists()
        && (anchor.is_empty()
            || fs::read_to_string(target).is_ok_and(|text| anchors(&text).contains(anchor)))
}

#[test]
fn every_link_in_the_manual_resolves() -> Result<()> {
    for (page, text) in pages()? {
        for link in links(&text) {
            ensure!(resolves(&page, link), "{} links to {link}", page.display());
        }
    }
    Ok(())
}
