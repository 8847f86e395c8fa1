// Evaluates a dashboard's variables: their options, and the selected values.

import { evaluate, labelValues, type TimeRange } from "../../api/promql";
import {
  interpolateQuery,
  interpolateRegex,
  interpolateText,
  referencedNames,
  type Scope,
  type Selection,
} from "./interpolate";
import type { Variable } from "./model";

/** The value of the option All. */
export const ALL = "$__all";
const MAX_OPTIONS = 10_000;

export interface Option {
  value: string;
  text: string;
}

export interface Resolved {
  variable: Variable;
  options: Option[];
  /** The selected options' values, or only `ALL`. */
  selected: string[];
  /** The reason that the options are missing or incomplete. */
  problem?: string;
}

const dependencies = ({ query = "", regex = "" }: Variable) => referencedNames(`${query} ${regex}`);

/** Orders the variables so that each follows those that it refers to. A reference that closes a cycle is ignored. */
function inDependencyOrder(variables: Variable[]): Variable[] {
  const [ordered, visited] = [[] as Variable[], new Set<Variable>()];
  const visit = (variable: Variable) => {
    if (visited.has(variable)) return;
    visited.add(variable);
    for (const other of variables) if (dependencies(variable).includes(other.name)) visit(other);
    ordered.push(variable);
  };
  variables.forEach(visit);
  return ordered;
}

/** Returns the names of the variables whose options depend on this one, directly or not. */
export function dependents(variables: Variable[], name: string): string[] {
  const names = [name];
  for (const variable of inDependencyOrder(variables)) {
    if (variable.name !== name && dependencies(variable).some((other) => names.includes(other)))
      names.push(variable.name);
  }
  return names.slice(1);
}

/** Parses options such as `a, Label : b`. A comma within an option is written as `\,`. */
function listedOptions(list: string): Option[] {
  const items = (list.match(/(?:\\,|[^,])+/g) ?? []).map((item) => item.replaceAll("\\,", ",").trim());
  return items.filter(Boolean).map((item) => {
    const [, text = item, value = item] = item.match(/^(.+?)\s+:\s+(.+)$/) ?? [];
    return { text, value };
  });
}

/** The interval `auto`, optionally with its number of steps and its minimum in seconds, as in `auto/100/300s`. */
const AUTO = /\bauto\/([1-9]\d*)\/(\d+)s\b/;

function autoInterval(query: string): string {
  const [, steps, minimum] = query.match(AUTO) ?? [];
  return steps ? `$__auto_${steps}_${minimum}` : "$__auto";
}

/** Runs one of the functions of Grafana's Prometheus data source. Any other query selects series. */
async function runQuery(query: string, period: TimeRange, signal?: AbortSignal): Promise<string[]> {
  const [, name, argument = ""] = query.match(/^(label_values|label_names|metrics|query_result)\s*\((.*)\)$/s) ?? [];
  const list = (label?: string, match?: string) => labelValues(label, match?.trim(), period, MAX_OPTIONS, signal);
  if (name === "label_names") return list(undefined, argument);
  if (name === "metrics") return list("__name__", `{__name__=~${JSON.stringify(`.*(?:${argument.trim()}).*`)}}`);
  if (name === "label_values") {
    const [, match, label] = argument.match(/^(?:(.*),)?\s*"?([^,"]*?)"?\s*$/s) ?? [];
    return list(label ?? argument, match);
  }
  const { series } = await evaluate(name ? argument : query, period, 1, signal, { limit: MAX_OPTIONS });
  return series.map(({ labels: { __name__ = "", ...labels }, points: [[time, value] = [0, 0]] }) => {
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${text}"`);
    return name ? `${__name__}{${pairs.join(", ")}} ${value} ${time * 1000}` : `${__name__}{${pairs.join(",")}}`;
  });
}

/** Keeps the results that match. The groups `text` and `value`, or else the first group, become the option. */
function extract(results: string[], regex: string): Option[] {
  if (!regex) return results.map((value) => ({ value, text: value }));
  const [, source = `^(?:${regex})$`, flags = ""] = regex.match(/^\/(.*)\/([gimsy]*)$/s) ?? [];
  const pattern = new RegExp(source, `${flags.replace("g", "")}g`);
  return results.flatMap((result) =>
    [...result.matchAll(pattern)].slice(0, flags.includes("g") ? undefined : 1).map(({ groups, 1: first }) => {
      const value = groups?.value ?? groups?.text ?? first ?? result;
      return { value, text: groups?.text ?? value };
    }),
  );
}

