import { type Counts, type Span, zeroCounts } from "../../api/types";

export interface Day {
  start: number;
  /** Seconds in each health status. The sum is less than a day if the resource did not exist for all of it. */
  seconds: Counts;
}

/** Splits a timeline into the last `amount` calendar days up to `now`, in the browser's time zone. */
export function days(timeline: Span[], amount: number, now: number): Day[] {
  const today = new Date(now);
  const midnight = (back: number) => new Date(today.getFullYear(), today.getMonth(), today.getDate() - back).getTime();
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
