import { Store } from "./store";

/** Offset of the node's clock from the browser's, which may be wrong. */
let ahead = 0;

export function setClock(there: number, here: number): void {
  ahead = there - here;
}

/** Returns the node's current time in Unix milliseconds. */
export function now(): number {
  return Date.now() + ahead;
}

/** Ticks every second to re-render relative times. */
export const second = new Store(0);
setInterval(() => second.set(Date.now()), 1000);
