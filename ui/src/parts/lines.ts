export interface Line {
  name: string;
  /** Seconds since 1970, and the value. */
  points: [number, number][];
  /** Points that are further apart than so many seconds are not joined: nothing was measured in between. */
  reach: number;
}

/** Lines on one axis of time. A gap is null; where only other lines have a point, it is undefined. */
export function aligned(lines: Line[]): [number[], ...(number | null | undefined)[][]] {
  const values = lines.map(({ points, reach }) => {
    const all = new Map<number, number | null>();
    points.forEach(([at, value], place) => {
      all.set(at, Number.isFinite(value) ? value : null);
      if ((points[place + 1]?.[0] ?? at) - at > reach) all.set(at + reach, null);
    });
    return all;
  });
  const times = [...new Set(values.flatMap((all) => [...all.keys()]))].sort((a, b) => a - b);
  return [times, ...values.map((all) => times.map((at) => all.get(at)))];
}
