import { ApiError } from "../api/client";
import { backoff, listen } from "../api/events";
import type { Situation } from "../api/types";

/** An update from the node's situation stream. */
export interface StreamUpdate {
  /** Absent if unchanged. */
  situation?: Situation;
  /** The latest heartbeat: the node's time, the browser's time and the age of the data, in milliseconds. */
  heartbeat?: { at: number; receivedAt: number; age: number };
  /** Set if the node rejected the request. */
  rejection?: { status: number; message: string };
}

/** The node sends a heartbeat every second. */
const IDLE_TIMEOUT = 12_000;

/** Streams the situation and reconnects with backoff, until aborted or rejected with 401 or 403. */
export async function streamSituation(stop: AbortSignal, onUpdate: (update: StreamUpdate) => void): Promise<void> {
  for (let failures = 0; !stop.aborted; await backoff(failures++)) {
    try {
      await listen("/api/v1/dashboard/situation/watch", IDLE_TIMEOUT, stop, ({ name, data }) => {
        const { at, age_ms, ...situation } = JSON.parse(data);
        const heartbeat = { at: Date.parse(at), receivedAt: Date.now(), age: age_ms };
        failures = 0;
        onUpdate(name === "situation" ? { situation, heartbeat } : { heartbeat });
      });
    } catch (error) {
      if (!(error instanceof ApiError) || error.status === 0) continue;
      onUpdate({ rejection: { status: error.status, message: error.message } });
      if (error.status === 401 || error.status === 403) return;
    }
  }
}
