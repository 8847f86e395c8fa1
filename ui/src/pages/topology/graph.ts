// Selects and lays out the boxes of the topology graph. Similar siblings collapse into one box, so that a fleet of any
// size fits on screen.

import { type DiscoveredDependency, HEALTH_STATUSES, type Health, type ListedResource } from "../../api/types";
import { distinctName } from "../../base/format";

/**
 * Larger groups of siblings with the same type and health collapse into one box. The second limit applies if they or
 * their dependents are unhealthy.
 */
const [MAX_SIBLINGS, MAX_UNHEALTHY_SIBLINGS] = [3, 8];
/** Maximum number of resources shown for an expanded group. */
const MAX_EXPANDED = 60;
/** Maximum number of discovered links whose ends are kept out of collapsed groups. */
const MAX_PINNED_LINKS = 25;
export const MAX_BOXES = 400;

export interface Positioned {
  /** A resource id, or the key of a collapsed group. */
  key: string;
  parents: string[];
  column: number;
  line: number;
}

export interface Box extends Positioned {
  health: Health;
  type: string;
  name: string;
  /** Size of the collapsed group. Absent for a single resource. */
  siblings?: number;
  /** True if the group is healthy but has unhealthy dependents. */
  hasUnhealthyDependents?: boolean;
  /** The parents that were discovered from connections and are not declared. */
  discovered: string[];
}

/** A resource whose `depends_on` may include discovered links, which are then also listed in `discovered`. */
export type GraphRow = ListedResource & { discovered?: string[] };
export type Children = Map<string, GraphRow[]>;

export function childrenOf(rows: GraphRow[]): Children {
  const children: Children = new Map();
  for (const row of rows) {
    for (const parent of row.depends_on) children.get(parent)?.push(row) ?? children.set(parent, [row]);
  }
  return children;
}

/** Returns the start nodes and all nodes reachable from them. */
export function reachable(first: Iterable<string>, next: (id: string) => string[]): Set<string> {
  const all = new Set(first);
  for (const id of all) for (const other of next(id)) all.add(other);
  return all;
}

export interface Fleet {
  rows: GraphRow[];
  byId: ReadonlyMap<string, GraphRow>;
  children: Children;
  /** Resources that are not collapsed: the ends of suggested and accepted links, and their dependencies. */
  pinned?: ReadonlySet<string>;
}

/** Adds discovered links to the rows, except those that would close a cycle, which has no root to be drawn from. */
export function withDiscovered(rows: ListedResource[], links: DiscoveredDependency[]): Fleet {
  const byId = new Map<string, GraphRow>(rows.map((row) => [row.resource_id, row]));
  const parents = (id: string) => byId.get(id)?.depends_on ?? [];
  for (const { client, server } of links) {
    const [row, parent] = [byId.get(client.resource_id ?? ""), server.resource_id ?? ""];
    if (!row || !byId.has(parent) || row.depends_on.includes(parent)) continue;
    // A host does not depend on a service that runs on it.
    if (row.resource_id === server.host_id) continue;
    if (reachable([parent], parents).has(row.resource_id)) continue;
    const discovered = [...(row.discovered ?? []), parent];
    byId.set(row.resource_id, { ...row, depends_on: [...row.depends_on, parent], discovered });
  }
  const all = [...byId.values()];
  const actionable = links.filter(({ status }) => status === "suggested" || status === "declared");
  const ends = actionable.slice(0, MAX_PINNED_LINKS).flatMap(({ client, server }) => [client, server]);
  const pinned = reachable(
    ends.flatMap((end) => end.resource_id ?? []),
    parents,
  );
  return { rows: all, byId, children: childrenOf(all), pinned };
}

