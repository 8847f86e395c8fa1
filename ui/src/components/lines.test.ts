import { expect, test } from "vitest";
import { alignLines } from "./lines";

test("lines are not connected across gaps in the data", () => {
  const one = {
    name: "a",
    maxGap: 15,
    points: [
      [0, 1],
      [10, 2],
      [100, 3],
    ] as [number, number][],
  };
  expect(alignLines([one, { ...one, points: [[5, Number.NaN]] }])).toEqual([
    [0, 5, 10, 25, 100],
    [1, undefined, 2, null, 3],
    [undefined, null, undefined, undefined, undefined],
  ]);
});
