// The page's time range, stored in the URL: `t=1h` is relative, `from` and `to` are absolute.

import type { Period } from "../api/promql";
import { useParameters } from "../base/address";
import { now } from "../base/clock";
import { millis, moment } from "../base/words";
import { Choice } from "./layout";
import { say } from "./notices";

const SPANS = {
  "15m": "Last 15 minutes",
  "1h": "Last hour",
  "6h": "Last 6 hours",
  "1d": "Last 24 hours",
  "7d": "Last 7 days",
  "30d": "Last 30 days",
};

export interface Time {
  /** Changes whenever the selected range changes. */
  key: string;
  /** Refresh interval in seconds. */
  every: number;
  isFixed: boolean;
  period: () => Period;
  fix: (period: Period) => void;
}

export function useTime(): Time {
  const [parameters, change] = useParameters();
  const [from = 0, to = 0] = ["from", "to"].map((name) => Date.parse(parameters.get(name) ?? ""));
  const [isFixed, span] = [from < to, millis(parameters.get("t") ?? "") || 3_600_000];
  const text = (at: number) => new Date(at).toISOString();
  return {
    key: isFixed ? `${from}-${to}` : `${span}`,
    every: isFixed ? Number.POSITIVE_INFINITY : Math.min(300, Math.max(10, span / 240_000)),
    isFixed,
    period: () => (isFixed ? { from, to } : { from: now() - span, to: now() }),
    fix: (period) => change({ t: null, from: text(period.from), to: text(period.to) }, true),
  };
}

export function TimeChoice() {
  const [[parameters, change], time] = [useParameters(), useTime()];
  const { from, to } = time.period();
  const share = async () => {
    time.fix(time.period());
    try {
      await navigator.clipboard.writeText(location.href);
      say({ text: "Link with this absolute time range copied to the clipboard." });
    } catch {
      say({ text: "The URL now has this absolute time range. Copy it from the address bar." });
    }
  };
  return (
    <>
      <Choice
        label="Time range"
        value={time.isFixed ? `${moment(from)} – ${moment(to)}` : (parameters.get("t") ?? "1h")}
        among={SPANS}
        choose={(t) => change({ t, from: null, to: null }, true)}
      />
      <button type="button" onClick={share}>
        Share
      </button>
    </>
  );
}
