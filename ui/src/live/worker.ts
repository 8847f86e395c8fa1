// One stream for all tabs: over HTTP/1.1 a browser has six connections to a host, and the seventh tab would hang.

import { follow, type News } from "./follow";

const tabs = new Set<MessagePort>();
let stream = new AbortController();

/** Each new tab begins it anew: its user may be another, and gets the whole situation at once. */
function begin(): void {
  stream.abort();
  stream = new AbortController();
  void follow(stream.signal, (news: News) => {
    for (const tab of tabs) tab.postMessage(news);
  });
}

addEventListener("connect", (event) => {
  for (const tab of (event as MessageEvent).ports) {
    tab.onmessage = ({ data }) => {
      if (data === "leave") tabs.delete(tab);
      else if (tabs.add(tab)) begin();
    };
  }
});
