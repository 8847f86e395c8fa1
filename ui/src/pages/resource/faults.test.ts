import { expect, test } from "vitest";
import { addsToReason, describeEndings, valueAndLimit } from "./faults";

test("a value has the unit of its metric, and a limit only if there is one", () => {
  expect(valueAndLimit({ code: "disk_usage_percent", value: 97.2, limit: 95, measured: true })).toBe(
    "97.2 % (limit 95 %)",
  );
  expect(valueAndLimit({ code: "queue", value: 0, limit: null, measured: true })).toBe("0");
  expect(valueAndLimit({ code: "raid", value: null, limit: null, measured: true })).toBe("");
});

test("the last value of a fault that is not measured does not look current", () => {
  expect(valueAndLimit({ code: "queue", value: 12, limit: 10, measured: false })).toBe("Not measured");
});

test("a failed check alone needs no list of faults, unless it can be dismissed", () => {
  expect(addsToReason([])).toBe(false);
  expect(addsToReason([{ code: "check", measured: true }])).toBe(false);
  expect(addsToReason([{ code: "check", measured: false }])).toBe(true);
  expect(addsToReason([{ code: "raid", measured: true }])).toBe(true);
});

test("an event says how each fault ended", () => {
  const endings = describeEndings([
    { code: "check", subject: null, ending: "recovered" },
    { code: "disk_usage_percent", subject: "/var", ending: "no_data" },
    { code: "queue", subject: null, ending: "recovered" },
  ]);
  expect(endings).toEqual(["No data: disk_usage_percent of /var", "Recovered: queue"]);
});
