// Client-side cache of all resources for the pages that search them. It lists them, then watches from the list's
// cursor, so that no change is missed.

import { useEffect } from "react";
import { bounded, Failure, INFRASTRUCTURE, send, why } from "../api/client";
import { listen, pause } from "../api/events";
import type { Labels, Listed } from "../api/types";
import { Store, useStore } from "../base/store";

const FIELDS = "resource_type,name,namespace,cluster_id,region,labels,health_status,health_since,reason,depends_on";
/** The node sends an event at least every 15 s. */
const PATIENCE = 35_000;
/** The first page is small so that it renders quickly. */
const [FIRST_PAGE, PAGE] = [500, 5000];

const CATCHING_UP = "Catching up on recent changes.";

export interface Row extends Listed {
  /** Lower-cased id and name, for searching. */
  text: string;
}

export interface Fleet {
  /** Sorted by id. Rows are replaced, never mutated. */
  rows: Row[];
  byId: ReadonlyMap<string, Row>;
  isWhole: boolean;
  /** The reason why the data may be out of date, if any. */
  trouble?: string;
}

const fleet = new Store<Fleet>({ rows: [], byId: new Map(), isWhole: false });
let byId = new Map<string, Row>();
let cursor: string | undefined;
let trouble: string | undefined;
let wasWhole = false;
let isSorted = true;
let timer: ReturnType<typeof setTimeout> | undefined;

function publish(): void {
  clearTimeout(timer);
  timer = undefined;
  if (!isSorted) byId = new Map([...byId].sort(([a], [b]) => (a < b ? -1 : 1)));
  isSorted = true;
  fleet.set({ rows: [...byId.values()], byId, isWhole: wasWhole, trouble });
}

/** Batches updates, because changes arrive in bursts and each render searches all rows. */
function publishSoon(): void {
  timer ??= setTimeout(publish, byId.size > 10_000 ? 1000 : 200);
}

/** Builds a row. Identical label sets are interned, because many resources share them. */
function rowOf(listed: Listed, known?: Map<string, Labels>): Row {
  const key = JSON.stringify(listed.labels);
  const labels = known?.get(key) ?? listed.labels;
  known?.set(key, labels);
  const { resource_id: id, name } = listed;
  const text = (id.includes(name) ? id : `${id} ${name}`).toLowerCase();
  return { ...listed, labels, text, reason: listed.health_status === "HEALTHY" ? "" : listed.reason };
}

async function list(stop: AbortSignal): Promise<void> {
  const [fresh, known] = [new Map<string, Row>(), new Map<string, Labels>()];
  // The initial list is rendered page by page. A relist replaces the cache only once it is complete.
  if (!wasWhole) byId = fresh;
  for (let next = `limit=${FIRST_PAGE}`; ; ) {
    const path = `${INFRASTRUCTURE}/resources?fields=${FIELDS}&consistency=stale&${next}`;
    const answer = await send(path, { signal: bounded(stop) });
    const page: Listed[] = await answer.json();
    stop.throwIfAborted();
    for (const listed of page) fresh.set(listed.resource_id, rowOf(listed, known));
    const token = answer.headers.get("link")?.match(/continue=([\w-]+)/)?.[1];
    if (!token) {
      [byId, cursor, trouble] = [fresh, answer.headers.get("bellwether-cursor") ?? undefined, undefined];
      wasWhole = true;
      return publish();
    }
    if (byId === fresh) (fresh.size <= FIRST_PAGE ? publish : publishSoon)();
    next = `limit=${PAGE}&continue=${token}`;
  }
}

async function keep(stop: AbortSignal): Promise<void> {
  for (let failures = 0; !stop.aborted; await pause(failures++)) {
    try {
      if (cursor === undefined) await list(stop);
      const path = `${INFRASTRUCTURE}/watch?fields=${FIELDS}&cursor=${encodeURIComponent(cursor ?? "")}`;
      await listen(path, PATIENCE, stop, ({ name, id, data }) => {
        const listed: Partial<Listed> = JSON.parse(data);
        if (listed.resource_id !== undefined) {
          isSorted &&= byId.has(listed.resource_id);
          if (name === "removed") byId.delete(listed.resource_id);
          else byId.set(listed.resource_id, rowOf(listed as Listed));
        }
        // A bookmark means that the watch has caught up.
        if (name === "bookmark") [failures, trouble] = [0, undefined];
        if (listed.resource_id !== undefined || trouble !== fleet.get().trouble) publishSoon();
        if (name === "overflow") trouble = CATCHING_UP;
        cursor = id ?? cursor;
      });
    } catch (error) {
      if (stop.aborted) return;
      // The cursor has expired, so list again.
      if (error instanceof Failure && error.status === 410) cursor = undefined;
      trouble = cursor !== undefined && failures > 0 ? why(error) : CATCHING_UP;
      publishSoon();
    }
  }
}

let users = 0;
let keeping: AbortController | undefined;

/** Runs the watch only while a visible page uses it, because it occupies one of the browser's six connections. */
function look(): void {
  const isWanted = users > 0 && !document.hidden;
  if (isWanted && !keeping) {
    keeping = new AbortController();
    void keep(keeping.signal);
  } else if (!isWanted && keeping) {
    keeping.abort();
    keeping = undefined;
    // Mark the cache stale, so that it does not look current when it is shown again.
    if (cursor !== undefined) trouble = CATCHING_UP;
    publish();
  }
}

export function useFleet(): Fleet {
  useEffect(() => {
    users += 1;
    document.addEventListener("visibilitychange", look);
    look();
    return () => {
      users -= 1;
      // Keep the watch open briefly, as the next page may need it too.
      setTimeout(look, 5000);
    };
  }, []);
  return useStore(fleet);
}
