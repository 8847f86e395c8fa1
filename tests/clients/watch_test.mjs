// Watches a node through a proxy that rejects two requests and then interrupts the first stream.
// Usage: node watch_test.mjs SERVER
import assert from "node:assert/strict";
import { createServer, request } from "node:http";
import { watch } from "../../deploy/examples/watch.mjs";

const server = process.argv[2];
const asked = [];

const gate = createServer((question, answer) => {
  asked.push(question.headers["last-event-id"] ?? null);
  if (asked.length <= 2) {
    answer.writeHead(asked.length === 1 ? 503 : 429, { "Retry-After": "1" }).end("{}");
    return;
  }
  const { headers, url } = question;
  const onward = request(server + url, { headers }, (found) => {
    answer.writeHead(found.statusCode, found.headers);
    found.on("error", () => answer.destroy()).pipe(answer);
    if (asked.length === 3) found.on("data", (bytes) => bytes.includes("event: synced") && setTimeout(() => answer.destroy(), 200));
  });
  onward.on("error", () => answer.destroy()).end();
  answer.on("close", () => onward.destroy());
});
await new Promise((ready) => gate.listen(0, "127.0.0.1", ready));

const stop = new AbortController();
const told = [];
try {
  for await (const event of watch(`http://127.0.0.1:${gate.address().port}`, { signal: stop.signal, name: "sh" })) {
    told.push(event.kind);
    // After reconnecting, a bookmark confirms that no event was missed.
    if (event.kind === "bookmark") break;
  }
} finally {
  stop.abort();
  gate.close();
  gate.closeAllConnections();
}
assert.deepEqual(told, ["snapshot", "synced", "bookmark"]);
assert.deepEqual(asked.slice(0, 3), [null, null, null]);
assert.ok(asked[3], "the client must reconnect with its last cursor");

await assert.rejects(async () => {
  for await (const event of watch(server, { no_such_filter: "1" })) told.push(event);
}, /unknown parameter/);
console.log("ok");
