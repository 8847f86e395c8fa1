import { expect, test } from "vitest";
import { selectorsOf, splitComparison, withinScope } from "./expression";

test.each([
  ["rate(a[5m]) / rate(b[5m]) > 0.05", "rate(a[5m]) / rate(b[5m])", 0.05],
  ['(a{b=">1"} <= -1e3) # was > 7', 'a{b=">1"}', -1000],
  ["90 < disk", "disk", 90],
  ["up == 0 and on (job) wanted > 1 unless paused", "up", 0],
  ["used > on (disk) size * 0.9", "used", "size * 0.9"],
])("%s has a value and a threshold", (expr, value, threshold) => {
  expect(splitComparison(expr)).toEqual({ value, threshold });
});

test.each(["absent(up)", "a > 1 or b > 2", "a > bool 1", "count(a > 1)", "a >", ""])("%j has no threshold", (expr) => {
  expect(splitComparison(expr)).toBeUndefined();
});

test("each selector is found once", () => {
  expect(selectorsOf('sum by (job) (rate(a{b="c"}[5m])) / d > d offset 1h')).toEqual(['a{b="c"}', "d"]);
});

test("a scope is added to every selector", () => {
  expect(withinScope('sum(rate(a[5m])) / b{c="d"}', "team=shop")).toBe(
    'sum(rate(a{team="shop"}[5m])) / b{team="shop",c="d"}',
  );
  expect(withinScope("up", null)).toBe("up");
  expect(() => withinScope("up", "team in (")).toThrow("not a team's selector");
});
