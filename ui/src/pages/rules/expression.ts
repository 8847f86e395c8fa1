// Takes a rule's PromQL apart, with Prometheus's own grammar.

import type { SyntaxNode } from "@lezer/common";
import { parser } from "@prometheus-io/lezer-promql";
import type { Labels } from "../../api/types";
import { operatorOf, scopeMatchers } from "../alerts/matchers";

const COMPARISONS = ["Eql", "Neq", "Gtr", "Gte", "Lss", "Lte"];

export interface Comparison {
  /** The query for the measured value. Unlike the rule, it also has samples while all is well. */
  value: string;
  /** A number, or the query that computes the threshold. */
  threshold: number | string;
}

function children(node: SyntaxNode): SyntaxNode[] {
  const all: SyntaxNode[] = [];
  for (let child = node.firstChild; child; child = child.nextSibling) all.push(child);
  return all.filter(({ name }) => name !== "LineComment");
}

function selectorNodes(expr: string): SyntaxNode[] {
  const found: SyntaxNode[] = [];
  parser.parse(expr).iterate({
    enter: ({ name, node }) => {
      if (name === "VectorSelector") found.push(node);
    },
  });
  return found;
}

/** Returns the distinct series selectors of a query. */
export const selectorsOf = (expr: string): string[] => [
  ...new Set(selectorNodes(expr).map(({ from, to }) => expr.slice(from, to))),
];

function comparisonIn(node: SyntaxNode, expr: string): Comparison | undefined {
  const [first, operator, ...rest] = children(node);
  if (first && !operator && ["PromQL", "ParenExpr"].includes(node.name)) return comparisonIn(first, expr);
  const last = rest.at(-1);
  if (node.name !== "BinaryExpr" || !first || !operator || !last) return undefined;
  // These only filter their left side, which has the values.
  if (["And", "Unless"].includes(operator.name)) return comparisonIn(first, expr);
  if (!COMPARISONS.includes(operator.name) || node.getChild("BoolModifier") || last.type.isError) return undefined;
  const left = expr.slice(first.from, first.to);
  const right = expr.slice(last.from, last.to);
  const isReversed = selectorsOf(left).length === 0 && selectorsOf(right).length > 0;
  const bound = isReversed ? left : right;
  return { value: isReversed ? right : left, threshold: Number.isFinite(Number(bound)) ? Number(bound) : bound };
}

/** Splits a query such as `errors > 5`. Returns undefined if it does not filter by one comparison. */
export const splitComparison = (expr: string): Comparison | undefined => comparisonIn(parser.parse(expr).topNode, expr);

/** Adds a team's labels to each selector, so that an admin's query reads the same series as the team's rule. */
export function withinScope(expr: string, scope: string | null | undefined): string {
  const matchers = scopeMatchers(scope);
  if (!matchers) throw new Error(`“${scope}” is not a team's selector. Enter one such as team=shop.`);
  if (matchers.length === 0) return expr;
  const added = matchers.map((matcher) => matcher.name + operatorOf(matcher) + JSON.stringify(matcher.value)).join(",");
  return selectorNodes(expr).reduceRight((text, selector) => {
    const braces = selector.getChild("LabelMatchers");
    const position = braces ? braces.from + 1 : selector.to;
    return text.slice(0, position) + (braces ? `${added},` : `{${added}}`) + text.slice(position);
  }, expr);
}

/** Narrows a query to the series that agree with one of `wanted` in the labels `names`. */
export function onlySeries(expr: string, names: string[], wanted: Labels[]): string {
  const constantSeries = (labels: Labels) =>
    names.reduce((inner, name) => {
      // In a replacement, `$` would refer to a capture group.
      const value = (labels[name] ?? "").split("$").join("$$");
      return `label_replace(${inner}, "${name}", ${JSON.stringify(value)}, "", "")`;
    }, "vector(1)");
  // The line break ends a comment.
  return `(${expr}\n) and on (${names.join(", ")}) (${wanted.map(constantSeries).join(" or ")})`;
}
