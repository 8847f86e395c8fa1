// Server-sent events over `fetch`, because `EventSource` hides status codes and does not reconnect after a 503.

import { send } from "./client";

export interface ServerEvent {
  name: string;
  id?: string;
  data: string;
}

/** Splits a buffer into its complete events and the unparsed remainder. */
export function parseEvents(text: string): [ServerEvent[], string] {
  const blocks = text.split("\n\n");
  const rest = blocks.pop() ?? "";
  const events = blocks.flatMap((block) => {
    const field = (name: string) =>
      block
        .split("\n")
        .find((line) => line.startsWith(`${name}: `))
        ?.slice(name.length + 2);
    const name = field("event");
    return name ? [{ name, id: field("id"), data: field("data") ?? "" }] : [];
  });
  return [events, rest];
}

/** Passes each event to the callback until the stream ends. Throws if the stream fails or stays idle for too long. */
export async function listen(
  path: string,
  idleTimeout: number,
  stop: AbortSignal,
  onEvent: (event: ServerEvent) => void,
) {
  const controller = new AbortController();
  let timer = setTimeout(() => controller.abort(), idleTimeout);
  try {
    const response = await send(path, { signal: AbortSignal.any([stop, controller.signal]) });
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (let chunk = await reader?.read(); chunk && !chunk.done; chunk = await reader?.read()) {
      clearTimeout(timer);
      timer = setTimeout(() => controller.abort(), idleTimeout);
      const [events, more] = parseEvents(rest + chunk.value);
      rest = more;
      events.forEach(onEvent);
    }
  } finally {
    clearTimeout(timer);
    controller.abort();
  }
}

/** Waits with exponential backoff. Jitter keeps browsers from all reconnecting at once. */
export function backoff(failures: number): Promise<void> {
  const maxDelay = Math.min(8000, 500 * 2 ** failures);
  return new Promise((done) => setTimeout(done, maxDelay * (0.5 + Math.random() / 2)));
}
