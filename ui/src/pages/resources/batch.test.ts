import { expect, test } from "vitest";
import { runBatch } from "./batch";

test("a batch continues after a failure, and reports what a stop left undone", async () => {
  const stop = new AbortController();
  const applied: number[] = [];
  const apply = async (item: number) => {
    if (item === 1) throw new Error("rejected");
    if (item === 6) stop.abort();
    applied.push(item);
  };
  const failures = await runBatch([1, 2, 3, 4, 5, 6, 7], apply, stop.signal, () => {});
  expect(applied).toEqual([2, 3, 4, 5, 6]);
  expect(failures).toEqual([
    { item: 1, reason: "rejected" },
    { item: 7, reason: "Stopped before it was attempted." },
  ]);
});
