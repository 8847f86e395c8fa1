// Green is earned: "All well" takes fresh data, and checks that were made.

import { type Health, total } from "../api/types";
import { count, number, percent, timeOfDay } from "../base/words";
import type { News } from "./follow";

/** Data that is older tells nothing of now. */
const TOO_OLD = 10_000;
const ENOUGH_CHECKS = 0.99;

export interface Verdict {
  health: Health;
  headline: string;
  /** Why nothing can be said of now; absent while the data is fresh. */
  blind?: string;
  /** How old the data is. */
  age?: number;
}

/** `here` and `opened` are by this machine's clock. */
export function judge({ situation, beat, refusal }: News, here: number, opened: number): Verdict {
  if (!situation || !beat) {
    if (!refusal && here - opened < 3000) return { health: "UNKNOWN", headline: "Connecting…" };
    return { health: "UNKNOWN", headline: "Cannot tell", blind: refusal?.message ?? "This node does not answer." };
  }
  // Age decides, never the connection: a node without a majority answers, and shows everything as it was.
  const silence = Math.abs(here - beat.here);
  const age = beat.age + silence;
  if (age > TOO_OLD) {
    const cause = silence > 3000 ? "This node does not answer." : "This node has no majority, or its disk is full.";
    const headline = `Cannot tell since ${timeOfDay(beat.at - beat.age, beat.at + silence)}`;
    return { health: "UNKNOWN", headline, blind: refusal?.message ?? cause, age };
  }
  const { problems, unowned, worst, alerts_known, counts, coverage } = situation;
  if (problems > 0) {
    const some = problems === 1 ? "nobody has taken it" : `${number(unowned)} without an owner`;
    const owners = unowned > 0 ? some : problems === 1 ? "taken" : "all taken";
    return { health: worst, headline: `${count(problems, "problem")}, ${owners}`, age };
  }
  if (total(counts) === 0) return { health: "UNKNOWN", headline: "Nothing is watched yet", age };
  if (!alerts_known) return { health: "UNKNOWN", headline: "Cannot tell: the alerts cannot be read", age };
  if (coverage === null) return { health: "UNKNOWN", headline: "No problem seen; counting the checks…", age };
  if (coverage < ENOUGH_CHECKS) {
    return { health: "UNKNOWN", headline: `Cannot tell: only ${percent(coverage * 100, 0)} of checks were made`, age };
  }
  return { health: "HEALTHY", headline: "All well", age };
}
