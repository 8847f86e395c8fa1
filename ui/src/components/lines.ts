import type { Style } from "./chart/style";

/** The samples of a query are not connected if they are more than this many steps apart. */
export const GAP_STEPS = 1.5;

export interface Line {
  name: string;
  labels?: Record<string, string>;
  /** Pairs of Unix time in seconds and value. */
  points: [number, number][];
  /** Points more than this many seconds apart are not connected, because data is missing between them. */
  maxGap: number;
  style?: Style;
}

/** Merges lines onto one time axis. A gap is null; a timestamp that only other lines have is undefined. */
export function alignLines(lines: Line[]): [number[], ...(number | null | undefined)[][]] {
  const values = lines.map(({ points, maxGap }) => {
    const all = new Map<number, number | null>();
    points.forEach(([at, value], index) => {
      all.set(at, Number.isFinite(value) ? value : null);
      if ((points[index + 1]?.[0] ?? at) - at > maxGap) all.set(at + maxGap, null);
    });
    return all;
  });
  const times = [...new Set(values.flatMap((all) => [...all.keys()]))].sort((a, b) => a - b);
  return [times, ...values.map((all) => times.map((at) => all.get(at)))];
}
