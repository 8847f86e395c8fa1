// Places panels on the grid of 24 columns.

import type { Position } from "./model";

export const GRID_COLUMNS = 24;

/** A panel with its copies, one for each value of the variable that it repeats. */
interface Repeated<T> {
  position: Position;
  copies: T[];
}

/** Moves each panel up until it touches another, so that none overlap. Returns them in reading order. */
export function arrange<T>(panels: Repeated<T>[]): (Position & { copy: T })[] {
  const byPlace = (a: Position, b: Position) => a.y - b.y || a.x - b.x;
  const heights: number[] = Array(GRID_COLUMNS).fill(0);
  const placed = panels
    .toSorted((a, b) => byPlace(a.position, b.position))
    .flatMap(({ position: { x: first, w, h }, copies }) => {
      const perRow = Math.max(1, Math.floor((GRID_COLUMNS - first) / w));
      return copies.map((copy, n) => {
        const x = first + (n % perRow) * w;
        const y = Math.max(0, ...heights.slice(x, x + w));
        heights.fill(y + h, x, x + w);
        return { x, y, w, h, copy };
      });
    });
  return placed.sort(byPlace);
}
