import { expect, test } from "vitest";
import { concerns } from "./markers";

test("a change for a selector is marked unless the series contradicts it", () => {
  const change = { resource_id: null, labels: { "app.name": "shop" } };
  expect(concerns(change, {})).toBe(true);
  expect(concerns(change, { app_name: "shop", resource_id: "a" })).toBe(true);
  expect(concerns(change, { app_name: "bank" })).toBe(false);
  expect(concerns(change, { resource_id: "a" })).toBe(false);
});

test("a rollout is marked on its pods and on totals, but not on other services", () => {
  const change = { resource_id: "deployment:prod:web:shop", labels: {} };
  expect(concerns(change, { resource_id: "pod:prod:web:shop-5d-x" })).toBe(true);
  expect(concerns(change, { pod: "shop-5d-x" })).toBe(true);
  expect(concerns(change, { code: "500" })).toBe(true);
  expect(concerns(change, { job: "bank" })).toBe(false);
  expect(concerns(change, { resource_id: "host:a" })).toBe(false);
});
