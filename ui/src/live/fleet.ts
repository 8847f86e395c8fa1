// All resources, for the pages that search them: a list, and then a watch from its cursor, so that nothing is missed.

import { useEffect } from "react";
import { bounded, Failure, INFRASTRUCTURE, send, why } from "../api/client";
import { listen, pause } from "../api/events";
import type { Labels, Listed } from "../api/types";
import { Store, useStore } from "../base/store";

const FIELDS = "resource_type,name,namespace,cluster_id,region,labels,health_status,health_since,reason,depends_on";
/** The node speaks every 15 s. */
const PATIENCE = 35_000;
/** The first page is for the first view. */
const [FIRST_PAGE, PAGE] = [500, 5000];

const CATCHING_UP = "Catching up on recent changes.";

export interface Row extends Listed {
  /** The id and the name, in lower case. */
  text: string;
}

export interface Fleet {
  /** By id. A row that changes is replaced. */
  rows: Row[];
  byId: ReadonlyMap<string, Row>;
  isWhole: boolean;
  /** Why it may be out of date. */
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

/** Changes come in bursts, and each showing searches all rows. */
function publishSoon(): void {
  timer ??= setTimeout(publish, byId.size > 10_000 ? 1000 : 200);
}

/** Many resources have the same labels: they share them. */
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
  // A first list is shown as it comes. A later one replaces the former as a whole.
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
        // A bookmark says that all up to now was told.
        if (name === "bookmark") [failures, trouble] = [0, undefined];
        if (listed.resource_id !== undefined || trouble !== fleet.get().trouble) publishSoon();
        if (name === "overflow") trouble = CATCHING_UP;
        cursor = id ?? cursor;
      });
    } catch (error) {
      if (stop.aborted) return;
      // The cursor is too old.
      if (error instanceof Failure && error.status === 410) cursor = undefined;
      trouble = cursor !== undefined && failures > 0 ? why(error) : CATCHING_UP;
      publishSoon();
    }
  }
}

let users = 0;
let keeping: AbortController | undefined;

/** The watch takes one of the browser's six connections: it is open only while somebody looks. */
function look(): void {
  const isWanted = users > 0 && !document.hidden;
  if (isWanted && !keeping) {
    keeping = new AbortController();
    void keep(keeping.signal);
  } else if (!isWanted && keeping) {
    keeping.abort();
    keeping = undefined;
    // So that it is not taken for now when it is shown again.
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
      // The next page may want it, too.
      setTimeout(look, 5000);
    };
  }, []);
  return useStore(fleet);
}
