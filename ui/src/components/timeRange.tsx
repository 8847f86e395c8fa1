// The page's time range, stored in the URL: `t=1h` is relative, `from` and `to` are absolute.

import type { TimeRange } from "../api/promql";
import { now } from "../base/clock";
import { parseDuration } from "../base/format";
import { type QueryParams, useQueryParams } from "../base/url";
import { formatRange, RangeSelect } from "./RangeSelect";
import { showToast } from "./toasts";

const TIME_RANGES = {
  "15m": "Last 15 minutes",
  "1h": "Last hour",
  "6h": "Last 6 hours",
  "1d": "Last 24 hours",
  "7d": "Last 7 days",
  "30d": "Last 30 days",
};

export interface TimeSelection {
  /** Changes whenever the selected range changes. */
  key: string;
  /** Refresh interval in seconds. */
  refreshSeconds: number;
  isAbsolute: boolean;
  period: () => TimeRange;
  setAbsolute: (period: TimeRange) => void;
}

/** Returns a period as the parameters `from` and `to`, of a page or of the API. */
export const periodParams = ({ from, to }: TimeRange): QueryParams => ({
  from: new Date(from).toISOString(),
  to: new Date(to).toISOString(),
});

/** Returns the parameters that carry the page's time range over to another page. */
export const timeParams = (parameters: URLSearchParams): QueryParams =>
  Object.fromEntries(["t", "from", "to"].map((name) => [name, parameters.get(name)]));

/** `initial` is the range of a URL that has none. */
export function useTimeRange(initial = "1h"): TimeSelection {
  const [parameters, change] = useQueryParams();
  const [from = 0, to = 0] = ["from", "to"].map((name) => Date.parse(parameters.get(name) ?? ""));
  const [isAbsolute, span] = [from < to, parseDuration(parameters.get("t") ?? initial) || 3_600_000];
  return {
    key: isAbsolute ? `${from}-${to}` : `${span}`,
    refreshSeconds: isAbsolute ? Number.POSITIVE_INFINITY : Math.min(300, Math.max(10, span / 240_000)),
    isAbsolute,
    period: () => (isAbsolute ? { from, to } : { from: now() - span, to: now() }),
    setAbsolute: (period) => change({ t: null, ...periodParams(period) }, true),
  };
}

export function TimeRangePicker({ initial = "1h" }: { initial?: string }) {
  const [[parameters, change], time] = [useQueryParams(), useTimeRange(initial)];
  const share = async () => {
    time.setAbsolute(time.period());
    try {
      await navigator.clipboard.writeText(location.href);
      showToast({ text: "Link with this absolute time range copied to the clipboard." });
    } catch {
      showToast({ text: "The URL now has this absolute time range. Copy it from the address bar." });
    }
  };
  return (
    <>
      <RangeSelect
        value={time.isAbsolute ? formatRange(time.period()) : (parameters.get("t") ?? initial)}
        presets={TIME_RANGES}
        onPreset={(t) => change({ t, from: null, to: null }, true)}
        period={time.period()}
        onCustom={time.setAbsolute}
      />
      <button type="button" onClick={share}>
        Share
      </button>
    </>
  );
}
