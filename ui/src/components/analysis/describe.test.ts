import { expect, test } from "vitest";
import type { CapacityForecast } from "../../api/schemas";
import { DAY, growthText, impactText, isFullWithin, needsAttention, seriesTitle, usageText } from "./describe";

const forecast = (more: Partial<CapacityForecast>): CapacityForecast => ({
  series: { resource_id: "host:a", metric: "disk_usage_percent:_var", labels: {} },
  ...{ kind: "disk", summary: "no trend", current: 40, limit: 100, growth_per_month: null, method: null, days: 0 },
  ...{ reaches_at: null, earliest: null, latest: null },
  ...more,
});

test("a capacity needs attention if it runs out, grows or is nearly full", () => {
  const urgent = [{ reaches_at: new Date(0).toISOString() }, { growth_per_month: 1 }, { current: 95 }];
  const calm = [{}, { growth_per_month: -1 }, { current: null }, { current: 95, limit: null }, { limit: 0 }];
  expect(urgent.map(forecast).filter(needsAttention)).toHaveLength(urgent.length);
  expect(calm.map(forecast).filter(needsAttention)).toEqual([]);
});

test("a capacity without a date is never full", () => {
  const dated = forecast({ reaches_at: new Date(9 * DAY).toISOString() });
  expect([isFullWithin(dated, 7, 0), isFullWithin(dated, 7, 3 * DAY)]).toEqual([false, true]);
  expect(isFullWithin(forecast({}), 7, 0)).toBe(false);
});

test("amounts have the unit of the metric or of the Kubernetes resource", () => {
  const series = { resource_id: null, metric: "quota_used", labels: { resource: "requests.memory" } };
  const quota = forecast({ series, current: 2 ** 30, limit: 2 ** 32, growth_per_month: 2 ** 20 });
  expect([usageText(quota), growthText(quota)]).toEqual(["1 GiB of 4 GiB", "+1 MiB"]);
  expect([usageText(forecast({})), growthText(forecast({}))]).toEqual(["40 %", "–"]);
  expect(growthText(forecast({ growth_per_month: 12.5 }))).toBe("+12.5 points");
});

test("only the metrics of resources get a readable title", () => {
  const { series } = forecast({});
  expect(seriesTitle(series)).toBe("Disk usage of /var");
  expect(seriesTitle({ ...series, resource_id: null, metric: "job:requests:rate5m" })).toBe("job:requests:rate5m");
});

test("the impact names only the effects that occur", () => {
  expect(impactText({ down: 2, degraded: 0, unmonitored: 1 })).toBe("2 other resources would be down, 1 unmonitored.");
  expect(impactText({ down: 0, degraded: 1, unmonitored: 0 })).toBe("1 other resource would be degraded.");
  expect(impactText({ down: 0, degraded: 0, unmonitored: 0 })).toBeUndefined();
});
