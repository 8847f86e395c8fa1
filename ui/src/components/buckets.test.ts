import { expect, test } from "vitest";
import type { Bucket, Series } from "../api/promql";
import { bucketGrid, isHistogram, MAX_ROWS, rowName, rowShares } from "./buckets";

function classic(totals: Record<string, number>, job = "shop", time = 60): Series[] {
  return Object.entries(totals).map(([le, total]) => ({ labels: { job, le }, points: [[time, total]] }));
}

const native = (...buckets: Bucket[]): Series => ({ labels: {}, points: [], histograms: [{ time: 60, buckets }] });
const counts = (series: Series[]) => bucketGrid(series).columns.map((column) => column.counts);

test("cumulative buckets are sorted by number and subtracted", () => {
  const grid = bucketGrid(classic({ "+Inf": 10, "10.0": 9, "2.5": 7, "0.5": 3 }));
  expect(grid).toEqual({
    bounds: [-Infinity, 0.5, 2.5, 10, Infinity],
    columns: [{ time: 60, counts: [3, 4, 2, 1] }],
    maxCount: 4,
  });
  expect(rowShares(grid)).toEqual([0.3, 0.4, 0.2, 0.1]);
  expect([0, 1, 3].map((row) => rowName(grid, row, "s"))).toEqual(["up to 500 ms", "500 ms to 2.5 s", "above 10 s"]);
});

test("a total that decreases is neither negative nor counted twice", () => {
  expect(counts(classic({ 1: 5, 2: 4, "+Inf": 6 }))).toEqual([[5, 0, 1]]);
});

test("two spellings of a bound are one bucket", () => {
  expect(counts(classic({ 1: 2, "1.0": 3, "+Inf": 6 }))).toEqual([[5, 1]]);
});

test("histograms with different bounds are summed without losing observations", () => {
  const fine = classic({ 1: 1, 2: 2, 4: 3 }, "fine");
  const coarse = classic({ 1: 10, 4: 30 }, "coarse");
  expect(counts([...fine, ...coarse])).toEqual([[11, 11, 11]]);
});

test("a time without data has no column, unlike a time without observations", () => {
  const series = [classic({ 1: 2 }, "shop", 180), classic({ 1: Number.NaN }, "shop", 120), classic({ 1: 0 })];
  expect(bucketGrid(series.flat()).columns).toEqual([
    { time: 60, counts: [0] },
    { time: 180, counts: [2] },
  ]);
  expect(bucketGrid([native()])).toEqual({ bounds: [], columns: [{ time: 60, counts: [] }], maxCount: 0 });
});

test("native buckets are not cumulative, and can be sparse, negative or exactly zero", () => {
  const series = native(
    { lower: -2, upper: -1, count: 5 },
    { lower: 0, upper: 0, count: 7 },
    { lower: 4, upper: 8, count: 1 },
  );
  expect(counts([series])).toEqual([[5, 0, 7, 0, 1]]);
  expect(rowName(bucketGrid([series]), 3)).toBe("0 to 4");
});

test("neighbouring buckets are merged if there are too many", () => {
  const buckets = Array.from({ length: 1001 }, (_, lower) => ({ lower, upper: lower + 1, count: 1 }));
  const { bounds, columns } = bucketGrid([native(...buckets)]);
  expect(bounds.length - 1).toBeLessThanOrEqual(MAX_ROWS);
  expect(bounds.at(-1)).toBe(1001);
  expect(columns[0]?.counts).toHaveLength(bounds.length - 1);
  expect(columns[0]?.counts.reduce((sum, count) => sum + count)).toBe(1001);
});

test("a result is a histogram only if all of its series are", () => {
  expect(isHistogram([...classic({ "+Inf": 1 }), native()])).toBe(true);
  expect(isHistogram([...classic({ 1: 1 }), { labels: {}, points: [] }])).toBe(false);
  expect(isHistogram(classic({ mans: 1 }))).toBe(false);
  expect(isHistogram([])).toBe(false);
});
