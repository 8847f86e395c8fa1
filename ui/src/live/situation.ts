import { needsSignIn } from "../api/client";
import { clockTick, setClock } from "../base/clock";
import { Store, useStore } from "../base/store";
import { type OverallStatus, overallStatus } from "./status";
import { type StreamUpdate, streamSituation } from "./stream";

/** The latest value of each field received from the stream. */
export const liveState = new Store<StreamUpdate>({});
const openedAt = Date.now();

function applyUpdate(update: StreamUpdate): void {
  if (update.heartbeat) setClock(update.heartbeat.at, update.heartbeat.receivedAt);
  if (update.rejection?.status === 401) needsSignIn.set(true);
  liveState.set({ ...liveState.get(), rejection: undefined, ...update });
}

/** Fallback without a shared worker: each tab opens its own stream while it is visible. */
function connectWithoutWorker(): void {
  let stream = new AbortController();
  const restart = () => {
    stream.abort();
    stream = new AbortController();
    if (!document.hidden) void streamSituation(stream.signal, applyUpdate);
  };
  document.addEventListener("visibilitychange", restart);
  restart();
}

/** Subscribes to the situation for the lifetime of the page. */
export function connect(): void {
  try {
    const worker = new SharedWorker(new URL("./worker.ts", import.meta.url), { type: "module" });
    const join = () => worker.port.postMessage("join");
    worker.onerror = connectWithoutWorker;
    worker.port.onmessage = ({ data }) => applyUpdate(data);
    addEventListener("pagehide", () => worker.port.postMessage("leave"));
    addEventListener("pageshow", ({ persisted }) => persisted && join());
    join();
  } catch {
    connectWithoutWorker();
  }
}

/** Returns the overall status. It is recomputed every second, because data goes stale without any event. */
export function useOverallStatus(): OverallStatus {
  useStore(clockTick);
  return overallStatus(useStore(liveState), Date.now(), openedAt);
}
