// Computes the overall status. Green requires fresh data and enough check coverage, not just an absence of problems.

import { type Health, total } from "../api/types";
import { count, number, percent, timeOfDay } from "../base/words";
import type { News } from "./follow";

/** Data older than this many milliseconds is stale. */
const TOO_OLD = 10_000;
const ENOUGH_CHECKS = 0.99;

export interface Verdict {
  health: Health;
  headline: string;
  /** The reason why the current status is unknown. Absent while the data is fresh. */
  blind?: string;
  /** Age of the data in milliseconds. */
  age?: number;
}

/** Both time arguments use the browser's clock. */
export function judge({ situation, beat, refusal }: News, here: number, opened: number): Verdict {
  if (!situation || !beat) {
    if (!refusal && here - opened < 3000) return { health: "UNKNOWN", headline: "Connecting…" };
    return { health: "UNKNOWN", headline: "Status unknown", blind: refusal?.message ?? "This node is not responding." };
  }
  // Judge by the age of the data, not by the connection: a node without quorum still responds, with stale data.
  const silence = Math.abs(here - beat.here);
  const age = beat.age + silence;
  if (age > TOO_OLD) {
    const cause = silence > 3000 ? "This node is not responding." : "This node has lost quorum, or its disk is full.";
    const headline = `Status unknown since ${timeOfDay(beat.at - beat.age, beat.at + silence)}`;
    return { health: "UNKNOWN", headline, blind: refusal?.message ?? cause, age };
  }
  const { problems, unowned, worst, alerts_known, counts, coverage } = situation;
  if (problems > 0) {
    const some = problems === 1 ? "unacknowledged" : `${number(unowned)} unacknowledged`;
    const owners = unowned > 0 ? some : problems === 1 ? "acknowledged" : "all acknowledged";
    return { health: worst, headline: `${count(problems, "problem")}, ${owners}`, age };
  }
  if (total(counts) === 0) return { health: "UNKNOWN", headline: "No resources are monitored yet", age };
  if (!alerts_known) return { health: "UNKNOWN", headline: "Status unknown: alerts are unavailable", age };
  if (coverage === null) return { health: "UNKNOWN", headline: "No problems so far; calculating check coverage…", age };
  if (coverage < ENOUGH_CHECKS) {
    return { health: "UNKNOWN", headline: `Status unknown: only ${percent(coverage * 100, 0)} of checks ran`, age };
  }
  return { health: "HEALTHY", headline: "All systems operational", age };
}
