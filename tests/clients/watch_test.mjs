// Watches a node through a proxy that rejects two requests and then interrupts the first stream.
// Usage: node watch_test.mjs SERVER
import assert from "node:assert/strict";
import { createServer, request } from "node:http";
import { watch } from "../../deploy/examples/watch.mjs";

const server = process.argv[2];
const cursors = [];

const proxy = createServer((incoming, response) => {
  cursors.push(incoming.headers["last-event-id"] ?? null);
  if (cursors.length <= 2) {
    response.writeHead(cursors.length === 1 ? 503 : 429, { "Retry-After": "1" }).end("{}");
    return;
  }
  const { headers, url } = incoming;
  const upstream = request(server + url, { headers }, (upstreamResponse) => {
    response.writeHead(upstreamResponse.statusCode, upstreamResponse.headers);
    upstreamResponse.on("error", () => response.destroy()).pipe(response);
    if (cursors.length === 3) upstreamResponse.on("data", (bytes) => bytes.includes("event: synced") && setTimeout(() => response.destroy(), 200));
  });
  upstream.on("error", () => response.destroy()).end();
  response.on("close", () => upstream.destroy());
});
await new Promise((ready) => proxy.listen(0, "127.0.0.1", ready));

const stop = new AbortController();
const kinds = [];
try {
  for await (const event of watch(`http://127.0.0.1:${proxy.address().port}`, { signal: stop.signal, name: "sh" })) {
    // The resource's first check may update it at any time.
    if (event.kind !== "updated") kinds.push(event.kind);
    // After reconnecting, a bookmark confirms that no event was missed.
    if (event.kind === "bookmark") break;
  }
} finally {
  stop.abort();
  proxy.close();
  proxy.closeAllConnections();
}
assert.deepEqual(kinds, ["snapshot", "synced", "bookmark"]);
assert.deepEqual(cursors.slice(0, 3), [null, null, null]);
assert.ok(cursors[3], "the client must reconnect with its last cursor");

await assert.rejects(async () => {
  for await (const event of watch(server, { no_such_filter: "1" })) kinds.push(event);
}, /unknown parameter/);
console.log("ok");
