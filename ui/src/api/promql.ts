import { buildUrl, type QueryParams } from "../base/url";
import { get, MAX_URL_LENGTH, send, withTimeout } from "./client";
import type { Labels } from "./types";

/** A time range in Unix milliseconds. */
export interface TimeRange {
  from: number;
  to: number;
}

/** The observations above `lower`, up to `upper`. Either bound can be infinite. */
export interface Bucket {
  lower: number;
  upper: number;
  count: number;
}

export interface HistogramSample {
  /** Unix time in seconds. */
  time: number;
  buckets: Bucket[];
}

export interface Series {
  labels: Labels;
  /** Pairs of Unix time in seconds and value. */
  points: [number, number][];
  /** The samples of a native histogram. */
  histograms?: HistogramSample[];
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

/** Shorter than the timeout of a request, so that the node can report what it was waiting for. */
const QUERY_TIMEOUT = "28s";

type Sample = [number, string];
type NativeBucket = [boundaryRule: number, lower: string, upper: string, count: string];
type NativeSample = [number, { buckets?: NativeBucket[] }];
interface ResponseSeries {
  metric: Labels;
  values?: Sample[];
  value?: Sample;
  histograms?: NativeSample[];
  histogram?: NativeSample;
}
interface QueryResponse {
  data: { resultType: string; result: ResponseSeries[] };
  warnings?: string[];
}

/** Parses the bound of a bucket, including `+Inf` and `-Inf`. Returns NaN for anything else. */
export const parseBound = (text?: string): number => (text ? Number(text.replace(/inf$/i, "Infinity")) : Number.NaN);

function parseHistogram([time, { buckets = [] }]: NativeSample): HistogramSample {
  return {
    time,
    buckets: buckets.map(([, lower, upper, count]) => ({
      lower: parseBound(lower),
      upper: parseBound(upper),
      count: Number(count),
    })),
  };
}

/** Calls an endpoint that also accepts its parameters as a form, which a variable with many values needs. */
async function getOrPost<T>(path: string, parameters: QueryParams, signal?: AbortSignal): Promise<T> {
  const url = buildUrl(path, { ...parameters, timeout: QUERY_TIMEOUT });
  if (url.length <= MAX_URL_LENGTH) return get(url, signal);
  const body = new URLSearchParams(url.slice(path.length));
  return (await send(path, { method: "POST", body, signal: withTimeout(signal) })).json();
}

/** Formats a time as in `${__from:date:seconds}`. Returns undefined for a custom date format. */
function formatTime(time: number, format: string): string | undefined {
  if (format === "date:seconds") return `${Math.floor(time / 1000)}`;
  return format === "date" || format === "date:iso" ? new Date(time).toISOString() : undefined;
}

/** Expands Grafana's built-in variables, such as `$__range`, `$__interval` and `$__rate_interval`. */
export function expandVariables(expr: string, period: TimeRange, step: number): string {
  const range = Math.round((period.to - period.from) / 1000);
  const rateInterval = Math.max(60, 4 * step);
  const all: Record<string, string> = {
    ...{ range_s: `${range}`, range: `${range}s` },
    ...{ rate_interval: `${rateInterval}s`, rate_interval_ms: `${rateInterval * 1000}` },
    ...{ interval: `${step}s`, interval_ms: `${step * 1000}`, range_ms: `${range * 1000}` },
    ...{ from: `${period.from}`, to: `${period.to}` },
  };
  const lookUp = (name: string, format = "") => {
    if ((name === "from" || name === "to") && format.startsWith("date")) return formatTime(period[name], format);
    // `$__auto_STEPS_SECONDS` divides the range into steps of a minimum length.
    const [auto, steps = 30, minimum = 0] = name.match(/^auto(?:_([1-9]\d*)_(\d+))?$/) ?? [];
    return auto ? `${Math.max(60, Number(minimum), Math.round(range / Number(steps)))}s` : all[name];
  };
  return expr.replace(
    /\$__(\w+)|\$\{__(\w+)(?::([^}]+))?\}|\[\[__(\w+)\]\]/g,
    (match, bare, braced, format, bracketed) => lookUp(bare ?? braced ?? bracketed, format) ?? match,
  );
}

/** Returns the resolution in seconds that divides a period into about this many points. */
export const stepOf = ({ from, to }: TimeRange, points: number): number =>
  Math.max(1, Math.ceil((to - from) / 1000 / points));

/** Runs a range query with about `points` steps, or an instant query at the end of the range if `points` is 1. */
export async function evaluate(
  expr: string,
  period: TimeRange,
  points: number,
  signal?: AbortSignal,
  { limit = MAX_SERIES, minStep = 1 } = {},
): Promise<QueryResult> {
  const step = Math.max(Math.ceil(minStep), stepOf(period, points > 1 ? points : 240));
  const shared = { query: expandVariables(expr, period, step), limit: `${limit}` };
  // Align to the step, so that the graph keeps its shape between refreshes.
  const [start, end] = [period.from, period.to].map((at) => `${Math.floor(at / 1000 / step) * step}`);
  const response = await (points > 1
    ? getOrPost<QueryResponse>("/api/v1/query_range", { ...shared, start, end, step: `${step}` }, signal)
    : getOrPost<QueryResponse>("/api/v1/query", { ...shared, time: `${period.to / 1000}` }, signal));
  return parseResult(response, period, step);
}

