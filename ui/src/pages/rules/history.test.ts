import { expect, test, vi } from "vitest";
import type { QueryResult, TimeRange } from "../../api/promql";
import { loadHistory } from "./history";

const WEEK: TimeRange = { from: 17_000, to: 17_000 + 7 * 86_400_000 };

/** A node on which each of these queries has this many series all week, and all others have none. */
const SERIES: Record<string, number> = { quiet: 1, "count(quiet)": 1, noisy: 40, "noisy > 1": 40 };

vi.mock("../../api/promql", () => ({
  labelValues: async (_: string, selector: string) => (SERIES[selector] ? [selector] : []),
  evaluateSteps: async (expr: string, period: TimeRange, step: number): Promise<QueryResult> => {
    const points: [number, number][] = [];
    for (let time = period.from / 1000; time <= period.to / 1000; time += step) points.push([time, 1]);
    return { series: Array(SERIES[expr] ?? 0).fill({ labels: {}, points }), step, period, warnings: [] };
  },
}));

const load = (expr: string, interval = 15) => loadHistory(expr, WEEK, interval, new AbortController().signal);

test.each(["quiet > 1", "absent(quiet)"])("%s had data, although it has no result", async (expr) => {
  expect(await load(expr)).toMatchObject({ matches: { series: [] }, covered: WEEK.to - WEEK.from, missing: [] });
});

test.each(["typo > 1", "quiet > typo", "sum(typo)"])("%s had no data", async (expr) => {
  expect(await load(expr)).toMatchObject({ covered: 0, missing: ["typo"] });
});

test("the resolution is a minute, unless the interval is longer or the result is large", async () => {
  expect((await load("quiet > 1")).matches.step).toBe(60);
  expect((await load("quiet > 1", 600)).matches.step).toBe(600);
  expect((await load("noisy > 1")).matches.step).toBe(300);
});

test("the last evaluation is at the end of the period", async () => {
  const { values } = await load("quiet > 1", 660);
  expect(values.series[0]?.points.at(-1)?.[0]).toBe(WEEK.to / 1000);
});
