import { expect, test } from "vitest";
import { countFirings } from "./firings";

const points = [50, 91, 88, 92, 93, 94, 40, 95].map((value, n): [number, number] => [10 * n, value]);

test("the firing count respects duration, hysteresis and direction", () => {
  expect(countFirings(points, 90, {})).toBe(3);
  expect(countFirings(points, 90, { hysteresis: 5 })).toBe(2);
  expect(countFirings(points, 90, { for: "20s" })).toBe(1);
  expect(countFirings(points, 45, { direction: "below" })).toBe(1);
  expect(countFirings(points, undefined, {})).toBe(0);
});
