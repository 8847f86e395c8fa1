import { expect, test } from "vitest";
import { type Draft, type Rule, type RuleGroup, rulesOf, toDraft, toRule, withRule } from "./model";

const FULL = {
  alert: "Slow",
  expr: "latency > 1",
  for: "5m",
  labels: { severity: "page", instance: "" },
  annotations: { summary: "slow", dashboard: "shop" },
  later_key: true,
};
const SHORT = { name: "Down", query: "up == 0", duration: "1m", severity: "warning", labels: { tier: 1 } };
const SETTINGS = { interval: "30s", limit: 5, rules: [FULL, SHORT] };
const GROUP: RuleGroup = { name: "shop", managed_by: "api", version: "1", ...SETTINGS };

/** Returns the request that saves an edit. */
function edit(index: number, changes: Partial<Draft>) {
  const draft = { ...toDraft(rulesOf(GROUP)[index] as Rule), ...changes };
  return JSON.parse(JSON.stringify(withRule(GROUP, toRule(draft), index)));
}

test("an edit keeps the other rules, and the keys that the form lacks", () => {
  expect(edit(0, { expr: "latency > 2" })).toEqual({ ...SETTINGS, rules: [{ ...FULL, expr: "latency > 2" }, SHORT] });
});

test("an emptied field removes its key", () => {
  expect(edit(0, { pendingFor: "" }).rules[0]).not.toHaveProperty("for");
});

test("the short form is saved in the standard form", () => {
  const labels = { severity: "warning", tier: "1" };
  expect(edit(1, {}).rules[1]).toEqual({ alert: "Down", expr: "up == 0", for: "1m", labels });
});

test("a recording rule has none of an alert's keys", () => {
  expect(edit(1, { isAlert: false }).rules[1]).toEqual({ record: "Down", expr: "up == 0", labels: { tier: "1" } });
});

test("a new rule comes last", () => {
  const rule = { alert: "New", expr: "up" };
  expect(withRule(GROUP, rule)).toEqual({ ...SETTINGS, rules: [FULL, SHORT, rule] });
});
