import { Failure } from "../api/client";
import { listen, pause } from "../api/events";
import type { Situation } from "../api/types";

/** An update from the node's situation stream. */
export interface News {
  /** Absent if unchanged. */
  situation?: Situation;
  /** The latest heartbeat: the node's time, the browser's time and the age of the data, in milliseconds. */
  beat?: { at: number; here: number; age: number };
  /** Set if the node rejected the request. */
  refusal?: { status: number; message: string };
}

/** The node sends a heartbeat every second. */
const PATIENCE = 12_000;

/** Streams the situation and reconnects with backoff, until aborted or rejected with 401 or 403. */
export async function follow(stop: AbortSignal, tell: (news: News) => void): Promise<void> {
  for (let failures = 0; !stop.aborted; await pause(failures++)) {
    try {
      await listen("/api/v1/dashboard/situation/watch", PATIENCE, stop, ({ name, data }) => {
        const { at, age_ms, ...situation } = JSON.parse(data);
        const beat = { at: Date.parse(at), here: Date.now(), age: age_ms };
        failures = 0;
        tell(name === "situation" ? { situation, beat } : { beat });
      });
    } catch (error) {
      if (!(error instanceof Failure) || error.status === 0) continue;
      tell({ refusal: { status: error.status, message: error.message } });
      if (error.status === 401 || error.status === 403) return;
    }
  }
}
