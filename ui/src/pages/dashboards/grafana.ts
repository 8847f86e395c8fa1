// Imports dashboard JSON, either Grafana's (common panel types only) or Bellwether's own export.

import { type DashboardModel, MAX_QUERIES, type Panel, type Variable } from "./model";

const KINDS = new Map<unknown, Panel["kind"]>([
  ...["timeseries", "graph", "line"].map((type) => [type, "line"] as const),
  ...["stat", "singlestat", "gauge"].map((type) => [type, "stat"] as const),
  ...["table", "table-old", "bargauge", "piechart"].map((type) => [type, "table"] as const),
  ["heatmap", "heatmap"],
  ["text", "text"],
  ["row", "row"],
]);
const VARIABLE_KINDS: Variable["kind"][] = ["query", "custom", "interval", "constant", "textbox"];
const MAX_PANELS = 500;
const MAX_VARIABLES = 50;
const MAX_SELECTED = 100;

type JsonObject = Record<string, unknown>;
const object = (value: unknown): JsonObject =>
  typeof value === "object" && value !== null ? (value as JsonObject) : {};
const objects = (value: unknown): JsonObject[] => (Array.isArray(value) ? value.map(object) : []);
const text = (value: unknown, maxLength: number): string =>
  typeof value === "string" ? [...value].slice(0, maxLength).join("") : "";

/** Decodes UTF-8, or UTF-16 with or without a byte order mark, and falls back to Windows-1252. */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0))
    return new TextDecoder("utf-16le").decode(bytes);
  if ((first === 0xfe && second === 0xff) || first === 0) return new TextDecoder("utf-16be").decode(bytes);
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    return new TextDecoder("windows-1252").decode(bytes);
  }
}

/** Rebuilds the definition of a variable that was saved with only its options or its current value. */
function savedQuery(given: JsonObject, kind: Variable["kind"]): string {
  if (kind === "query" || kind === "textbox") return "";
  if (kind === "constant") return text(object(given.current).value, 8000);
  const options = objects(given.options)
    .map(({ text: label, value }) => [String(label ?? value), String(value ?? "")] as const)
    .filter(([label, value]) => value && !/^\$__(all|auto)/.test(value) && !(given.includeAll && label === "All"))
    .map(([label, value]) => (label === value ? value : `${label} : ${value}`).replaceAll(",", "\\,"));
  return options.join(",");
}

/** Writes the option `auto`, with its number of steps and its minimum unless those are the defaults. */
function autoOption(given: JsonObject): string {
  const units: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400, w: 604_800 };
  const [, amount = 0, unit = ""] = text(given.auto_min, 20).match(/^(\d+)([smhdw])$/) ?? [];
  const minimum = Math.max(60, Number(amount) * (units[unit] ?? 0));
  const steps = Math.max(1, Math.round(Number(given.auto_count) || 30));
  return steps === 30 && minimum === 60 ? "auto" : `auto/${steps}/${minimum}s`;
}

function importVariable(given: JsonObject, kind: Variable["kind"], inputs: JsonObject[]): Variable {
  // A dashboard exported for sharing moves the values of its constants into `__inputs`.
  const withInputs = (value: unknown) => text(inputs.find(({ name }) => value === `$\{${name}}`)?.value ?? value, 8000);
  const defined = withInputs(object(given.query).query ?? given.query ?? given.definition);
  const query = defined || withInputs(savedQuery(given, kind));
  const current = [given.selected ?? object(given.current).value ?? []].flat().slice(0, MAX_SELECTED);
  const isList = kind === "query" || kind === "custom";
  return {
    ...{ name: text(given.name, 100), kind, label: text(given.label, 200) },
    query: kind === "interval" && given.auto === true ? `${autoOption(given)},${query}` : query,
    regex: text(given.regex, 1000),
    sort: [1, 2, 3, 4, 5, 6, 7, 8].find((sort) => sort === Number(given.sort)) ?? 0,
    multi: isList && given.multi === true,
    include_all: isList && (given.includeAll ?? given.include_all) === true,
    all_value: text(given.allValue ?? given.all_value, 1000),
    hidden: given.hide === 2 || given.hidden === true,
    selected: current.map((value) => withInputs(String(value)).replace(/^\$__auto.*/, "auto")),
  };
}

function importVariables(file: JsonObject, notes: string[]): Variable[] {
  const variables: Variable[] = [];
  for (const given of objects(object(file.templating).list ?? file.variables)) {
    const [name, type] = [text(given.name, 100), given.type ?? given.kind ?? "query"];
    const kind = VARIABLE_KINDS.find((known) => known === type);
    const skip = (reason: string) => notes.push(`The variable ${name} was skipped: ${reason}.`);
    // The node is the only data source.
    if (type === "datasource") continue;
    if (!kind) skip(`the type ${text(type, 40)} is not supported`);
    else if (!/^\w+$/.test(name) || variables.some((other) => other.name === name))
      skip("its name is invalid or taken");
    else if (variables.length === MAX_VARIABLES) skip(`a dashboard can have ${MAX_VARIABLES}`);
    else variables.push(importVariable(given, kind, objects(file.__inputs)));
  }
  return variables;
}

