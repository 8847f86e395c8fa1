// Imports dashboard JSON, either Grafana's (common panel types only) or Bellwether's own export.

import type { DashboardModel, Panel } from "./model";

const KINDS = new Map<unknown, Panel["kind"]>([
  ...["timeseries", "graph", "line"].map((type) => [type, "line"] as const),
  ...["stat", "singlestat", "gauge"].map((type) => [type, "stat"] as const),
  ...["table", "table-old", "bargauge", "piechart"].map((type) => [type, "table"] as const),
  ["text", "text"],
]);
const [MAX_PANELS, MAX_QUERIES] = [100, 20];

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

/** Returns the current values of each template variable, or undefined for "All" and for unset variables. */
function variables(file: JsonObject): Map<string, string[] | undefined> {
  const all = objects(object(file.templating).list).filter(({ type }) => type !== "datasource");
  return new Map(
    all.map((one) => {
      const values = [object(one.current).value ?? []].flat().map(String);
      const isChosen = values.length > 0 && !values.some((value) => value === "" || value.startsWith("$__"));
      return [String(one.name), isChosen ? values : one.type === "interval" ? ["$__rate_interval"] : undefined];
    }),
  );
}

const VARIABLE = /\$(\w+)|\$\{(\w+)(?::\w+)?\}|\[\[(\w+)\]\]/g;

function substituteVariables(expr: string, known: Map<string, string[] | undefined>): string {
  const isMultiValue = (value: string) =>
    [...value.matchAll(VARIABLE)].some(
      ([, a, b, c]) => known.has(a ?? b ?? c ?? "") && known.get(a ?? b ?? c ?? "")?.length !== 1,
    );
  // A multi-value variable needs a regex matcher.
  const patterns = expr.replace(/(!?)="([^"]*)"/g, (match, not, value) =>
    isMultiValue(value) ? `${not ? "!~" : "=~"}"${value}"` : match,
  );
  return patterns.replace(VARIABLE, (match, a, b, c) => {
    if (!known.has(a ?? b ?? c)) return match;
    const values = known.get(a ?? b ?? c);
    return !values ? ".*" : values.length === 1 ? (values[0] ?? "") : `(${values.join("|")})`;
  });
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
  const [known, notes, panels] = [variables(file), [] as string[], [] as Panel[]];
  const all = [...objects(file.panels), ...objects(file.rows).map((row) => ({ ...row, type: "row" }) as JsonObject)];
  for (const given of all.flatMap((one) => (one.type === "row" ? objects(one.panels) : [one]))) {
    const [title, kind] = [text(given.title, 200), KINDS.get(given.type ?? given.kind)];
    const queries = objects(given.targets ?? given.queries)
      .filter(({ expr, hide }) => text(expr, 1) && hide !== true)
      .map(({ expr, legendFormat, legend }) => ({
        expr: substituteVariables(text(expr, 8000), known),
        legend: text(legendFormat ?? legend, 200).replace("__auto", ""),
      }));
    if (!kind) notes.push(`“${title}” was skipped: the panel type ${text(given.type, 40)} is not supported.`);
    else if (kind !== "text" && queries.length === 0) notes.push(`“${title}” was skipped: it has no PromQL query.`);
    else {
      if (queries.length > MAX_QUERIES) notes.push(`Only the first ${MAX_QUERIES} queries of “${title}” are imported.`);
      const width = Math.round(Number(object(given.gridPos).w) / 2 || Number(given.span ?? given.width) || 6);
      const unit =
        object(object(given.fieldConfig).defaults).unit ??
        objects(given.yaxes)[0]?.format ??
        given.format ??
        given.unit;
      panels.push({
        ...{ title, kind, width: Math.min(12, Math.max(2, width)), unit: text(unit, 40) },
        text: text(object(given.options).content ?? given.content ?? given.text, 8000),
        queries: queries.slice(0, MAX_QUERIES),
      });
    }
  }
  if (panels.length === 0 && (notes.length > 0 || !Array.isArray(file.panels))) {
    throw new Error(`The file has no supported panels. ${notes[0] ?? "Export it from Grafana in the classic model."}`);
  }
  if (panels.length > MAX_PANELS) notes.push(`Only the first ${MAX_PANELS} of ${panels.length} panels are imported.`);
  for (const [name, values] of known)
    notes.push(`The variable ${name} is replaced with ${values?.join(", ") ?? "all values"}.`);
  return { board: { title: text(file.title, 200) || "Imported", panels: panels.slice(0, MAX_PANELS) }, notes };
}
