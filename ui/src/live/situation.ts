import { isStranger } from "../api/client";
import { second, setClock } from "../base/clock";
import { Store, useStore } from "../base/store";
import { follow, type News } from "./follow";
import { judge, type Verdict } from "./verdict";

/** The latest value of each field received from the stream. */
export const heard = new Store<News>({});
const opened = Date.now();

function take(news: News): void {
  if (news.beat) setClock(news.beat.at, news.beat.here);
  if (news.refusal?.status === 401) isStranger.set(true);
  heard.set({ ...heard.get(), refusal: undefined, ...news });
}

/** Fallback without a shared worker: each tab opens its own stream while it is visible. */
function alone(): void {
  let stream = new AbortController();
  const look = () => {
    stream.abort();
    stream = new AbortController();
    if (!document.hidden) void follow(stream.signal, take);
  };
  document.addEventListener("visibilitychange", look);
  look();
}

/** Subscribes to the situation for the lifetime of the page. */
export function connect(): void {
  try {
    const worker = new SharedWorker(new URL("./worker.ts", import.meta.url), { type: "module" });
    const join = () => worker.port.postMessage("join");
    worker.onerror = alone;
    worker.port.onmessage = ({ data }) => take(data);
    addEventListener("pagehide", () => worker.port.postMessage("leave"));
    addEventListener("pageshow", ({ persisted }) => persisted && join());
    join();
  } catch {
    alone();
  }
}

/** Returns the overall status. It is recomputed every second, because data goes stale without any event. */
export function useVerdict(): Verdict {
  useStore(second);
  return judge(useStore(heard), Date.now(), opened);
}
