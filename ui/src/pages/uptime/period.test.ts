import { expect, test } from "vitest";
import { days } from "./days";
import { presets } from "./period";

const local = (day: string): number => Date.parse(`${day}T00:00`);

test("the months reach back a year, and the 31st skips no short month", () => {
  const months = Object.keys(presets(local("2024-03-31"))).filter((key) => key.includes("-"));
  expect(months.slice(0, 4)).toEqual(["2024-03", "2024-02", "2024-01", "2023-12"]);
  expect(months.at(-1)).toBe("2023-03");
});

test("a calendar month has exactly its own days", () => {
  const all = days([], { from: local("2024-02-01"), to: local("2024-03-01") });
  expect(all).toHaveLength(29);
  expect(all[0]?.start).toBe(local("2024-02-01"));
});
