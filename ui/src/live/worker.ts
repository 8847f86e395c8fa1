// Shared worker that holds one stream for all tabs. Over HTTP/1.1, browsers allow six connections per host, so a
// seventh tab with its own stream would hang.

import { type StreamUpdate, streamSituation } from "./stream";

const tabs = new Set<MessagePort>();
let stream = new AbortController();

/** Reconnects for each new tab, which needs a full snapshot and may belong to a different user. */
function restart(): void {
  stream.abort();
  stream = new AbortController();
  void streamSituation(stream.signal, (update: StreamUpdate) => {
    for (const tab of tabs) tab.postMessage(update);
  });
}

addEventListener("connect", (event) => {
  for (const tab of (event as MessageEvent).ports) {
    tab.onmessage = ({ data }) => {
      if (data === "leave") tabs.delete(tab);
      else if (tabs.add(tab)) restart();
    };
  }
});
