import { expect, test } from "vitest";
import {
  compileMatchers,
  equalityMatchers,
  formatMatchers,
  parseMatchers,
  requireMatchers,
  scopeMatchers,
} from "./matchers";

test("matchers are read with and without quotes and braces", () => {
  expect(parseMatchers('{a = b c , "d e"!~"\\d{1,2}",}')).toEqual([
    { name: "a", value: "b c", isEqual: true, isRegex: false },
    { name: "d e", value: "\\d{1,2}", isEqual: false, isRegex: true },
  ]);
});

test.each(["team", "=shop", 'a="b', 'a="b" c', "a=b,,c=d"])("%s is rejected", (text) => {
  expect(parseMatchers(text)).toBeUndefined();
});

test.each(["", "~x", "a,b", 'say "hi"', "C:\\new", "two\nlines", " Köln ", "x}"])("%j survives editing", (value) => {
  const matchers = equalityMatchers({ label: value });
  expect(parseMatchers(formatMatchers(matchers))).toEqual(matchers);
});

test("a regular expression matches the whole value, and a missing label is empty", () => {
  const matches = compileMatchers(requireMatchers("job=~api|web, env!=test"));
  expect(matches?.({ job: "web" })).toBe(true);
  expect(matches?.({ job: "api2" })).toBe(false);
  expect(matches?.({ job: "api", env: "test" })).toBe(false);
  expect(compileMatchers(requireMatchers("job=~("))).toBeUndefined();
});

test("each kind of requirement in a scope becomes a matcher", () => {
  expect(scopeMatchers("team in (a.b, c),env==prod,tier notin (x),!test,owner")).toEqual(
    requireMatchers("team=~a\\.b|c, env=prod, tier!~x, test=, owner!="),
  );
  expect(scopeMatchers("app.io/team=a,name=b")).toEqual(requireMatchers("app_io_team=a, label_name=b"));
  expect(scopeMatchers("team in (a")).toBeUndefined();
});
