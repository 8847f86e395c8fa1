// Computes where series are drawn: on which axis, on which side of it, and on top of which others.

import type { Style } from "./style";

/** A gap is null; a timestamp that only other series have is undefined. */
export type Values = (number | null | undefined)[];

export interface Shape {
  top: Values;
  /** The lower edge of a stacked series. */
  base?: number[];
}

export const axisUnit = ({ stack, unit = "" }: Style): string => (stack === "percent" ? "percentunit" : unit);

/** Series share a scale if their side and unit are equal. The first series has the scale `y`, which overlays use. */
export function scaleKeys(styles: Style[]): string[] {
  const keys = styles.map((style) => `${style.axis ?? "left"} ${axisUnit(style)}`);
  return keys.map((key) => (key === keys[0] ? "y" : key));
}

/** Fills in the timestamps that a series passes without a sample of its own. */
function interpolate(times: number[], values: Values): Values {
  const filled = [...values];
  let previous = -1;
  for (const [index, value] of values.entries()) {
    if (value === undefined) continue;
    const start = values[previous];
    if (typeof start === "number" && value !== null) {
      const from = times[previous] ?? 0;
      const slope = (value - start) / ((times[index] ?? 0) - from);
      for (let n = previous + 1; n < index; n++) filled[n] = start + slope * ((times[n] ?? 0) - from);
    }
    previous = index;
  }
  return filled;
}

/** Extends each gap to the next sample. uPlot would draw a line across the timestamps of other series within it. */
function extendGaps(values: Values): Values {
  let isInGap = false;
  return values.map((value) => {
    if (value !== undefined) isInGap = value === null;
    return isInGap ? null : value;
  });
}

const closeGaps = (values: Values): Values => values.map((value) => value ?? undefined);

const mapNumbers = (values: Values, change: (value: number, index: number) => number | null): Values =>
  values.map((value, index) => (typeof value === "number" ? change(value, index) : value));

export function stackSeries(times: number[], series: Values[], styles: Style[]): Shape[] {
  const scales = scaleKeys(styles);
  const totals = new Map<string, number[]>();
  const stacked = styles.map((style, n): Shape & { key?: string } => {
    const samples = (style.connect_gaps ? closeGaps : extendGaps)(series[n] ?? []);
    const own = mapNumbers(samples, (value) => (style.negative ? -value : value));
    if (!style.stack || style.stack === "none") return { top: own };
    const isBelow = own.reduce((sum: number, value) => sum + (value ?? 0), 0) < 0;
    const key = JSON.stringify([style.stack, style.stack_group ?? "", scales[n], isBelow]);
    const filled = interpolate(times, own);
    const base = totals.get(key) ?? times.map(() => 0);
    const total = base.map((value, index) => value + (filled[index] ?? 0));
    totals.set(key, total);
    // An area follows every change of those below it. A bar or a point stands for a sample.
    const drawn = style.draw === "bars" || style.draw === "points" ? own : filled;
    return { top: mapNumbers(drawn, (_, index) => total[index] ?? 0), base, key };
  });
  return stacked.map(({ top, base, key = "" }, n) => {
    const total = styles[n]?.stack === "percent" ? totals.get(key) : undefined;
    const share = (value: number, index: number) => (total ? value / (Math.abs(total[index] ?? 0) || 1) : value);
    const isLog = styles[scales.indexOf(scales[n] ?? "")]?.log;
    const scaled = mapNumbers(top, (value, index) => (isLog && value <= 0 ? null : share(value, index)));
    return {
      // uPlot would narrow the bars to the distance between the timestamps of a gap.
      top: styles[n]?.draw === "bars" ? closeGaps(scaled) : scaled,
      base: base?.map(share),
    };
  });
}