/** Lists the rows and panels in reading order, without the copies that Grafana saved of repeated ones. */
function flatten(container: JsonObject): JsonObject[] {
  const position = (panel: JsonObject, axis: string) => Number(object(panel.gridPos)[axis]) || 0;
  const inOrder = (panels: unknown) =>
    objects(panels).toSorted((a, b) => position(a, "y") - position(b, "y") || position(a, "x") - position(b, "x"));
  const oldRows = objects(container.rows).map((row) => ({ ...row, type: "row", collapsed: row.collapse }));
  const isOriginal = (panel: JsonObject) => !panel.repeatPanelId && !panel.repeatRowId;
  return [...inOrder(container.panels), ...oldRows]
    .filter(isOriginal)
    .flatMap((one: JsonObject) => (one.type === "row" ? [one, ...inOrder(one.panels).filter(isOriginal)] : [one]));
}

/** Grafana can also sort plain values into buckets, which a heatmap here does not. */
const calculatesBuckets = (panel: JsonObject): boolean =>
  panel.type === "heatmap" && (object(panel.options).calculate ?? panel.dataFormat === "timeseries") === true;

/** The unit of a heatmap is that of its buckets. Grafana's field unit is that of the counts. */
function importUnit(panel: JsonObject): unknown {
  if (panel.type === "heatmap") return object(object(panel.options).yAxis).unit ?? object(panel.yAxis).format;
  return (
    object(object(panel.fieldConfig).defaults).unit ?? objects(panel.yaxes)[0]?.format ?? panel.format ?? panel.unit
  );
}

function parseModel(json: string): JsonObject {
  try {
    const file = object(JSON.parse(json));
    // Grafana's HTTP API wraps the model in a `dashboard` field.
    return object(file.dashboard ?? file);
  } catch (error) {
    throw new Error(
      `The file is not valid JSON: ${(error as Error).message}. In Grafana, choose Export, then Export as JSON.`,
    );
  }
}

/** Returns the dashboard, and notes on everything that was skipped or changed. */
export function importDashboard(json: string): { board: DashboardModel; notes: string[] } {
  const file = parseModel(json);
  const [notes, panels] = [[] as string[], [] as Panel[]];
  for (const given of flatten(file)) {
    const title = text(given.title, 200);
    const kind = calculatesBuckets(given) ? "line" : KINDS.get(given.type ?? given.kind);
    const queries = objects(given.targets ?? given.queries)
      .filter(({ expr, hide }) => text(expr, 1) && hide !== true)
      .map(({ expr, legendFormat, legend }) => ({
        expr: text(expr, 8000),
        legend: text(legendFormat ?? legend, 200).replace("__auto", ""),
      }));
    const repeat = text(given.repeat, 100) || undefined;
    if (kind === "row")
      panels.push({ title, kind, width: 12, queries: [], collapsed: given.collapsed === true, repeat });
    else if (!kind) notes.push(`“${title}” was skipped: the panel type ${text(given.type, 40)} is not supported.`);
    else if (kind !== "text" && queries.length === 0) notes.push(`“${title}” was skipped: it has no PromQL query.`);
    else {
      if (queries.length > MAX_QUERIES) notes.push(`Only the first ${MAX_QUERIES} queries of “${title}” are imported.`);
      const width = Math.round(Number(object(given.gridPos).w) / 2 || Number(given.span ?? given.width) || 6);
      if (calculatesBuckets(given)) notes.push(`“${title}” is shown as lines: a heatmap needs a histogram.`);
      panels.push({
        ...{ title, kind, width: Math.min(12, Math.max(2, width)), unit: text(importUnit(given), 40) },
        text: text(object(given.options).content ?? given.content ?? given.text, 8000),
        queries: queries.slice(0, MAX_QUERIES),
        repeat,
      });
    }
  }
  if (panels.every(({ kind }) => kind === "row") && (notes.length > 0 || !Array.isArray(file.panels))) {
    throw new Error(`The file has no supported panels. ${notes[0] ?? "Export it from Grafana in the classic model."}`);
  }
  if (panels.length > MAX_PANELS) notes.push(`Only the first ${MAX_PANELS} of ${panels.length} panels are imported.`);
  const variables = importVariables(file, notes);
  return {
    board: { title: text(file.title, 200) || "Imported", panels: panels.slice(0, MAX_PANELS), variables },
    notes,
  };
}
