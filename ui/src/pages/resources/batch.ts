// Applies one operation to many items. Invariant: each item either succeeds or is reported with a reason.

import { ApiError, errorMessage } from "../../api/client";

/** Browsers open six connections to a host, and the dashboard's streams use two. */
const CONCURRENCY = 4;

export interface Failure<T> {
  item: T;
  reason: string;
}

function explain(error: unknown): string {
  const isUnanswered = error instanceof ApiError && error.status === 0;
  return errorMessage(error) + (isUnanswered ? " The change may have been applied." : "");
}

/** Returns the failures in the order of the items. After `stop`, running operations finish and no others start. */
export async function runBatch<T>(
  items: T[],
  apply: (item: T) => Promise<unknown>,
  stop: AbortSignal,
  onProgress: (finished: number) => void,
): Promise<Failure<T>[]> {
  const failures = new Map(items.map((item, index) => [index, { item, reason: "Stopped before it was attempted." }]));
  const queue = items.entries();
  let finished = 0;
  const work = async () => {
    for (const [index, item] of queue) {
      if (stop.aborted) return;
      try {
        await apply(item);
        failures.delete(index);
      } catch (error) {
        failures.set(index, { item, reason: explain(error) });
      }
      finished += 1;
      onProgress(finished);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  return [...failures.values()];
}