/** Lays out the graph around `root`, or the whole graph if `root` is null. An outline has one box per line. */
export function layoutGraph(
  { rows, byId, children, pinned }: Fleet,
  root: string | null,
  opened: ReadonlySet<string>,
  isOutline = false,
): Box[] {
  const parents = (id: string) => byId.get(id)?.depends_on.filter((parent) => byId.has(parent)) ?? [];
  const unhealthy = rows.filter((row) => row.health_status !== "HEALTHY").map((row) => row.resource_id);
  const [unhealthyPaths, byKey, open] = [reachable(unhealthy, parents), new Map<string, Box>(), [] as string[]];
  const add = (key: string, row: ListedResource, more: Partial<Box>) => {
    const box = {
      key,
      health: row.health_status,
      type: row.resource_type,
      name: distinctName(row.resource_id, row.name),
      parents: [],
      discovered: [],
      column: 0,
      line: 0,
      ...more,
    };
    if (byKey.size < MAX_BOXES) byKey.set(key, box);
  };
  // Skip transitive edges: if a pod depends on its node and its cluster, and the node on that cluster, only the pod's
  // edge to the node is drawn. A discovered link replaces no other edge.
  const declares = (row: GraphRow | undefined, id: string) =>
    row?.depends_on.includes(id) && !row.discovered?.includes(id);
  const isDirect = (row: GraphRow, parent: string) =>
    row.depends_on.length < 2 ||
    !row.depends_on.some((other) => declares(byId.get(other), parent) && declares(row, other));
  const one = (row: GraphRow) =>
    add(row.resource_id, row, {
      parents: row.depends_on.filter((id) => isDirect(row, id)),
      discovered: row.discovered ?? [],
    });
  const place = (parent: string, all: GraphRow[]) => {
    const groups = new Map<string, GraphRow[]>();
    for (const row of all.filter((row) => !byKey.has(row.resource_id) && isDirect(row, parent))) {
      if (pinned?.has(row.resource_id)) {
        one(row);
        open.push(row.resource_id);
        continue;
      }
      const key = `${unhealthyPaths.has(row.resource_id) ? "!" : "~"}${HEALTH_STATUSES.indexOf(row.health_status)} ${row.resource_type} ${parent}${row.discovered?.includes(parent) ? " discovered" : ""}`;
      groups.get(key)?.push(row) ?? groups.set(key, [row]);
    }
    for (const [key, group] of [...groups].sort(([a], [b]) => (a < b ? -1 : 1))) {
      const isFew = group.length <= (key.startsWith("!") ? MAX_UNHEALTHY_SIBLINGS : MAX_SIBLINGS);
      const shown = group.slice(
        0,
        isFew || opened.has(key) || (parent === root && group.length <= MAX_EXPANDED / 3) ? MAX_EXPANDED : 0,
      );
      shown.forEach(one);
      open.push(...shown.map((row) => row.resource_id));
      const rest = group[shown.length];
      if (rest)
        add(key, rest, {
          siblings: group.length - shown.length,
          parents: [parent],
          discovered: rest.discovered?.filter((id) => id === parent) ?? [],
          hasUnhealthyDependents: key.startsWith("!") && rest.health_status === "HEALTHY",
        });
    }
  };
  if (root === null) {
    place(
      "",
      rows.filter(({ resource_id: id }) => children.has(id) && parents(id).length === 0),
    );
  } else {
    for (const id of reachable([root], parents)) for (const row of [byId.get(id) ?? []].flat()) one(row);
    open.push(root);
  }
  for (const id of open) if (byKey.size < MAX_BOXES) place(id, children.get(id) ?? []);
  for (const box of byKey.values()) box.parents = box.parents.filter((parent) => byKey.has(parent));
  return assignPositions(byKey, isOutline);
}

/** Deterministic layout: the column is the longest path from a root, and lines follow the tree of nearest parents. */
export function assignPositions<T extends Positioned>(byKey: Map<string, T>, isOutline: boolean): T[] {
  const [all, done] = [[...byKey.values()], new Set<T>()];
  const parents = (box: T) => box.parents.flatMap((key) => byKey.get(key) ?? []);
  const column = (box: T): number => {
    // Visiting each box only once ends the recursion on dependency cycles.
    if (!done.has(box) && done.add(box)) box.column = Math.max(-1, ...parents(box).map(column)) + 1;
    return box.column;
  };
  all.forEach(column);
  const nearest = new Map(all.map((box) => [box, parents(box).find((parent) => parent.column === box.column - 1)]));
  const lay = (box: T, line: number): number => {
    box.line = line;
    return Math.max(
      line + 1,
      all
        .filter((child) => nearest.get(child) === box)
        .reduce((free, child) => lay(child, free), line + Number(isOutline)),
    );
  };
  all.filter((box) => !nearest.get(box)).reduce((free, box) => lay(box, free), 0);
  return all.sort((a, b) => a.line - b.line || a.column - b.column);
}
