// Cache of display names. Its cost depends on the ids that are on screen, never on the size of the fleet.

import { graphql } from "../api/client";
import { Store } from "../base/store";

/** A GraphQL document may have 256 opening brackets, and each id needs two. */
const BATCH_SIZE = 100;
/** More than any page shows at once. The oldest entries are evicted. */
const MAX_CACHED = 5000;
/** Time in milliseconds after which a name is requested again, because the resource may have been renamed. */
const MAX_AGE = 60_000;
/** Other text, such as the name of an alert, would make the node reject the whole batch. */
const RESOURCE_ID = /^[\w.:@-]{1,200}$/;

interface Entry {
  name?: string;
  requestedAt: number;
}

const cache = new Map<string, Entry>();
let queue: string[] = [];

const newLookup = () => (id: string) => cache.get(id)?.name ?? id;
/** Returns the name of a resource, or its id if the name is unknown. The function is replaced when a name changes. */
export const nameLookup = new Store(newLookup());

function put(id: string, name: string | undefined): void {
  cache.delete(id);
  cache.set(id, { name, requestedAt: Date.now() });
  for (const oldest of cache.keys()) {
    if (cache.size <= MAX_CACHED) break;
    cache.delete(oldest);
  }
}

export function cacheName(id: string, name: string): void {
  if (cache.get(id)?.name === name) return;
  put(id, name);
  nameLookup.set(newLookup());
}

async function flush(): Promise<void> {
  const ids = queue;
  queue = [];
  for (let start = 0; start < ids.length; start += BATCH_SIZE) {
    const fields = ids
      .slice(start, start + BATCH_SIZE)
      .map((id, n) => `r${n}: resource(id: "${id}", stale: true) { id name }`);
    try {
      const found = await graphql<Record<string, { id: string; name: string } | null>>(`{ ${fields.join(" ")} }`, {});
      for (const resource of Object.values(found)) if (resource) cacheName(resource.id, resource.name);
    } catch {
      // The ids stay on screen in place of the names, until a later render requests them again.
    }
  }
}

/** Requests the names that are missing or old. All calls of one render share a request. */
export function requestNames(ids: readonly string[]): void {
  for (const id of ids.slice(0, MAX_CACHED)) {
    const entry = cache.get(id);
    if (!RESOURCE_ID.test(id) || (entry && Date.now() - entry.requestedAt < MAX_AGE)) continue;
    put(id, entry?.name);
    if (queue.length === 0) setTimeout(flush);
    queue.push(id);
  }
}
