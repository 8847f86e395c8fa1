//! Go templates, with the functions of Prometheus and Alertmanager.
//!
//! Invariant: the run time and output size of any template are bounded.

mod functions;
mod methods;
mod numbers;
mod rewrite;
mod route_labels;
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
pub use time::time_value;

use crate::Labels;

/// Maximum output size in bytes. The rest is truncated.
const MAX_OUTPUT_BYTES: usize = 256 * 1_024;
/// Maximum number of field accesses, calls and loop iterations in one render.
const MAX_STEPS: u64 = 1_000_000;
const MAX_BRANCHES: usize = 1_000;
const MAIN: &str = "";

/// Named templates that other templates can call. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Library(Arc<BTreeMap<String, rewrite::Tree>>);

/// A compiled template, including the templates that it calls. Cheap to clone.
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

/// State of one render, which template functions can access.
#[derive(Debug, Clone, Default)]
pub struct RenderContext {
    /// For `now` and `since`.
    now: WallTime,
    /// For `externalURL`.
    external_url: String,
    /// For `routeLabels`.
    route_labels: Labels,
    /// Results for the `query` function, by query.
    pub(crate) query_results: BTreeMap<String, Value>,
    /// The query that had no result yet.
    pub(crate) pending_query: Option<String>,
    steps: u64,
}

thread_local! {
    // Functions are shared by all renders and receive only their arguments.
    static RUN: RefCell<RenderContext> = RefCell::default();
}

impl RenderContext {
    /// Creates the context for a render at `now`.
    #[must_use]
    pub fn new(now: WallTime, external_url: &str) -> Self {
        Self { now, external_url: external_url.to_owned(), ..Self::default() }
    }
}

fn exec_error(text: impl Into<String>) -> TemplateError {
    TemplateError::Exec(text.into())
}

/// Charges steps to the budget of the current render.
fn spend(steps: usize) -> gotmpl::Result<()> {
    RUN.with_borrow_mut(|run| {
        run.steps += steps as u64;
        if run.steps > MAX_STEPS {
            Err(exec_error("the template takes too many steps; check it for loops"))
        } else {
            Ok(())
        }
    })
}

impl Default for Library {
    /// The built-in templates, which receivers use by default.
    fn default() -> Self {
        static BUILT_IN: LazyLock<Library> = LazyLock::new(|| {
            let mut library = Library(Arc::default());
            library
                .add(include_str!("template/default.tmpl"))
                .expect("the built-in templates are valid");
            Arc::make_mut(&mut library.0).values_mut().for_each(|tree| tree.is_built_in = true);
            library
        });
        BUILT_IN.clone()
    }
}

impl Library {
    /// Adds the templates defined in a file, replacing those with the same name.
    ///
    /// # Errors
    ///
    /// Returns the syntax error and its line.
    pub fn add(&mut self, source: &str) -> Result<(), String> {
        let defined = parse(source)?.into_iter().filter(|(name, _)| name != MAIN);
        Arc::make_mut(&mut self.0).extend(defined);
        Ok(())
    }

    /// Compiles a template. HTML templates use contextual escaping.
    ///
    /// # Errors
    ///
    /// Fails on a syntax error or a call to an undefined template.
    pub fn compile(&self, source: &str, is_html: bool) -> Result<Template, String> {
        if !source.contains("{{") {
            return Ok(Template {
                compiled: Arc::new(Compiled::Plain(source.to_owned())),
                is_built_in: false,
            });
        }
        let (own, mut trees, mut unresolved) =
            (parse(source)?, BTreeMap::<String, ListNode>::new(), vec![MAIN.to_owned()]);
        let mut is_built_in = own.len() == 1
            && matches!(own[MAIN].body.nodes[..], [gotmpl::parse::Node::Template(_)]);
        while let Some(name) = unresolved.pop() {
            let tree = own.get(&name).or_else(|| self.0.get(&name));
            let tree = tree.ok_or_else(|| {
                format!("the template {name:?} is not defined; add its file to `templates`")
            })?;
            is_built_in &= name == MAIN || tree.is_built_in;
            if trees.insert(name, tree.body.clone()).is_none() {
                unresolved.extend(tree.calls.iter().cloned());
            }
        }
        let compiled = if is_html {
            let empty = gotmpl::html::Template::new("html")
                .max_range_iters(MAX_STEPS)
                .funcs(functions::all().clone());
            // The library escapes nothing unless the root template has its own body.
            let empty =
                empty.parse(r#"{{ template "" . }}"#).map_err(|reason| reason.to_string())?;
            Compiled::Html(
                trees
                    .into_iter()
                    .try_fold(empty, |all, (name, tree)| all.add_parse_tree(&name, tree))
                    .map_err(|reason| reason.to_string())?,
            )
        } else {
            let empty = gotmpl::Template::new("text")
                .max_range_iters(MAX_STEPS)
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
    let (main, defined) = Parser::new(source, "{{", "}}")
        .and_then(Parser::parse)
        .map_err(|reason| reason.to_string())?;
    let named = defined
        .into_iter()
        .map(|one| (one.name.to_string(), one.body))
        .chain([(MAIN.to_owned(), main)]);
    named.map(|(name, body)| Ok((name, rewrite::Tree::of(body)?))).collect()
}

/// A writer that fails once the output limit is reached.
struct BoundedWriter(String);

impl Write for BoundedWriter {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let remaining = MAX_OUTPUT_BYTES - self.0.len();
        self.0.push_str(&text[..text.floor_char_boundary(remaining)]);
        if text.len() > remaining { Err(fmt::Error) } else { Ok(()) }
    }
}

impl Template {
    /// True if it only calls a built-in template, which outputs no user-defined markup.
    #[must_use]
    pub fn is_built_in(&self) -> bool {
        self.is_built_in
    }

    /// Renders the template. Needs a large stack, such as [`promql::STACK_SIZE`].
    ///
    /// # Errors
    ///
    /// Fails if the template cannot be executed with this data.
    pub fn render(&self, data: &Value, context: &mut RenderContext) -> Result<String, String> {
        let mut out = BoundedWriter(String::new());
        (context.steps, context.pending_query) = (0, None);
        RUN.with_borrow_mut(|run| std::mem::swap(run, context));
        let outcome = match &*self.compiled {
            Compiled::Plain(text) => {
                out.write_str(text).map_err(|_| exec_error("the template's output is too long"))
            }
            Compiled::Text(all) => all.execute_template_fmt(&mut out, MAIN, data),
            Compiled::Html(all) => all.execute_fmt(&mut out, data),
        };
        RUN.with_borrow_mut(|run| std::mem::swap(run, context));
        match outcome {
            Err(_) if out.0.len() + 4 > MAX_OUTPUT_BYTES => Ok(out.0 + "…"),
            Err(reason) => Err(reason.to_string()),
            Ok(()) => Ok(out.0),
        }
    }
}

impl fmt::Debug for Template {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Template")
    }
}

/// Builds template data with these fields.
pub fn fields<'a>(all: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    Value::Map(Arc::new(all.into_iter().map(|(name, value)| (name.into(), value)).collect()))
}

/// Converts labels to template data.
#[must_use]
pub fn pairs(labels: &Labels) -> Value {
    fields(labels.iter().map(|(name, value)| (&**name, Value::from(&**value))))
}
