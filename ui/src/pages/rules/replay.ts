// Replays the states of a rule's alerts (pending, firing, resolved) over the result of a range query.

import type { QueryResult, Series, TimeRange } from "../../api/promql";
import type { Labels } from "../../api/types";

/** The rule's `for` and `keep_firing_for`, in milliseconds. */
export interface Timing {
  pendingFor: number;
  keepFiringFor: number;
}

export interface Firing extends TimeRange {
  /** The labels of the series. */
  labels: Labels;
  /** True if it still fires at the end of the period. */
  isOngoing: boolean;
}

/** Returns the times in Unix milliseconds at which a series exists. An alert is active then, whatever the value. */
function sampleTimes({ points, histograms = [] }: Series): number[] {
  const seconds = [...points.map(([time]) => time), ...histograms.map(({ time }) => time)];
  return seconds.map((time) => Math.round(time * 1000)).sort((a, b) => a - b);
}

function firingRanges(times: number[], step: number, { pendingFor, keepFiringFor }: Timing): TimeRange[] {
  // `keep_firing_for` counts from the first evaluation without the series, and only an evaluation resolves an alert.
  const resolveDelay = step + Math.ceil(keepFiringFor / step) * step;
  const ranges: TimeRange[] = [];
  let previous = -Infinity;
  let activeSince = 0;
  for (const time of times) {
    if (time - previous > step) activeSince = time;
    previous = time;
    const latest = ranges.at(-1);
    if (latest && time <= latest.to) latest.to = time + resolveDelay;
    else if (time - activeSince >= pendingFor) ranges.push({ from: time, to: time + resolveDelay });
  }
  return ranges;
}

/** Returns the alerts that a rule with this result would have fired, newest first. */
export function replay({ series, step, period }: QueryResult, timing: Timing): Firing[] {
  const firings = series.flatMap((one) =>
    firingRanges(sampleTimes(one), step * 1000, timing).map(({ from, to }) => ({
      labels: one.labels,
      from,
      to: Math.min(to, period.to),
      isOngoing: to > period.to,
    })),
  );
  return firings.sort((a, b) => b.from - a.from);
}

/** Returns the time in milliseconds for which any series of a result has samples. */
export function coveredTime({ series, step, period }: QueryResult): number {
  return Math.min(period.to - period.from, new Set(series.flatMap(sampleTimes)).size * step * 1000);
}

/** Returns an alert's labels. Of the templates in the rule's own labels, only `{{ $labels.NAME }}` is expanded. */
export function alertLabels(alertname: string, own: Labels, { __name__, ...series }: Labels): Labels {
  const labels = { ...series };
  for (const [name, template] of Object.entries(own)) {
    const value = template.replace(/\{\{\s*(?:\$labels|\.Labels)\.(\w+)\s*\}\}/g, (_, label) => series[label] ?? "");
    if (value) labels[name] = value;
    else delete labels[name];
  }
  return { ...labels, alertname };
}
