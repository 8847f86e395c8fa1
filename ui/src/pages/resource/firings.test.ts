import { expect, test } from "vitest";
import { findFirings, replay } from "./firings";

const points = [50, 91, 88, 92, 93, 94, 40, 95].map((value, n): [number, number] => [10 * n, value]);
const line = { name: "cpu", points, maxGap: 15 };

test("firings respect duration, hysteresis and direction", () => {
  expect(findFirings(line, 90, {})).toHaveLength(3);
  expect(findFirings(line, 90, { hysteresis: 5 })).toHaveLength(2);
  expect(findFirings(line, 90, { for: "20s" })).toEqual([{ from: 50_000, to: 60_000 }]);
  expect(findFirings(line, 45, { direction: "below" })).toEqual([{ from: 60_000, to: 70_000 }]);
  expect(findFirings(line, undefined, {})).toEqual([]);
});

test("a jump beyond both levels fires once", () => {
  const levels = replay(line, { warning: 80, critical: 93 }).map(({ health }) => health);
  expect(levels).toEqual(["CRITICAL", "CRITICAL", "WARNING"]);
});

test("time without data does not count towards the duration", () => {
  expect(findFirings({ ...line, points: points.toSpliced(4, 1) }, 90, { for: "20s" })).toEqual([]);
});