/** Sorts by Grafana's codes: 1 and 2 by character, 3 and 4 by number, 5 and 6 ignoring case, 7 and 8 naturally. */
function sorted(options: Option[], sort = 0): Option[] {
  const firstNumber = (text: string) => Number(text.match(/\d+/)?.[0] ?? -1);
  const comparisons: ((a: string, b: string) => number)[] = [
    (a, b) => Number(a > b) - Number(a < b),
    (a, b) => firstNumber(a) - firstNumber(b),
    new Intl.Collator("en").compare,
    new Intl.Collator("en", { numeric: true }).compare,
  ];
  const compare = comparisons[Math.ceil(sort / 2) - 1];
  return compare ? options.toSorted((a, b) => compare(a.text, b.text) * (sort % 2 ? 1 : -1)) : options;
}

/** Returns the values from the URL, even unknown ones, so that a link never shows other data than it names. */
function choose({ kind, query = "", ...variable }: Variable, options: Option[], requested: string[]): string[] {
  if (kind === "constant") return [query];
  if (kind === "textbox") return [requested[0] ?? variable.selected?.[0] ?? query];
  const offered = [...(variable.include_all ? [ALL] : []), ...options.map(({ value }) => value)];
  const saved = variable.selected?.filter((value) => offered.includes(value)) ?? [];
  const values = [requested, saved].find((list) => list.length > 0) ?? offered.slice(0, 1);
  return values.includes(ALL) ? [ALL] : values.slice(0, variable.multi ? undefined : 1);
}

/** Returns the selected options, with All expanded. */
export function selectedOptions({ options, selected }: Resolved): Option[] {
  if (selected.includes(ALL)) return options;
  return selected.map((value) => options.find((option) => option.value === value) ?? { value, text: value });
}

/** Returns what to substitute for a variable. */
export function selectionOf(resolved: Resolved): Selection {
  const { kind, query = "", multi, include_all, all_value } = resolved.variable;
  const [options, isAll] = [selectedOptions(resolved), resolved.selected.includes(ALL)];
  const text = isAll ? "All" : options.map((option) => option.text).join(" + ");
  if (isAll && all_value) return { values: [all_value], text, isLiteral: false, isCustomAll: true };
  const values = options.map(({ value }) => (kind === "interval" && value === "auto" ? autoInterval(query) : value));
  return { values, text, isLiteral: kind === "query" || Boolean(multi || include_all) };
}

export const scopeOf = (all: Resolved[]): Scope => new Map(all.map((one) => [one.variable.name, selectionOf(one)]));

/** Loads the options of all variables. `requested` returns a variable's values in the URL. */
export async function resolveVariables(
  variables: Variable[],
  requested: (name: string) => string[],
  period: TimeRange,
  signal?: AbortSignal,
): Promise<Resolved[]> {
  const [scope, all] = [new Map<string, Selection>(), [] as Resolved[]];
  for (const variable of inDependencyOrder(variables)) {
    const { name, kind, query = "", regex = "", sort } = variable;
    const list = kind === "interval" ? query.replace(AUTO, "auto") : query;
    let options = kind === "custom" || kind === "interval" ? listedOptions(interpolateText(list, scope)) : [];
    let problem: string | undefined;
    try {
      if (kind === "query") {
        const results = await runQuery(interpolateQuery(query.trim(), scope), period, signal);
        if (results.length >= MAX_OPTIONS) problem = `only the first ${MAX_OPTIONS} values are offered`;
        options = sorted(extract(results, interpolateRegex(regex, scope)), sort);
      }
    } catch (error) {
      const { status = 400, message } = error as Error & { status?: number };
      // A transient failure is retried, and keeps the previous selection meanwhile.
      if (status !== 400 && status !== 422) throw error;
      problem = message;
    }
    options = [...new Map(options.map((option) => [option.value, option])).values()];
    const resolved = { variable, options, selected: choose(variable, options, requested(name)), problem };
    scope.set(name, selectionOf(resolved));
    all[variables.indexOf(variable)] = resolved;
  }
  return all;
}
