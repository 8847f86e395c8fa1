import { expect, test } from "vitest";
import { alarms } from "./alarms";

const points = [50, 91, 88, 92, 93, 94, 40, 95].map((value, n): [number, number] => [10 * n, value]);

test("an alarm has to last, and ends beyond its hysteresis", () => {
  expect(alarms(points, 90, {})).toBe(3);
  expect(alarms(points, 90, { hysteresis: 5 })).toBe(2);
  expect(alarms(points, 90, { for: "20s" })).toBe(1);
  expect(alarms(points, 45, { direction: "below" })).toBe(1);
  expect(alarms(points, undefined, {})).toBe(0);
});
