// Client-side cache of all resources for the pages that search them. It lists them, then watches from the list's
// cursor, so that no change is missed.

import { useEffect } from "react";
import { ApiError, errorMessage, INFRASTRUCTURE, nextPage, send, withTimeout } from "../api/client";
import { backoff, listen } from "../api/events";
import type { Labels, ListedResource } from "../api/types";
import { Store, useStore } from "../base/store";

const FIELDS =
  "resource_type,name,namespace,cluster_id,region,labels,health_status,health_since,reason,reason_code," +
  "depends_on,depends_on_any,target";
/** The node sends an event at least every 15 s. */
const IDLE_TIMEOUT = 35_000;
/** The first page is small so that it renders quickly. */
const [FIRST_PAGE_SIZE, PAGE_SIZE] = [500, 5000];

const CATCHING_UP = "Catching up on recent changes.";

export interface Row extends ListedResource {
  /** The URL or address that is checked. */
  target?: string;
  /** Lower-cased id, name and target, for searching. */
  text: string;
}

export interface Fleet {
  /** Sorted by id. Rows are replaced, never mutated. */
  rows: Row[];
  byId: ReadonlyMap<string, Row>;
  isComplete: boolean;
  /** The reason why the data may be out of date, if any. */
  staleReason?: string;
}

const fleet = new Store<Fleet>({ rows: [], byId: new Map(), isComplete: false });
let byId = new Map<string, Row>();
let cursor: string | undefined;
let staleReason: string | undefined;
let wasComplete = false;
let isSorted = true;
let timer: ReturnType<typeof setTimeout> | undefined;

function publish(): void {
  clearTimeout(timer);
  timer = undefined;
  if (!isSorted) byId = new Map([...byId].sort(([a], [b]) => (a < b ? -1 : 1)));
  isSorted = true;
  fleet.set({ rows: [...byId.values()], byId, isComplete: wasComplete, staleReason });
}

/** Batches updates, because changes arrive in bursts and each render searches all rows. */
function publishSoon(): void {
  timer ??= setTimeout(publish, byId.size > 10_000 ? 1000 : 200);
}

/** Builds a row. Identical label sets are interned, because many resources share them. */
function toRow(listed: Omit<Row, "text">, known?: Map<string, Labels>): Row {
  const key = JSON.stringify(listed.labels);
  const labels = known?.get(key) ?? listed.labels;
  known?.set(key, labels);
  const { resource_id: id, name, target } = listed;
  const names = id.includes(name) ? id : `${id} ${name}`;
  const text = (target ? `${names} ${target}` : names).toLowerCase();
  // The pages draw and search both kinds of dependency alike.
  const depends_on = listed.depends_on_any
    ? [...new Set([...listed.depends_on, ...listed.depends_on_any])]
    : listed.depends_on;
  return { ...listed, labels, text, depends_on, reason: listed.health_status === "HEALTHY" ? "" : listed.reason };
}

async function list(stop: AbortSignal): Promise<void> {
  const [fresh, known] = [new Map<string, Row>(), new Map<string, Labels>()];
  // The initial list is rendered page by page. A relist replaces the cache only once it is complete.
  if (!wasComplete) byId = fresh;
  for (let next = `limit=${FIRST_PAGE_SIZE}`; ;) {
    const path = `${INFRASTRUCTURE}/resources?fields=${FIELDS}&consistency=stale&${next}`;
    const response = await send(path, { signal: withTimeout(stop) });
    const page: ListedResource[] = await response.json();
    stop.throwIfAborted();
    for (const listed of page) fresh.set(listed.resource_id, toRow(listed, known));
    const token = nextPage(response);
    if (!token) {
      [byId, cursor, staleReason] = [fresh, response.headers.get("bellwether-cursor") ?? undefined, undefined];
      wasComplete = true;
      return publish();
    }
    if (byId === fresh) (fresh.size <= FIRST_PAGE_SIZE ? publish : publishSoon)();
    next = `limit=${PAGE_SIZE}&continue=${token}`;
  }
}

async function listAndWatch(stop: AbortSignal): Promise<void> {
  for (let failures = 0; !stop.aborted; await backoff(failures++)) {
    try {
      if (cursor === undefined) await list(stop);
      const path = `${INFRASTRUCTURE}/watch?fields=${FIELDS}&cursor=${encodeURIComponent(cursor ?? "")}`;
      await listen(path, IDLE_TIMEOUT, stop, ({ name, id, data }) => {
        const listed: Partial<ListedResource> = JSON.parse(data);
        if (listed.resource_id !== undefined) {
          isSorted &&= byId.has(listed.resource_id);
          if (name === "removed") byId.delete(listed.resource_id);
          else byId.set(listed.resource_id, toRow(listed as ListedResource));
        }
        // A bookmark means that the watch has caught up.
        if (name === "bookmark") [failures, staleReason] = [0, undefined];
        if (listed.resource_id !== undefined || staleReason !== fleet.get().staleReason) publishSoon();
        if (name === "overflow") staleReason = CATCHING_UP;
        cursor = id ?? cursor;
      });
    } catch (error) {
      if (stop.aborted) return;
      // The cursor has expired, so list again.
      if (error instanceof ApiError && error.status === 410) cursor = undefined;
      staleReason = failures > 0 ? errorMessage(error) : CATCHING_UP;
      publishSoon();
    }
  }
}

let subscribers = 0;
let watchController: AbortController | undefined;

/** Runs the watch only while a visible page uses it, because it occupies one of the browser's six connections. */
function updateWatch(): void {
  const isWanted = subscribers > 0 && !document.hidden;
  if (isWanted && !watchController) {
    watchController = new AbortController();
    void listAndWatch(watchController.signal);
  } else if (!isWanted && watchController) {
    watchController.abort();
    watchController = undefined;
    // Mark the cache stale, so that it does not look current when it is shown again.
    if (cursor !== undefined) staleReason = CATCHING_UP;
    publish();
  }
}

export function useFleet(isEnabled = true): Fleet {
  useEffect(() => {
    if (!isEnabled) return;
    subscribers += 1;
    document.addEventListener("visibilitychange", updateWatch);
    updateWatch();
    return () => {
      subscribers -= 1;
      // Keep the watch open briefly, as the next page may need it too.
      setTimeout(updateWatch, 5000);
    };
  }, [isEnabled]);
  return useStore(fleet);
}
