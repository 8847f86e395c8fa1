// Client-side resource filtering with the API's query parameters, plus free-text search in `q`.

import { HEALTH_STATUSES, type Health, type Labels, zeroCounts } from "../api/types";
import { buildUrl } from "../base/url";
import type { Row } from "./fleet";

const LOCATION_FIELDS = ["namespace", "region", "cluster_id"] as const;
/** Query parameters that filter resources. */
export const FILTERS = ["resource_type", ...LOCATION_FIELDS, "labels", "name", "depends_on"] as const;

const TEXT = String.raw`"(?:[^"\\]|\\.)*"|[^\s,=!()"]*`;
const LIST = String.raw`\(((?:"(?:[^"\\]|\\.)*"|[^()"])*)\)`;
const TERM = String.raw`\s*(!?)\s*(${TEXT})\s*(?:(==?|!=)\s*(${TEXT})|(in|notin)\s*${LIST})?\s*(?:,|$)`;
const unquoted = (text: string): string => (text.startsWith('"') ? text.slice(1, -1).replace(/\\(.)/g, "$1") : text);
const quoted = (text: string): string => (/^[\w./-]+$/.test(text) ? text : `"${text.replace(/["\\]/g, "\\$&")}"`);

/** Parses a Kubernetes-style label selector into a predicate. Returns undefined if it is invalid. */
export function parseSelector(text: string): ((labels: Labels) => boolean) | undefined {
  const [tests, term] = [[] as ((labels: Labels) => boolean)[], new RegExp(TERM, "y")];
  while (term.lastIndex < text.trimEnd().length) {
    const [, not, name, sign, value, word, list] = term.exec(text) ?? [];
    if (!name) return undefined;
    const listed = list?.match(new RegExp(TEXT, "g"))?.filter(Boolean);
    const [key, values] = [unquoted(name), (sign ? [value ?? ""] : listed)?.map(unquoted)];
    const isNegated = not === "!" || sign === "!=" || word === "notin";
    tests.push((labels) => (Object.hasOwn(labels, key) && (values?.includes(labels[key] ?? "") ?? true)) !== isNegated);
  }
  return (labels) => tests.every((test) => test(labels));
}

/** Converts a pair such as `zone=eu-1b` into the query parameter that filters by it. */
export function filterForLabel(pair: string): Record<string, string> {
  const [key, value] = [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)];
  return LOCATION_FIELDS.some((field) => field === key)
    ? { [key]: value }
    : { labels: `${quoted(key)}=${quoted(value)}` };
}

export const labelFilterUrl = (pair: string): string => buildUrl("/resources", filterForLabel(pair));

export const enumValues = (parameters: URLSearchParams, name: string): string[] =>
  parameters.getAll(name).flatMap((given) => given.toUpperCase().split(",").filter(Boolean));

const labelTexts = new WeakMap<Labels, string>();

function labelText(labels: Labels): string {
  const known = labelTexts.get(labels);
  if (known !== undefined) return known;
  const text = Object.entries(labels).reduce((all, [key, value]) => `${all} ${key}=${value}`, "");
  labelTexts.set(labels, text.toLowerCase());
  return text.toLowerCase();
}

function tests(parameters: URLSearchParams): ((row: Row) => boolean)[] {
  const all: ((row: Row) => boolean)[] = [];
  const types = enumValues(parameters, "resource_type");
  if (types.length) all.push((row) => types.includes(row.resource_type));
  // An unset field falls back to the label of the same name.
  for (const place of LOCATION_FIELDS) {
    const wanted = parameters.getAll(place);
    if (wanted.length) all.push((row) => wanted.includes(row[place] ?? row.labels[place] ?? ""));
  }
  const [labels, name, parent] = ["labels", "name", "depends_on"].map((key) => parameters.get(key));
  const selects = labels ? parseSelector(labels) : undefined;
  if (labels) all.push((row) => selects?.(row.labels) ?? false);
  if (name) all.push((row) => row.name.startsWith(name));
  if (parent) all.push((row) => row.depends_on.includes(parent));
  for (const word of parameters.get("q")?.toLowerCase().split(/\s+/).filter(Boolean) ?? []) {
    all.push(
      (row) =>
        row.text.includes(word) ||
        labelText(row.labels).includes(word) ||
        row.region?.toLowerCase() === word ||
        row.reason.toLowerCase().includes(word),
    );
  }
  return all;
}

/** Returns the matching rows, worst first, and the count per health status before the health filter is applied. */
export function search(rows: Row[], parameters: URLSearchParams) {
  const [all, counts] = [tests(parameters), zeroCounts()];
  const byHealth: Record<Health, Row[]> = { CRITICAL: [], WARNING: [], UNKNOWN: [], MAINTENANCE: [], HEALTHY: [] };
  for (const row of rows) if (all.every((test) => test(row))) byHealth[row.health_status]?.push(row);
  for (const health of HEALTH_STATUSES) counts[health] = byHealth[health].length;
  const wanted = enumValues(parameters, "health_status");
  const selected = HEALTH_STATUSES.filter((health) => !wanted.length || wanted.includes(health));
  return { rows: ([] as Row[]).concat(...selected.map((health) => byHealth[health])), counts };
}

const SAMPLE_SIZE = 2000;

function labelRatios(rows: Row[]): Map<string, number> {
  const step = Math.ceil(rows.length / SAMPLE_SIZE);
  const [sample, ratios] = [rows.filter((_, index) => index % step === 0), new Map<string, number>()];
  for (const row of sample) {
    const pairs = [...LOCATION_FIELDS.map((place) => [place, row[place]]), ...Object.entries(row.labels)];
    for (const pair of new Set(pairs.filter(([, value]) => value).map((pair) => pair.join("=")))) {
      ratios.set(pair, (ratios.get(pair) ?? 0) + 1 / sample.length);
    }
  }
  return ratios;
}

/** Finds the labels that best distinguish `some` from other resources of the same types. Ratios range from 0 to 1. */
export function commonLabels(some: Row[], all: Row[]): { pair: string; here: number; elsewhere: number }[] {
  const [ids, types] = [new Set(some.map((row) => row.resource_id)), new Set(some.map((row) => row.resource_type))];
  const others = labelRatios(all.filter((row) => types.has(row.resource_type) && !ids.has(row.resource_id)));
  return [...labelRatios(some)]
    .map(([pair, here]) => ({ pair, here, elsewhere: others.get(pair) ?? 0 }))
    .filter(({ here, elsewhere }) => here - elsewhere > 0.2)
    .sort((a, b) => b.here - b.elsewhere - (a.here - a.elsewhere))
    .slice(0, 5);
}