/** Runs a range query every `step` seconds from exactly the start of the period. It expands no variables. */
export async function evaluateSteps(
  expr: string,
  period: TimeRange,
  step: number,
  signal?: AbortSignal,
): Promise<QueryResult> {
  const parameters: QueryParams = {
    query: expr,
    start: `${period.from / 1000}`,
    end: `${period.to / 1000}`,
    step: `${step}`,
    limit: `${MAX_SERIES}`,
  };
  return parseResult(await getOrPost<QueryResponse>("/api/v1/query_range", parameters, signal), period, step);
}

/** One observation behind a series, with labels such as `trace_id`. */
export interface Exemplar {
  /** Unix time in seconds. */
  time: number;
  value: number;
  labels: Labels;
  seriesLabels: Labels;
}

interface ExemplarResponse {
  data: { seriesLabels: Labels; exemplars: { labels: Labels; value: string; timestamp: number }[] }[];
}

/** Returns the exemplars of the series that a query selects. */
export async function queryExemplars(expr: string, period: TimeRange, signal?: AbortSignal): Promise<Exemplar[]> {
  const query = expandVariables(expr, period, stepOf(period, 240));
  const parameters = { query, start: `${period.from / 1000}`, end: `${period.to / 1000}` };
  const { data } = await getOrPost<ExemplarResponse>("/api/v1/query_exemplars", parameters, signal);
  return data.flatMap(({ seriesLabels, exemplars }) =>
    exemplars.map(({ labels, value, timestamp }) => ({ time: timestamp, value: Number(value), labels, seriesLabels })),
  );
}

function parseResult({ data, warnings = [] }: QueryResponse, period: TimeRange, step: number): QueryResult {
  const isPlain = data.resultType === "scalar" || data.resultType === "string";
  const all: ResponseSeries[] = isPlain ? [{ metric: {}, value: data.result as unknown as Sample }] : data.result;
  const series = all.map(({ metric, values, value, histograms, histogram }) => ({
    labels: metric,
    points: (values ?? (value ? [value] : [])).map(([at, text]): [number, number] => [at, Number(text)]),
    histograms: (histograms ?? (histogram && [histogram]))?.map(parseHistogram),
  }));
  return { series, step, period, warnings };
}

/** Lists the values of a label, or the label names if `label` is undefined, among the series that match. */
export async function labelValues(
  label: string | undefined,
  match: string | undefined,
  period: TimeRange,
  limit: number,
  signal?: AbortSignal,
): Promise<string[]> {
  const [start, end] = [period.from, period.to].map((at) => `${at / 1000}`);
  const path = label === undefined ? "/api/v1/labels" : `/api/v1/label/${encodeURIComponent(label)}/values`;
  const parameters = { "match[]": match, start, end, limit: `${limit}` };
  if (label === undefined || buildUrl(path, { ...parameters, timeout: QUERY_TIMEOUT }).length <= MAX_URL_LENGTH)
    return (await getOrPost<{ data: string[] }>(path, parameters, signal)).data;
  // The endpoint for label values has no POST.
  const { data } = await getOrPost<{ data: Labels[] }>("/api/v1/series", parameters, signal);
  return data.flatMap((labels) => labels[label] ?? []);
}

/**
 * Builds legend names from a template such as `{{name}}`, or else from the labels that differ between the series.
 * `nameOf` returns the display name of a resource.
 */
export function legendNames(all: Series[], pattern = "", nameOf = (id: string) => id): string[] {
  const differs = (key: string) => all.some((other) => other.labels[key] !== all[0]?.labels[key]);
  const ids = [...new Set(all.map((one) => one.labels.resource_id))];
  const resourceName = (id: string) => {
    const isAmbiguous = ids.some((other) => other && other !== id && nameOf(other) === nameOf(id));
    return isAmbiguous ? `${nameOf(id)} (${id})` : nameOf(id);
  };
  const describe = ([key, value]: [string, string]) => {
    if (key === "resource_id") return resourceName(value);
    return key === "__name__" ? value : `${key}=${value}`;
  };
  return all.map(({ labels }) => {
    if (pattern) return pattern.replace(/\{\{\s*([\w.]+)\s*\}\}/g, (_, key) => labels[key] ?? "");
    if (ids.length === all.length && labels.resource_id) return resourceName(labels.resource_id);
    const pairs = Object.entries(labels).filter(([key]) => all.length === 1 || differs(key));
    return pairs.map(describe).join(", ") || "value";
  });
}
