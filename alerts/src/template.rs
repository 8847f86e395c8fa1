//! Go's templates, with the functions of Prometheus and Alertmanager.
//!
//! Invariant: a template ends soon and prints little, whatever it says.

mod functions;
mod methods;
mod numbers;
mod rewrite;
#[cfg(test)]
mod tests;
mod time;

use std::{
    cell::RefCell,
    collections::BTreeMap,
    fmt::{self, Write},
    sync::{Arc, LazyLock},
};

pub use gotmpl::Value;
use gotmpl::{
    TemplateError,
    parse::{ListNode, Parser},
};
use model::WallTime;
pub use time::moment;

use crate::Labels;

/// The most bytes that a template prints. The rest is cut off.
const LONGEST: usize = 256 * 1_024;
/// The most fields, calls and turns of a loop in one run.
const STEPS: u64 = 1_000_000;
const MAX_BRANCHES: usize = 1_000;
const MAIN: &str = "";

/// Templates that others call by name.
#[derive(Debug, Clone)]
pub struct Library(BTreeMap<String, rewrite::Tree>);

/// A template with all that it calls. A cheap clone.
#[derive(Clone)]
pub struct Template {
    compiled: Arc<Compiled>,
    is_built_in: bool,
}

enum Compiled {
    Plain(String),
    Text(gotmpl::Template),
    Html(gotmpl::html::Template),
}

/// What functions know of the run that calls them.
#[derive(Debug, Clone, Default)]
pub struct Surroundings {
    /// For `now` and `since`.
    now: WallTime,
    /// For `externalURL`.
    external_url: String,
    /// What `query` answers.
    pub(crate) answers: BTreeMap<String, Value>,
    /// The query that it had no answer to.
    pub(crate) asked: Option<String>,
    steps: u64,
}

thread_local! {
    // Functions are shared by all runs, and are handed nothing but their arguments.
    static RUN: RefCell<Surroundings> = RefCell::default();
}

impl Surroundings {
    /// Those of a run at a moment.
    #[must_use]
    pub fn new(now: WallTime, external_url: &str) -> Self {
        Self { now, external_url: external_url.to_owned(), ..Self::default() }
    }
}

fn fault(text: impl Into<String>) -> TemplateError {
    TemplateError::Exec(text.into())
}

/// Counts work against the run.
fn spend(steps: usize) -> gotmpl::Result<()> {
    RUN.with_borrow_mut(|run| {
        run.steps += steps as u64;
        if run.steps > STEPS {
            Err(fault("it takes too many steps; does it loop?"))
        } else {
            Ok(())
        }
    })
}

impl Default for Library {
    /// The templates that receivers use unless they are given others.
    fn default() -> Self {
        static BUILT_IN: LazyLock<Library> = LazyLock::new(|| {
            let mut library = Library(BTreeMap::new());
            library.add(include_str!("template/default.tmpl")).expect("a test renders them");
            library.0.values_mut().for_each(|tree| tree.is_built_in = true);
            library
        });
        BUILT_IN.clone()
    }
}

impl Library {
    /// Takes in what a file defines, which replaces what has the same name.
    ///
    /// # Errors
    /// What is wrong, with its line.
    pub fn add(&mut self, source: &str) -> Result<(), String> {
        self.0.extend(parse(source)?.into_iter().filter(|(name, _)| name != MAIN));
        Ok(())
    }

