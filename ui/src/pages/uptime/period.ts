// The period of a report, stored in the URL with the API's parameters: `since`, `month`, or `from` and `to`.

import type { QueryParams } from "../../base/url";
import { formatRange, TIME_ZONE } from "../../components/RangeSelect";
import { periodParams } from "../../components/timeRange";

/** The node's limit for the start of a period. */
export const MAX_AGE_DAYS = 400;
/** This month and the twelve before it always begin within that limit. */
const MONTHS = 13;
const ROLLING: Record<string, string> = {
  "1d": "Last 24 hours",
  "7d": "Last 7 days",
  "30d": "Last 30 days",
  "90d": "Last 90 days",
  "365d": "Last 365 days",
};
export const NO_PERIOD: QueryParams = { since: null, month: null, from: null, to: null };

export interface ReportPeriod {
  /** The value of the drop-down. */
  value: string;
  /** The parameters of the API. */
  terms: QueryParams;
}

export function readPeriod(parameters: URLSearchParams): ReportPeriod {
  const from = Date.parse(parameters.get("from") ?? "");
  const to = Date.parse(parameters.get("to") ?? "");
  if (from < to) return { value: formatRange({ from, to }), terms: periodParams({ from, to }) };
  const month = parameters.get("month");
  if (month) return { value: month, terms: { month, time_zone: TIME_ZONE } };
  const since = parameters.get("since") ?? "30d";
  return { value: since, terms: { since } };
}

/** Returns the names of the rolling periods and of the calendar months up to `now`, in the browser's time zone. */
export function presets(now: number): Record<string, string> {
  const today = new Date(now);
  const all = { ...ROLLING };
  for (let back = 0; back < MONTHS; back++) {
    const first = new Date(today.getFullYear(), today.getMonth() - back, 1);
    const month = `${first.getFullYear()}-${String(first.getMonth() + 1).padStart(2, "0")}`;
    all[month] = first.toLocaleDateString("en-GB", { month: "long", year: "numeric" });
  }
  return all;
}

export const presetParams = (key: string): QueryParams => (key in ROLLING ? { since: key } : { month: key });
