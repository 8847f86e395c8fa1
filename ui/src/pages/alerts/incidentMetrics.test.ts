import { expect, test } from "vitest";
import { incidentMetrics } from "./incidentMetrics";

const points = (...values: number[]) => values.map((value, time): [number, number] => [time, value]);

test("a profile's incident charts the metrics that changed most", () => {
  const series = { idle: points(0, 0), rate: points(900, 1000), latency: points(20, 40), errors: points(0, 6) };
  const chosen = incidentMetrics("6% fail", { thresholds: {}, managed_by: "source:profiles" }, series);
  expect(chosen).toEqual(["errors", "latency", "rate"]);
});
