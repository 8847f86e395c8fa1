// Saved dashboards, and the drafts of those that are being edited.

import { ApiError, get, send, withTimeout } from "../../api/client";
import type { ListedDashboard } from "../../api/schemas";
import { persistedStore } from "../../base/store";
import { type DashboardModel, type Panel, pathOf, save, UNSAVED_ETAG, uniqueSlug } from "./model";
import { TEMPLATES } from "./templates";

export interface Version {
  board: DashboardModel;
  tag: string;
  /** The file that owns the dashboard, which makes it read-only. */
  declaredIn?: string | null;
}

/** Unsaved edits by path, as JSON. They survive navigation and the redirect that renews an SSO session. */
export const drafts = persistedStore("drafts", "{}", "sessionStorage");
/** Strips the `W/` prefix that compressing proxies add to the ETag. */
export const etagOf = (response: Response) => response.headers.get("etag")?.replace("W/", "") ?? UNSAVED_ETAG;

export async function readDashboard(name: string, signal?: AbortSignal): Promise<Version> {
  try {
    const response = await send(pathOf(name), { signal: withTimeout(signal) });
    // The response also has the name and version, which must not reach a save or an exported file.
    const { title, panels, variables, scope, declared_in } = await response.json();
    return {
      board: { title, panels, variables, scope: scope || undefined },
      tag: etagOf(response),
      declaredIn: declared_in,
    };
  } catch (error) {
    const template = Object.hasOwn(TEMPLATES, name) ? TEMPLATES[name] : undefined;
    if (!template || !(error instanceof ApiError) || error.status !== 404) throw error;
    return {
      board: { title: template.title, panels: template.panels, variables: template.variables },
      tag: UNSAVED_ETAG,
    };
  }
}

export const draftOf = (name: string, json = drafts.get()): Version | undefined => JSON.parse(json)[pathOf(name)];

/** Stores a draft, or discards it if `version` is undefined. */
export function storeDraft(name: string, version?: Version): void {
  drafts.set(JSON.stringify({ ...JSON.parse(drafts.get()), [pathOf(name)]: version }));
}

/** Saves a new dashboard, and returns its name. `selector` is the caller's. */
export async function createDashboard(board: DashboardModel, selector = ""): Promise<string> {
  const saved = await get<ListedDashboard[]>("/api/v1/dashboards");
  const taken = [...Object.keys(TEMPLATES), ...saved.map(({ name }) => name)];
  // The selector avoids the names of other teams' dashboards, which are not listed.
  const name = uniqueSlug(`${selector} ${board.title}`, taken);
  await save(name, board, UNSAVED_ETAG);
  return name;
}

/** Adds a panel at the end. If there is a draft, it gets the panel, because saving would conflict with it. */
export async function appendPanel(name: string, panel: Panel): Promise<{ isSaved: boolean }> {
  const draft = draftOf(name);
  const { board, tag } = draft ?? (await readDashboard(name));
  const extended: DashboardModel = { ...board, panels: [...board.panels, panel] };
  if (draft) storeDraft(name, { board: extended, tag });
  else await save(name, extended, tag);
  return { isSaved: !draft };
}
