import { Failure } from "../api/client";
import { listen, pause } from "../api/events";
import type { Situation } from "../api/types";

/** What was heard of the node. */
export interface News {
  /** Absent if it is as before. */
  situation?: Situation;
  /** When, by the node's clock and by this machine's. */
  beat?: { at: number; here: number; age: number };
  /** Why the node refuses to tell. */
  refusal?: { status: number; message: string };
}

/** The node speaks every second. */
const PATIENCE = 12_000;

/** Follows the situation until told to stop, or until the node asks for credentials. */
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
