//! Rewrites a template's syntax tree before execution.
//!
//! The engine has no methods, prints numbers and missing labels differently from Go, and lets a string double in a
//! loop. So each field access becomes a call to [`GET`], printed values pass through [`PRINT`], and intermediate values
//! through [`BOUND`].

use std::collections::BTreeSet;

use gotmpl::parse::{CommandNode, Expr, ListNode, Node, PipeNode, Pos};

use super::functions;

pub(super) const GET: &str = "_get";
pub(super) const BOUND: &str = "_bound";
pub(super) const PRINT: &str = "_print";
const BUILT_IN: [&str; 19] = [
    "and", "or", "not", "len", "index", "slice", "call", "print", "printf", "println", "html",
    "js", "urlquery", "eq", "ne", "lt", "le", "gt", "ge",
];

/// A template's syntax tree, and the names of the templates that it calls.
#[derive(Debug, Clone)]
pub(super) struct Tree {
    pub(super) body: ListNode,
    pub(super) calls: BTreeSet<String>,
    pub(super) is_built_in: bool,
}

#[derive(Default)]
struct Rewriter {
    calls: BTreeSet<String>,
    variables: Vec<String>,
}

type RewriteResult = Result<(), String>;

impl Tree {
    pub(super) fn of(mut body: ListNode) -> Result<Self, String> {
        let mut rewriter = Rewriter::default();
        rewriter.list(&mut body)?;
        Ok(Self { body, calls: rewriter.calls, is_built_in: false })
    }
}

fn call(pos: Pos, function: &str, arguments: impl IntoIterator<Item = Expr>) -> CommandNode {
    CommandNode {
        pos,
        args: [Expr::Identifier(pos, function.into())].into_iter().chain(arguments).collect(),
    }
}

fn pipe_of(command: CommandNode) -> PipeNode {
    PipeNode { pos: command.pos, decl: Vec::new(), commands: vec![command], is_assign: false }
}

impl Rewriter {
    fn list(&mut self, list: &mut ListNode) -> RewriteResult {
        let outer = self.variables.len();
        list.nodes.iter_mut().try_for_each(|node| self.node(node))?;
        self.variables.truncate(outer);
        Ok(())
    }

    fn node(&mut self, node: &mut Node) -> RewriteResult {
        match node {
            Node::List(list) => self.list(list),
            Node::Action(action) => {
                let is_stored = !action.pipe.decl.is_empty();
                self.pipe(&mut action.pipe, is_stored)
            }
            Node::If(branch) | Node::Range(branch) | Node::With(branch) => {
                let outer = self.variables.len();
                self.pipe(&mut branch.pipe, true)?;
                [&mut branch.body]
                    .into_iter()
                    .chain(&mut branch.else_body)
                    .try_for_each(|body| self.list(body))?;
                self.variables.truncate(outer);
                Ok(())
            }
            Node::Template(called) => {
                self.calls.insert(called.name.to_string());
                let pos = called.pos;
                self.pipe(called.pipe.get_or_insert_with(|| pipe_of(call(pos, "print", []))), true)
            }
            Node::Text(_) | Node::Define(_) | Node::Break(_) | Node::Continue(_) => Ok(()),
        }
    }

    /// A value that is printed instead of stored is bounded by the writer.
    fn pipe(&mut self, pipe: &mut PipeNode, is_stored: bool) -> RewriteResult {
        // Go requires these escapers to be last in a pipeline.
        let escapes = |command: &CommandNode| matches!(command.args.first(), Some(Expr::Identifier(_, name)) if name == "html" || name == "urlquery");
        let last = (!pipe.commands.last().is_some_and(escapes)).then(|| call(pipe.pos, PRINT, []));
        for mut command in std::mem::take(&mut pipe.commands) {
            self.command(&mut command)?;
            pipe.commands.extend([command, call(pipe.pos, BOUND, [])]);
        }
        if !is_stored {
            pipe.commands.pop();
            pipe.commands.extend(last);
        }
        self.variables.extend(pipe.decl.iter().map(ToString::to_string));
        Ok(())
    }

    fn command(&mut self, command: &mut CommandNode) -> RewriteResult {
        for (index, argument) in std::mem::take(&mut command.args).into_iter().enumerate() {
            match self.argument(argument)? {
                // Arguments after a field belong to its method.
                (get, true) if index == 0 => command.args = get,
                (args, true) => command
                    .args
                    .push(Expr::Pipe(command.pos, pipe_of(CommandNode { pos: command.pos, args }))),
                (plain, false) => command.args.extend(plain),
            }
        }
        Ok(())
    }

    /// Returns the replacement for an argument, and true if that is a call to [`GET`].
    fn argument(&mut self, mut argument: Expr) -> Result<(Vec<Expr>, bool), String> {
        let pos = argument.pos();
        match &mut argument {
            Expr::Identifier(_, name)
                if !BUILT_IN.contains(&name.as_str())
                    && !functions::all().contains_key(name.as_str()) =>
            {
                return Err(format!("template: {}: function {name:?} not defined", pos.line));
            }
            Expr::Variable(_, name, _)
                if name != "$" && !self.variables.iter().any(|known| known == name.as_str()) =>
            {
                return Err(format!("template: {}: undefined variable {name:?}", pos.line));
            }
            Expr::Pipe(_, pipe) => self.pipe(pipe, true)?,
            _ => {}
        }
        let (base, path) = match argument {
            Expr::Field(_, path) => (Expr::Dot(pos), path),
            Expr::Variable(_, name, path) if !path.is_empty() => {
                (Expr::Variable(pos, name, Vec::new()), path)
            }
            Expr::Chain(_, inner, path) => {
                let mut inner = CommandNode { pos, args: vec![*inner] };
                self.command(&mut inner)?;
                (Expr::Pipe(pos, pipe_of(inner)), path)
            }
            plain => return Ok((vec![plain], false)),
        };
        Ok((call(pos, GET, [base, Expr::String(pos, path.join(".").into())]).args, true))
    }
}
