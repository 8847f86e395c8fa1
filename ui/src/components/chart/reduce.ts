// Reduces a series to one number.

import { GAP_STEPS, type Line } from "../lines";

export const REDUCERS = {
  last: "Last",
  first: "First",
  min: "Min",
  max: "Max",
  mean: "Mean",
  sum: "Total",
  count: "Count",
  range: "Range",
  diff: "Difference",
};
export type Reducer = keyof typeof REDUCERS;

/** Returns undefined if the series has no numbers. */
export function reduce(points: Line["points"], reducer: Reducer): number | undefined {
  const values = points.map(([, value]) => value).filter(Number.isFinite);
  const first = values[0];
  const last = values.at(-1);
  if (first === undefined || last === undefined) return reducer === "count" ? 0 : undefined;
  const min = Math.min(...values);
  const max = Math.max(...values);
  const sum = values.reduce((total, value) => total + value);
  const count = values.length;
  return { last, first, min, max, sum, count, mean: sum / count, range: max - min, diff: last - first }[reducer];
}

/** Returns the nearest sample within half a step of a time in Unix seconds, because queries can have different steps. */
export function valueNear({ points, maxGap }: Line, time: number): number | undefined {
  const next = points.findIndex(([at]) => at >= time);
  const neighbours = next < 0 ? points.slice(-1) : points.slice(Math.max(0, next - 1), next + 1);
  const distance = ([at]: [number, number]) => Math.abs(at - time);
  const [nearest] = neighbours.sort((a, b) => distance(a) - distance(b));
  // The forecast has no limit, and no value before it starts.
  const limit = Number.isFinite(maxGap) ? maxGap / GAP_STEPS / 2 : 0;
  return nearest && distance(nearest) <= limit ? nearest[1] : undefined;
}

/** Returns the value at the end of a period in Unix milliseconds, unless the series ended before that. */
export const valueAtEnd = ({ points, maxGap }: Line, end: number): number | undefined =>
  points.slice(-1).find(([time]) => end / 1000 - time <= 2 * maxGap)?.[1];