    /// Makes a template. In one for HTML, values are escaped as their place needs.
    ///
    /// # Errors
    /// What is wrong, or which template it calls that there is not.
    pub fn compile(&self, source: &str, is_html: bool) -> Result<Template, String> {
        if !source.contains("{{") {
            return Ok(Template {
                compiled: Arc::new(Compiled::Plain(source.to_owned())),
                is_built_in: false,
            });
        }
        let (own, mut trees, mut wanted) =
            (parse(source)?, BTreeMap::<String, ListNode>::new(), vec![MAIN.to_owned()]);
        let mut is_built_in = own.len() == 1
            && matches!(own[MAIN].body.nodes[..], [gotmpl::parse::Node::Template(_)]);
        while let Some(name) = wanted.pop() {
            let tree = own.get(&name).or_else(|| self.0.get(&name));
            let tree = tree.ok_or_else(|| {
                format!("the template {name:?} is not defined; add its file to `templates`")
            })?;
            is_built_in &= name == MAIN || tree.is_built_in;
            if trees.insert(name, tree.body.clone()).is_none() {
                wanted.extend(tree.calls.iter().cloned());
            }
        }
        let compiled = if is_html {
            let empty = gotmpl::html::Template::new("html")
                .max_range_iters(STEPS)
                .funcs(functions::all().clone());
            // It escapes nothing without a text of its own.
            let empty = empty.parse(r#"{{ template "" . }}"#).map_err(|why| why.to_string())?;
            Compiled::Html(
                trees
                    .into_iter()
                    .try_fold(empty, |all, (name, tree)| all.add_parse_tree(&name, tree))
                    .map_err(|why| why.to_string())?,
            )
        } else {
            let empty = gotmpl::Template::new("text")
                .max_range_iters(STEPS)
                .funcs(functions::all().clone());
            Compiled::Text(
                trees.into_iter().fold(empty, |all, (name, tree)| all.add_parse_tree(&name, tree)),
            )
        };
        Ok(Template { compiled: Arc::new(compiled), is_built_in })
    }
}

fn parse(source: &str) -> Result<BTreeMap<String, rewrite::Tree>, String> {
    // The parser recurses for each `else if`.
    let branches = source.matches("else").count();
    if branches > MAX_BRANCHES {
        return Err(format!(
            "a template file has at most {MAX_BRANCHES} `else` branches; split it"
        ));
    }
    if branches > 20 {
        crate::rules::with_stack(|| parse_trees(source))
    } else {
        parse_trees(source)
    }
}

fn parse_trees(source: &str) -> Result<BTreeMap<String, rewrite::Tree>, String> {
    let (main, defined) =
        Parser::new(source, "{{", "}}").and_then(Parser::parse).map_err(|why| why.to_string())?;
    let named = defined
        .into_iter()
        .map(|one| (one.name.to_string(), one.body))
        .chain([(MAIN.to_owned(), main)]);
    named.map(|(name, body)| Ok((name, rewrite::Tree::of(body)?))).collect()
}

/// Refuses what does not fit.
struct Bounded(String);

impl Write for Bounded {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let room = LONGEST - self.0.len();
        self.0.push_str(&text[..text.floor_char_boundary(room)]);
        if text.len() > room { Err(fmt::Error) } else { Ok(()) }
    }
}

impl Template {
    /// Whether it only calls one of ours, which prints no markup of a user's.
    #[must_use]
    pub fn is_built_in(&self) -> bool {
        self.is_built_in
    }

    /// What it prints. It needs a large stack, such as [`promql::STACK`].
    ///
    /// # Errors
    /// Why it cannot be run with these data.
    pub fn render(&self, data: &Value, around: &mut Surroundings) -> Result<String, String> {
        let mut out = Bounded(String::new());
        (around.steps, around.asked) = (0, None);
        RUN.with_borrow_mut(|run| std::mem::swap(run, around));
        let outcome = match &*self.compiled {
            Compiled::Plain(text) => out.write_str(text).map_err(|_| fault("it is too long")),
            Compiled::Text(all) => all.execute_template_fmt(&mut out, MAIN, data),
            Compiled::Html(all) => all.execute_fmt(&mut out, data),
        };
        RUN.with_borrow_mut(|run| std::mem::swap(run, around));
        match outcome {
            Err(_) if out.0.len() + 4 > LONGEST => Ok(out.0 + "…"),
            Err(why) => Err(why.to_string()),
            Ok(()) => Ok(out.0),
        }
    }
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Template")
    }
}

/// Data with these fields.
pub fn fields<'a>(all: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    Value::Map(Arc::new(all.into_iter().map(|(name, value)| (name.into(), value)).collect()))
}

/// Labels as data.
#[must_use]
pub fn pairs(labels: &Labels) -> Value {
    fields(labels.iter().map(|(name, value)| (&**name, Value::from(&**value))))
}
