import type { Threshold } from "../../api/types";
import { parseDuration } from "../../base/format";

/**
 * Counts how often these values would have breached a threshold for its `for` duration. This is an estimate: the node
 * evaluates every check result.
 */
export function countFirings(points: [number, number][], level: number | null | undefined, limit: Threshold): number {
  if (level === null || level === undefined) return 0;
  const [sign, lasts] = [limit.direction === "below" ? -1 : 1, (parseDuration(limit.for ?? "") ?? 0) / 1000];
  let [firings, isFiring, since] = [0, false, undefined as number | undefined];
  for (const [at, value] of points) {
    const beyond = sign * (value - level);
    since = beyond > 0 ? (since ?? at) : undefined;
    if (isFiring) isFiring = beyond > -(limit.hysteresis ?? 0);
    else if (since !== undefined && at - since >= lasts) [firings, isFiring] = [firings + 1, true];
  }
  return firings;
}
