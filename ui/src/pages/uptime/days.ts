import type { TimeRange } from "../../api/promql";
import { type Counts, type Span, zeroCounts } from "../../api/types";

/** A quarter. More bars would not fit on a phone. */
export const MAX_DAYS = 93;

export interface Day {
  start: number;
  /** Seconds in each health status. The sum is less than a day if the resource did not exist for all of it. */
  seconds: Counts;
}

/** Splits a timeline into the calendar days of a period, or its last `MAX_DAYS`, in the browser's time zone. */
export function days(timeline: Span[], period: TimeRange): Day[] {
  // The end is exclusive: a month does not include the first day of the next.
  const last = new Date(period.to - 1);
  const midnight = (back: number) => new Date(last.getFullYear(), last.getMonth(), last.getDate() - back).getTime();
  let amount = 1;
  while (amount < MAX_DAYS && midnight(amount - 1) > period.from) amount++;
  const spans = timeline.map((span) => ({
    health: span.health_status,
    from: Date.parse(span.from),
    to: Date.parse(span.to),
  }));
  return Array.from({ length: amount }, (_, index) => {
    const [start, end, seconds] = [midnight(amount - 1 - index), midnight(amount - 2 - index), zeroCounts()];
    for (const { health, from, to } of spans)
      seconds[health] += Math.max(0, Math.min(to, end) - Math.max(from, start)) / 1000;
    return { start, seconds };
  });
}
