// Which resources are drawn, and where. Like siblings are one box, so that a fleet of any size fits on a screen.

import type { Health, Listed } from "../../api/types";

/** More siblings of one type and health are one box; more are let be if there is trouble in them or below them. */
const [ALIKE, ALIKE_IN_TROUBLE] = [3, 8];
/** Of a box that was opened. */
const OPENED = 60;
export const MOST = 400;

export interface Box {
  /** A resource's id, or what names some siblings. */
  key: string;
  health: Health;
  type: string;
  /** Absent if it is one resource. */
  siblings?: number;
  parents: string[];
  column: number;
  line: number;
}

export type Children = Map<string, Listed[]>;

export function childrenOf(rows: Listed[]): Children {
  const children: Children = new Map();
  for (const row of rows) {
    for (const parent of row.depends_on) children.get(parent)?.push(row) ?? children.set(parent, [row]);
  }
  return children;
}

/** These, and all that can be reached from them. */
export function reached(first: Iterable<string>, next: (id: string) => string[]): Set<string> {
  const all = new Set(first);
  for (const id of all) for (const other of next(id)) all.add(other);
  return all;
}

export interface Fleet {
  rows: Listed[];
  byId: ReadonlyMap<string, Listed>;
  children: Children;
}

/** The boxes around a resource, or of all that have dependencies. */
export function boxes({ rows, byId, children }: Fleet, root: string | null, opened: ReadonlySet<string>): Box[] {
  const parents = (id: string) => byId.get(id)?.depends_on.filter((parent) => byId.has(parent)) ?? [];
  const unwell = rows.filter((row) => row.health_status !== "HEALTHY").map((row) => row.resource_id);
  const [troubled, found, open] = [reached(unwell, parents), new Map<string, Box>(), [] as string[]];
  const add = (key: string, row: Listed, more: Partial<Box>) => {
    const box = { key, health: row.health_status, type: row.resource_type, parents: [], column: 0, line: 0, ...more };
    if (found.size < MOST) found.set(key, box);
  };
  const one = (row: Listed) => add(row.resource_id, row, { parents: row.depends_on });
  const place = (parent: string, all: Listed[]) => {
    const groups = new Map<string, Listed[]>();
    for (const row of all.filter(({ resource_id }) => !found.has(resource_id))) {
      const key = `${troubled.has(row.resource_id) ? "!" : "~"} ${row.health_status} ${row.resource_type} ${parent}`;
      groups.get(key)?.push(row) ?? groups.set(key, [row]);
    }
    for (const [key, group] of [...groups].sort(([a], [b]) => (a < b ? -1 : 1))) {
      const isFew = group.length <= (key.startsWith("!") ? ALIKE_IN_TROUBLE : ALIKE);
      const shown = group.slice(0, isFew || opened.has(key) || parent === root ? OPENED : 0);
      shown.forEach(one);
      open.push(...shown.map((row) => row.resource_id));
      const rest = group[shown.length];
      if (rest) add(key, rest, { siblings: group.length - shown.length, parents: [parent] });
    }
  };
  if (root === null) {
    place(
      "",
      rows.filter(({ resource_id: id }) => children.has(id) && parents(id).length === 0),
    );
  } else {
    for (const id of reached([root], parents)) for (const row of [byId.get(id) ?? []].flat()) one(row);
    open.push(root);
  }
  for (const id of open) if (found.size < MOST) place(id, children.get(id) ?? []);
  for (const box of found.values()) box.parents = box.parents.filter((parent) => found.has(parent));
  return arranged(found);
}

/** Columns by the longest path, and each box as near to its parents as there is room: the same places every time. */
function arranged(found: Map<string, Box>): Box[] {
  const [all, done] = [[...found.values()], new Set<Box>()];
  const parents = (box: Box) => box.parents.flatMap((key) => found.get(key) ?? []);
  const column = (box: Box): number => {
    // Who is met again on the way is in a circle.
    if (!done.has(box) && done.add(box)) box.column = Math.max(-1, ...parents(box).map(column)) + 1;
    return box.column;
  };
  all.forEach(column);
  const wanted = (box: Box) => Math.max(0, ...parents(box).map(({ line }) => line));
  const last = Math.max(0, ...all.map((box) => box.column));
  for (let at = 0; at <= last; at++) {
    let free = 0;
    for (const box of all.filter((one) => one.column === at).sort((a, b) => wanted(a) - wanted(b))) {
      box.line = Math.max(free, wanted(box));
      free = box.line + 1;
    }
  }
  return all.sort((a, b) => a.column - b.column || a.line - b.line);
}
