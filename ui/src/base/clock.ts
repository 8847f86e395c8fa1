import { Store } from "./store";

/** Offset of the node's clock from the browser's, which may be wrong. */
let offset = 0;

export function setClock(serverTime: number, localTime: number): void {
  offset = serverTime - localTime;
}

/** Returns the node's current time in Unix milliseconds. */
export function now(): number {
  return Date.now() + offset;
}

/** Ticks every second to re-render relative times. */
export const clockTick = new Store(0);
setInterval(() => clockTick.set(Date.now()), 1000);
