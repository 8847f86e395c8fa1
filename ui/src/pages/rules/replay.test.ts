import { expect, test } from "vitest";
import type { QueryResult } from "../../api/promql";
import { alertLabels, coveredTime, replay } from "./replay";

const MINUTE = 60_000;

/** Builds a result with one series per pattern, and one character per minute: `x` if the condition holds. */
function result(...patterns: string[]): QueryResult {
  const series = patterns.map((pattern, index) => ({
    labels: { index: `${index}` },
    points: [...pattern.matchAll(/x/g)].map((match): [number, number] => [match.index * 60, 0]),
  }));
  const period = { from: 0, to: ((patterns[0]?.length ?? 1) - 1) * MINUTE };
  return { series, step: 60, period, warnings: [] };
}

test.each([
  { why: "fires at once without for", pattern: ".x.xx..", pending: 0, keep: 0, fired: "3-5 1-2" },
  { why: "waits for the whole of for", pattern: "xx.xxx.", pending: 2, keep: 0, fired: "5-6" },
  { why: "rounds for up to an evaluation", pattern: "x.xx.", pending: 0.5, keep: 0, fired: "3-4" },
  { why: "bridges a short recovery", pattern: "xx..x.....", pending: 1, keep: 2, fired: "1-7" },
  { why: "is pending again after a long recovery", pattern: "xx...xx....", pending: 1, keep: 2, fired: "6-9 1-4" },
  { why: "is not kept while it is pending", pattern: "x.x.x.", pending: 1, keep: 5, fired: "" },
  { why: "may still be firing", pattern: "..xx", pending: 0, keep: 0, fired: "2-now" },
  { why: "may still be kept firing", pattern: ".x..", pending: 0, keep: 5, fired: "1-now" },
])("an alert $why", ({ pattern, pending, keep, fired }) => {
  const firings = replay(result(pattern), { pendingFor: pending * MINUTE, keepFiringFor: keep * MINUTE });
  const ranges = firings.map(({ from, to, isOngoing }) => `${from / MINUTE}-${isOngoing ? "now" : to / MINUTE}`);
  expect(ranges.join(" ")).toBe(fired);
});

test("each series has its own timer", () => {
  const firings = replay(result("xx....", "..xxx."), { pendingFor: 2 * MINUTE, keepFiringFor: 0 });
  expect(firings).toMatchObject([{ labels: { index: "1" }, from: 4 * MINUTE }]);
});

test("gaps do not count as covered, and overlaps count once", () => {
  expect(coveredTime(result("xx.....", ".x...x."))).toBe(3 * MINUTE);
  expect(coveredTime(result("......."))).toBe(0);
});

test("a rule's labels replace, copy and remove those of the series", () => {
  const own = { severity: "critical", team: "{{ $labels.owner }}", pod: "" };
  const series = { __name__: "up", severity: "low", owner: "shop", pod: "a" };
  expect(alertLabels("Down", own, series)).toEqual({
    alertname: "Down",
    severity: "critical",
    owner: "shop",
    team: "shop",
  });
});
