// Converts classic and native histograms to the cells of a heatmap.
//
// Invariant: each column sums to the observations at its time, and a time without samples has no column.

import { type Bucket, type HistogramSample, parseBound, type Series } from "../api/promql";
import { formatValue } from "../base/format";

/** More rows would be less than two pixels high in a panel. */
export const MAX_ROWS = 64;

export interface GridColumn {
  /** Unix time in seconds. */
  time: number;
  /** The observations in each row. */
  counts: number[];
}

export interface BucketGrid {
  /** Ascending. Row `n` lies between `bounds[n]` and `bounds[n + 1]`. */
  bounds: number[];
  columns: GridColumn[];
  maxCount: number;
}

const isClassicBucket = ({ labels }: Series): boolean => !Number.isNaN(parseBound(labels.le));

export const isHistogram = (series: Series[]): boolean =>
  series.length > 0 && series.every((one) => one.histograms || isClassicBucket(one));

/** Converts cumulative counts, by upper bound, to the count of each bucket alone. */
function subtractLowerBuckets(cumulative: Map<number, number>): Bucket[] {
  const buckets: Bucket[] = [];
  let lower = Number.NEGATIVE_INFINITY;
  let below = 0;
  for (const [upper, total] of [...cumulative].sort(([a], [b]) => a - b)) {
    // A scrape is not atomic, so a total can be less than the one below. `histogram_quantile` also ignores that.
    const count = Math.max(0, total - below);
    buckets.push({ lower, upper, count });
    lower = upper;
    below += count;
  }
  return buckets;
}

/** Joins the series that differ only in `le`. Histograms stay apart, because their bounds may differ. */
function classicSamples(series: Series[]): HistogramSample[] {
  const samples = new Map<string, { time: number; cumulative: Map<number, number> }>();
  for (const { labels, points } of series.filter(isClassicBucket)) {
    const { le, ...others } = labels;
    const histogram = JSON.stringify(others);
    const upper = parseBound(le);
    for (const [time, total] of points) {
      if (!Number.isFinite(total)) continue;
      const key = `${time} ${histogram}`;
      const cumulative = samples.get(key)?.cumulative ?? new Map<number, number>();
      // After `sum by (le)`, "1" and "1.0" are two parts of one bucket.
      cumulative.set(upper, (cumulative.get(upper) ?? 0) + total);
      samples.set(key, { time, cumulative });
    }
  }
  return [...samples.values()].map(({ time, cumulative }) => ({ time, buckets: subtractLowerBuckets(cumulative) }));
}

/** Gives a bucket for exactly zero, which OpenTelemetry's histograms have, a row of its own. */
const upperBound = ({ lower, upper }: Bucket): number => (lower === 0 && upper === 0 ? Number.MIN_VALUE : upper);

/** Sums all histograms. A bucket that spans several rows is divided evenly between them. */
export function bucketGrid(series: Series[]): BucketGrid {
  const samples = [...classicSamples(series), ...series.flatMap(({ histograms = [] }) => histograms)];
  const distinct = new Set<number>();
  for (const { buckets } of samples) {
    for (const bucket of buckets) distinct.add(bucket.lower).add(upperBound(bucket));
  }
  const allBounds = [...distinct].sort((a, b) => a - b);
  const positions = new Map(allBounds.map((bound, position) => [bound, position]));
  const bucketsPerRow = Math.max(1, Math.ceil((allBounds.length - 1) / MAX_ROWS));
  const bounds = allBounds.filter((_, position) => position % bucketsPerRow === 0 || position === allBounds.length - 1);

  const countsByTime = new Map<number, number[]>();
  for (const { time, buckets } of samples) {
    const counts = countsByTime.get(time) ?? bounds.slice(1).map(() => 0);
    countsByTime.set(time, counts);
    for (const bucket of buckets.filter(({ count }) => Number.isFinite(count))) {
      const start = positions.get(bucket.lower) ?? 0;
      const end = positions.get(upperBound(bucket)) ?? 0;
      for (let position = start; position < end; position++) {
        const row = Math.floor(position / bucketsPerRow);
        counts[row] = (counts[row] ?? 0) + bucket.count / (end - start);
      }
    }
  }
  const columns = [...countsByTime].map(([time, counts]) => ({ time, counts })).sort((a, b) => a.time - b.time);
  const maxCount = columns.reduce((max, { counts }) => Math.max(max, ...counts), 0);
  return { bounds, columns, maxCount };
}

/** The zero bucket of a native histogram ends at about 3e-39 by default, which is unreadable in full. */
const NEAR_ZERO = 1e-30;

export function formatBound(bound: number, unit?: string): string {
  if (!Number.isFinite(bound)) return bound > 0 ? "+Inf" : "";
  return formatValue(Math.abs(bound) < NEAR_ZERO ? 0 : bound, unit);
}

/** Describes a row, such as "100 ms to 500 ms". */
export function rowName({ bounds }: BucketGrid, row: number, unit?: string): string {
  const lower = bounds[row] ?? Number.NEGATIVE_INFINITY;
  const upper = bounds[row + 1] ?? Number.POSITIVE_INFINITY;
  if (!Number.isFinite(lower)) return `up to ${formatBound(upper, unit)}`;
  if (!Number.isFinite(upper)) return `above ${formatBound(lower, unit)}`;
  return `${formatBound(lower, unit)} to ${formatBound(upper, unit)}`;
}

/** Returns each row's share of all observations, from 0 to 1. The shares are NaN if there are no observations. */
export function rowShares({ bounds, columns }: BucketGrid): number[] {
  const totals = bounds.slice(1).map((_, row) => columns.reduce((sum, { counts }) => sum + (counts[row] ?? 0), 0));
  const all = totals.reduce((sum, total) => sum + total, 0);
  return totals.map((total) => total / all);
}
