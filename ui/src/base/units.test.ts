import { expect, test } from "vitest";
import { formatTick, formatValue, tickSteps } from "./units";

test.each([
  [12_345, "", "12,345"],
  [1234.5, "short", "1.23 k"],
  [0.25, "", "0.25"],
  [12_345, "ops", "12,345/s"],
  [0.005, "percentunit", "0.5 %"],
  [0, "percentunit", "0 %"],
  [1023, "bytes", "1,023 B"],
  [-1536, "bytes", "-1.5 KiB"],
  [1500, "decbytes", "1.5 kB"],
  [2048, "mbytes", "2 GiB"],
  [0.25, "s", "250 ms"],
  [90, "s", "90 s"],
  [900, "s", "15 min"],
  [-216_000, "s", "-2.5 d"],
  [0, "ms", "0 ms"],
  [3, "h", "3 h"],
  [0.012, "volt", "12 mV"],
  [1, "bool_yes_no", "Yes"],
  [7, "suffix:jobs", "7 jobs"],
  [7, "lux", "7 lux"],
])("%d in the unit %j is %s", (value, unit, text) => {
  expect(formatValue(value, unit)).toBe(text);
});

test("decimals replace the three significant digits", () => {
  expect(formatValue(99.994, "percent", 2)).toBe("99.99 %");
});

test("the steps of short times have no rounding errors", () => {
  expect(tickSteps("s")).toEqual(expect.arrayContaining([5e-6, 1e-5, 5e-5, 1e-4, 2e-4]));
  expect(tickSteps("ms")).toEqual(expect.arrayContaining([5e-6, 1e-4, 2e-4]));
});

test("ticks are round in their unit, and never rounded", () => {
  const stepFrom = (least: number, unit: string) => formatTick(tickSteps(unit)?.find((one) => one >= least) ?? 0, unit);
  expect(stepFrom(1e10, "bytes")).toBe("16 GiB");
  expect(stepFrom(1_000_000, "ms")).toBe("30 min");
  expect(formatTick(4200, "s")).toBe("70 min");
  expect(formatTick(1152 * 2 ** 20, "bytes")).toBe("1,152 MiB");
  expect(formatTick(0.9995, "percentunit")).toBe("99.95 %");
});
