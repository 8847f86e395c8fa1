import { buildUrl } from "../base/url";
import { get } from "./client";
import type { Labels } from "./types";

/** A time range in Unix milliseconds. */
export interface TimeRange {
  from: number;
  to: number;
}

export interface Series {
  labels: Labels;
  /** Pairs of Unix time in seconds and value. */
  points: [number, number][];
}

export interface QueryResult {
  series: Series[];
  /** Query resolution in seconds. */
  step: number;
  period: TimeRange;
  warnings: string[];
}

/** Maximum number of series requested per query. */
export const MAX_SERIES = 100;

type Sample = [number, string];
interface QueryResponse {
  data: { resultType: string; result: { metric: Labels; values?: Sample[]; value?: Sample }[] };
  warnings?: string[];
}

/** Expands Grafana's built-in variables `$__range`, `$__range_s`, `$__interval` and `$__rate_interval`. */
export function expandVariables(expr: string, period: TimeRange, step: number): string {
  const range = Math.round((period.to - period.from) / 1000);
  const values = { range_s: `${range}`, range: `${range}s`, rate_interval: `${Math.max(60, 4 * step)}s` };
  const all: Record<string, string> = { ...values, interval: `${step}s` };
  return expr.replace(/\$__(\w+)|\$\{__(\w+)\}/g, (match, bare, braced) => all[bare ?? braced] ?? match);
}

/** Runs a range query with about `points` steps, or an instant query at the end of the range if `points` is 1. */
export async function evaluate(
  expr: string,
  period: TimeRange,
  points: number,
  signal?: AbortSignal,
): Promise<QueryResult> {
  const step = Math.max(1, Math.ceil((period.to - period.from) / 1000 / (points > 1 ? points : 240)));
  const shared = { query: expandVariables(expr, period, step), limit: `${MAX_SERIES}` };
  // Align to the step, so that the graph keeps its shape between refreshes.
  const [start, end] = [period.from, period.to].map((at) => `${Math.floor(at / 1000 / step) * step}`);
  const path =
    points > 1
      ? buildUrl("/api/v1/query_range", { ...shared, start, end, step: `${step}` })
      : buildUrl("/api/v1/query", { ...shared, time: `${period.to / 1000}` });
  const { data, warnings = [] } = await get<QueryResponse>(path, signal);
  const isPlain = data.resultType === "scalar" || data.resultType === "string";
  const all = isPlain ? [{ metric: {}, value: data.result as unknown as Sample, values: undefined }] : data.result;
  const series = all.map(({ metric, values, value }) => ({
    labels: metric,
    points: (values ?? (value ? [value] : [])).map(([at, text]): [number, number] => [at, Number(text)]),
  }));
  return { series, step, period, warnings };
}

/** Builds legend names from a template such as `{{name}}`, or else from the labels that differ between the series. */
export function legendNames(all: Series[], pattern = ""): string[] {
  const differs = (key: string) => all.some((other) => other.labels[key] !== all[0]?.labels[key]);
  const areResources = new Set(all.map((one) => one.labels.resource_id)).size === all.length;
  return all.map(({ labels }) => {
    if (pattern) return pattern.replace(/\{\{\s*([\w.]+)\s*\}\}/g, (_, key) => labels[key] ?? "");
    if (areResources && labels.resource_id) return labels.resource_id;
    const pairs = Object.entries(labels).filter(([key]) => all.length === 1 || differs(key));
    return pairs.map(([key, value]) => (key === "__name__" ? value : `${key}=${value}`)).join(", ") || "value";
  });
}
