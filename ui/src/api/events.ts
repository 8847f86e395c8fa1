// Server-sent events over `fetch`, because `EventSource` hides status codes and does not reconnect after a 503.

import { send } from "./client";

export interface Told {
  name: string;
  id?: string;
  data: string;
}

/** Splits a buffer into its complete events and the unparsed remainder. */
export function split(text: string): [Told[], string] {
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
export async function listen(path: string, patience: number, stop: AbortSignal, take: (told: Told) => void) {
  const over = new AbortController();
  let timer = setTimeout(() => over.abort(), patience);
  try {
    const answer = await send(path, { signal: AbortSignal.any([stop, over.signal]) });
    const reader = answer.body?.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (let piece = await reader?.read(); piece && !piece.done; piece = await reader?.read()) {
      clearTimeout(timer);
      timer = setTimeout(() => over.abort(), patience);
      const [events, more] = split(rest + piece.value);
      rest = more;
      events.forEach(take);
    }
  } finally {
    clearTimeout(timer);
    over.abort();
  }
}

/** Waits with exponential backoff. Jitter keeps browsers from all reconnecting at once. */
export function pause(failures: number): Promise<void> {
  const longest = Math.min(8000, 500 * 2 ** failures);
  return new Promise((done) => setTimeout(done, longest * (0.5 + Math.random() / 2)));
}
