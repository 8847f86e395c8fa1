// Watches the resources of a Bellwether cluster over REST, and reconnects after every interruption.
//
// Unlike a browser's EventSource, it also retries after a 429, 503 or 410 response.
// `watch` works in browsers and in Node.js 18 or newer, where this file also runs as a script:
//
//     node watch.mjs http://127.0.0.1:7420 'health_status=CRITICAL&labels=team=shop'

export async function* watch(server, { signal, ...filters } = {}) {
  let cursor = null;
  for (;;) {
    let pause = 2_000;
    try {
      const query = new URLSearchParams(filters);
      const response = await fetch(`${server}/api/v1/infrastructure/watch?${query}`, {
        headers: cursor ? { "Last-Event-ID": cursor } : {},
        signal,
      });
      if (response.ok) {
        for await (const event of events(response.body)) {
          cursor = event.id ?? cursor;
          yield event;
        }
      } else if (response.status === 410) {
        cursor = null; // the cursor has expired: start over with a full snapshot
        pause = 0;
      } else if (response.status === 429 || response.status >= 500) {
        pause = 1_000 * (Number(response.headers.get("Retry-After")) || 2);
      } else {
        const problem = await response.json().catch(() => ({}));
        throw Object.assign(new Error(problem.detail ?? `status ${response.status}`), { isFinal: true });
      }
    } catch (error) {
      if (error.isFinal || signal?.aborted) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, pause));
  }
}

async function* events(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let text = ""; ; ) {
      const { done, value } = await reader.read();
      if (done) return;
      const blocks = (text + value).split("\n\n");
      text = blocks.pop();
      for (const block of blocks) {
        const field = (name) => block.match(new RegExp(`^${name}: (.*)$`, "m"))?.[1];
        if (field("data")) yield { kind: field("event"), id: field("id"), data: JSON.parse(field("data")) };
      }
    }
  } finally {
    await reader.cancel(); // leaving the loop closes the connection
  }
}

if (globalThis.process?.argv[1]?.endsWith("/watch.mjs")) {
  const [server = "http://127.0.0.1:7420", filters] = process.argv.slice(2);
  for await (const { kind, data } of watch(server, Object.fromEntries(new URLSearchParams(filters)))) {
    if (data.resource_id) console.log(kind, data.resource_id, data.health_status, data.reason);
  }
}
