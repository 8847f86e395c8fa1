import { Store } from "./store";

/** How far the node's clock is ahead of this machine's, which may be wrong. */
let ahead = 0;

export function setClock(there: number, here: number): void {
  ahead = there - here;
}

/** Now by the node's clock, in milliseconds since 1970. */
export function now(): number {
  return Date.now() + ahead;
}

/** Changes every second, for what shows an age. */
export const second = new Store(0);
setInterval(() => second.set(Date.now()), 1000);
