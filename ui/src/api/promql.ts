import { address } from "../base/address";
import { get } from "./client";
import type { Labels } from "./types";

/** A stretch of time, in milliseconds since 1970. */
export interface Period {
  from: number;
  to: number;
}

export interface Series {
  labels: Labels;
  /** Seconds since 1970, and the value. */
  points: [number, number][];
}

export interface Found {
  series: Series[];
  /** Seconds between two points. */
  step: number;
  period: Period;
  warnings: string[];
}

/** The most series of one answer. */
export const MOST_SERIES = 100;

type Sample = [number, string];
interface Answer {
  data: { resultType: string; result: { metric: Labels; values?: Sample[]; value?: Sample }[] };
  warnings?: string[];
}

/** Fills in the spans that dashboards of Grafana name. */
export function filledIn(expr: string, period: Period, step: number): string {
  const range = Math.round((period.to - period.from) / 1000);
  const values = { range_s: `${range}`, range: `${range}s`, rate_interval: `${Math.max(60, 4 * step)}s` };
  const all: Record<string, string> = { ...values, interval: `${step}s` };
  return expr.replace(/\$__(\w+)|\$\{__(\w+)\}/g, (found, bare, braced) => all[bare ?? braced] ?? found);
}

/** Evaluates at so many points of a period; with one, at its end. */
export async function evaluate(expr: string, period: Period, points: number, signal?: AbortSignal): Promise<Found> {
  const step = Math.max(1, Math.ceil((period.to - period.from) / 1000 / (points > 1 ? points : 240)));
  const shared = { query: filledIn(expr, period, step), limit: `${MOST_SERIES}` };
  // On a grid, so that a curve keeps its shape from one answer to the next.
  const [start, end] = [period.from, period.to].map((at) => `${Math.floor(at / 1000 / step) * step}`);
  const path =
    points > 1
      ? address("/api/v1/query_range", { ...shared, start, end, step: `${step}` })
      : address("/api/v1/query", { ...shared, time: `${period.to / 1000}` });
  const { data, warnings = [] } = await get<Answer>(path, signal);
  const isPlain = data.resultType === "scalar" || data.resultType === "string";
  const all = isPlain ? [{ metric: {}, value: data.result as unknown as Sample, values: undefined }] : data.result;
  const series = all.map(({ metric, values, value }) => ({
    labels: metric,
    points: (values ?? (value ? [value] : [])).map(([at, text]): [number, number] => [at, Number(text)]),
  }));
  return { series, step, period, warnings };
}

/** What series are called: by a pattern such as `{{name}}`, else by what tells them apart. */
export function names(all: Series[], pattern = ""): string[] {
  const differs = (key: string) => all.some((other) => other.labels[key] !== all[0]?.labels[key]);
  const areResources = new Set(all.map((one) => one.labels.resource_id)).size === all.length;
  return all.map(({ labels }) => {
    if (pattern) return pattern.replace(/\{\{\s*([\w.]+)\s*\}\}/g, (_, key) => labels[key] ?? "");
    if (areResources && labels.resource_id) return labels.resource_id;
    const pairs = Object.entries(labels).filter(([key]) => all.length === 1 || differs(key));
    return pairs.map(([key, value]) => (key === "__name__" ? value : `${key}=${value}`)).join(", ") || "value";
  });
}
