// What a panel requests, and how its results become values.

import { evaluate, type Series, type TimeRange } from "../../api/promql";
import { parseDuration } from "../../base/format";
import { reduce, valueAtEnd } from "../../components/chart/reduce";
import type { Appearance, Style } from "../../components/chart/style";
import type { Line } from "../../components/lines";
import type { Results } from "../../components/Result";
import { interpolateQuery, interpolateRegex, interpolateText, type Scope } from "./interpolate";
import type { Panel, PanelQuery } from "./model";

const CHART_POINTS = 240;
const HEATMAP_POINTS = 120;

export const queryId = ({ id }: PanelQuery, index: number): string => id ?? String.fromCharCode(65 + index);

/** Removes a query. Those after it keep their ids if anything may refer to them. */
export function withoutQuery({ queries, overrides, table }: Panel, index: number): PanelQuery[] {
  const areReferenced = table || overrides?.length;
  return queries.map((query, n) => (areReferenced ? { ...query, id: queryId(query, n) } : query)).toSpliced(index, 1);
}

/** Adds an empty query, whose id no other has. */
export function withNewQuery(queries: PanelQuery[]): PanelQuery[] {
  const taken = queries.map(queryId);
  const added: PanelQuery = { expr: "" };
  let index = queries.length;
  while (taken.includes(queryId(added, index))) index++;
  return [...queries, index === queries.length ? added : { ...added, id: queryId(added, index) }];
}

/** Returns the number of steps that a panel needs. */
function pointsOf({ kind, reduce, stat }: Panel): number {
  if (kind === "heatmap") return HEATMAP_POINTS;
  return kind === "line" || reduce || (kind === "stat" && stat?.sparkline) ? CHART_POINTS : 1;
}

/** Returns the panel's queries with the variables substituted. `minStep` is in seconds. */
export function requestsOf(panel: Panel, scope: Scope) {
  return panel.queries.map((query, index) => ({
    id: queryId(query, index),
    expr: interpolateQuery(query.expr, scope),
    legend: interpolateText(query.legend ?? "", scope),
    points: query.instant ? 1 : pointsOf(panel),
    // A variable's option `auto` is no duration, and sets no limit.
    minStep: (parseDuration(interpolateQuery(query.min_step ?? "", scope)) ?? 0) / 1000,
    isCurrent: panel.kind === "stat" && !panel.reduce,
    hasExemplars: panel.kind === "line" && !!query.exemplars,
  }));
}

/** Runs one query. A current value is read at the very end of the period, which the last step can precede. */
export async function runRequest(
  { id, expr, legend, points, minStep, isCurrent }: ReturnType<typeof requestsOf>[number],
  period: TimeRange,
  signal: AbortSignal,
): Promise<Results[number]> {
  const run = (steps: number) => evaluate(expr, period, steps, signal, { minStep });
  if (!isCurrent || points === 1) return { ...(await run(points)), id, legend };
  const [current, range] = await Promise.all([run(1), run(points)]);
  const keyOf = ({ labels }: Series) => JSON.stringify(labels);
  const earlier = new Map(range.series.map((one) => [keyOf(one), one.points]));
  const series = current.series.map((one) => ({ ...one, points: [...(earlier.get(keyOf(one)) ?? []), ...one.points] }));
  return { ...current, series, id, legend };
}

/** Returns the panel's style and overrides with the variables substituted. */
export function appearanceOf({ unit, style, overrides = [] }: Panel, scope: Scope): Appearance {
  const named = (own: Style) => (own.name ? { ...own, name: interpolateText(own.name, scope) } : own);
  return {
    style: named({ unit, ...style }),
    overrides: overrides.map(({ name, regex, query, style }) => ({
      name: name && interpolateText(name, scope),
      regex: regex && interpolateRegex(regex, scope),
      query,
      style: named(style),
    })),
  };
}

export const reducedValue = (line: Line, panel: Panel, results: Results): number | undefined =>
  panel.reduce ? reduce(line.points, panel.reduce) : valueAtEnd(line, results[0]?.period.to ?? 0);

/** Returns the function that maps a value to its share of a gauge. `all` are the values of the panel. */
export function gaugeScale({ min, max, unit }: Style, all: (number | undefined)[]): (value: number) => number {
  const numbers = all.filter((value): value is number => Number.isFinite(value));
  const low = min ?? Math.min(0, ...numbers);
  const high = max ?? (unit === "percent" ? 100 : unit === "percentunit" ? 1 : Math.max(low, ...numbers));
  return (value) => Math.max(0, Math.min(1, (value - low) / (high - low) || 0));
}
