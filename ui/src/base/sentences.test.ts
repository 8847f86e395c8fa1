import { expect, test } from "vitest";
import { formatTimestamp } from "./format";
import { isGeneratedName, readable } from "./sentences";

const AT = "2027-01-02T20:02:25.619Z";

test.each([
  [`sent to ana/slack[0] at ${AT}`, `sent to ana via slack at ${formatTimestamp(AT)}`],
  ["notifications do not reach user:bob/email[1]: timeout", "notifications do not reach user:bob via email 2: timeout"],
  ["it ended at 2027-01-02 20:02:25 UTC", `it ended at ${formatTimestamp(AT)}`],
  ["silenced by ann (load test; silence d7ac78fe-fae1-4186-bcc9-03f8a364fc35)", "silenced by ann (load test)"],
  ["maintenance 2027-01-02T15:57-wq9u is over", "maintenance is over"],
  ["maintenance window host:db1-20270104T133340Z started", "maintenance window started"],
])("%s is formatted", (sentence, expected) => expect(readable(sentence)).toBe(expected));

test.each([
  "expected a time such as 2027-01-31T22:00:00Z",
  "GET https://shop.example/items[0] returned 503",
  "maintenance patch-day is over",
  "the body has 2027-19-99T99:00:00.000Z",
])("%s stays as it is", (sentence) => expect(readable(sentence)).toBe(sentence));

test("a name that a person chose is not generated", () => {
  expect(["2027-01-02T15:57-wq9u", "patches-2027"].map(isGeneratedName)).toEqual([true, false]);
});
