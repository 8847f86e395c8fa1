import { useMemo, useState } from "react";
import { useLocation } from "wouter";
import { ApiError, send, withTimeout, write } from "../../api/client";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { download } from "../../base/download";
import { persistedStore, useStore } from "../../base/store";
import { Heading, Hint, QueryView, Warning } from "../../components/layout";
import { TimeRangePicker } from "../../components/timeRange";
import { runAction } from "../../components/toasts";
import { type DashboardModel, type Panel, pathOf, save, UNSAVED_ETAG } from "./model";
import { PanelDialog } from "./PanelDialog";
import { Panels } from "./Panels";
import { TEMPLATES } from "./templates";
import { VariableBar } from "./VariableBar";
import { scopeOf } from "./variables";

interface Version {
  board: DashboardModel;
  tag: string;
  /** The file that owns the dashboard, which makes it read-only. */
  declaredIn?: string | null;
}

/** Unsaved edits by path, as JSON. They survive navigation and the redirect that renews an SSO session. */
const drafts = persistedStore("drafts", "{}", "sessionStorage");
const NEW_PANEL: Panel = { title: "", kind: "line", width: 6, queries: [] };
/** Strips the `W/` prefix that compressing proxies add to the ETag. */
const etagOf = (response: Response) => response.headers.get("etag")?.replace("W/", "") ?? UNSAVED_ETAG;

async function read(name: string, signal: AbortSignal): Promise<Version> {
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
    return { board: { title: template.title, panels: template.panels }, tag: UNSAVED_ETAG };
  }
}

function exportBoard(name: string, { scope, ...board }: DashboardModel): void {
  download(`${name}.json`, JSON.stringify(board, null, 2), "application/json");
}

function DashboardEditor({ board, change }: { board: DashboardModel; change: (board: DashboardModel) => void }) {
  const [open, setOpen] = useState<number>();
  const { panels } = board;
  const set = (changed: Panel[]) => change({ ...board, panels: changed });
  const move = (from: number, to: number) =>
    set(panels.toSpliced(from, 1).toSpliced(Math.max(0, to), 0, panels[from] ?? NEW_PANEL));
  const tools = (index: number) =>
    Object.entries({
      "Move up": () => move(index, index - 1),
      "Move down": () => move(index, index + 1),
      Edit: () => setOpen(index),
      Remove: () => set(panels.toSpliced(index, 1)),
    }).map(([name, onClick]) => (
      <button key={name} type="button" className="plain" onClick={onClick}>
        {name}
      </button>
    ));
  return (
    <>
      <div className="tools">
        <input
          aria-label="Title"
          value={board.title}
          maxLength={200}
          onChange={({ target }) => change({ ...board, title: target.value })}
        />
        <button type="button" onClick={() => setOpen(panels.length)}>
          Add panel…
        </button>
      </div>
      <VariableBar variables={board.variables ?? []}>
        {(variables) => (
          <>
            <Panels panels={panels} variables={variables} tools={tools} />
            {open !== undefined && (
              <PanelDialog
                panel={panels[open] ?? NEW_PANEL}
                scope={scopeOf(variables)}
                onApply={(panel) => set(panels.toSpliced(open, 1, panel))}
                close={() => setOpen(undefined)}
              />
            )}
          </>
        )}
      </VariableBar>
    </>
  );
}

export default function Dashboard({ name }: { name: string }) {
  const query = useQuery(pathOf(name), 60, { load: (signal) => read(name, signal) });
  const [{ canWrite, canWriteAll }, [, navigate], draftsJson, saved] = [
    usePermissions(),
    useLocation(),
    useStore(drafts),
    query.data,
  ];
  const draft: Version | undefined = useMemo(() => JSON.parse(draftsJson)[pathOf(name)], [draftsJson, name]);
  const setDraft = (version?: Version) =>
    drafts.set(JSON.stringify({ ...JSON.parse(drafts.get()), [pathOf(name)]: version }));
  const declaredIn = saved?.declaredIn;
  const hasConflict = draft && saved && !declaredIn && draft.tag !== saved.tag;
  const isTemplate = Object.hasOwn(TEMPLATES, name);
  // All teams share a template's name, so one team must not replace it.
  const canChange = isTemplate && !saved?.board.scope ? canWriteAll : canWrite;
  const saveDraft = async ({ board, tag }: Version) => {
    const response = await save(name, board, tag);
    const since: Version | undefined = JSON.parse(drafts.get())[pathOf(name)];
    // Edits made while the request was in flight remain a draft.
    const isSame = !since || JSON.stringify(since.board) === JSON.stringify(board);
    setDraft(isSame ? undefined : { board: since.board, tag: etagOf(response) });
    return { text: "Dashboard saved." };
  };
  const remove = async ({ board }: Version) => {
    await write("DELETE", pathOf(name));
    setDraft(undefined);
    if (!isTemplate) navigate("/dashboards");
    return {
      text: isTemplate ? "Dashboard reset to its template." : "Dashboard deleted.",
      undo: () => save(name, board, UNSAVED_ETAG),
    };
  };
  const buttons: [string, unknown, () => void][] = [
    ["Export", saved, () => saved && exportBoard(name, (draft ?? saved).board)],
    ["Edit", !draft && saved && canChange && !declaredIn, () => setDraft(saved)],
    [
      isTemplate ? "Reset to template" : "Delete",
      draft && !declaredIn && saved?.tag !== UNSAVED_ETAG,
      () => saved && runAction(() => remove(saved)),
    ],
    ["Discard", draft, () => setDraft(undefined)],
    ["Save", draft && !hasConflict && !declaredIn, () => draft && runAction(() => saveDraft(draft))],
    ["Overwrite", hasConflict, () => hasConflict && runAction(() => saveDraft({ ...draft, tag: saved.tag }))],
  ];
  return (
    <>
      <Heading title={(draft ?? saved)?.board.title || name}>
        <TimeRangePicker />
        {buttons
          .filter(([, isShown]) => isShown)
          .map(([label, , onClick]) => (
            <button key={label} type="button" className={label === "Save" ? "primary" : undefined} onClick={onClick}>
              {label}
            </button>
          ))}
      </Heading>
      {declaredIn && (
        <Hint>
          This dashboard is read-only here. Change it where it is declared: <code>{declaredIn}</code>
        </Hint>
      )}
      {declaredIn && draft && <Warning>Your changes cannot be saved. Export or discard them.</Warning>}
      {hasConflict && (
        <Warning>
          Someone else saved this dashboard while you were editing it. Overwrite their changes or discard yours.
        </Warning>
      )}
      {draft ? (
        <DashboardEditor board={draft.board} change={(board) => setDraft({ ...draft, board })} />
      ) : (
        <QueryView query={query}>
          {({ board }) => (
            <VariableBar variables={board.variables ?? []}>
              {(variables) => <Panels panels={board.panels} variables={variables} />}
            </VariableBar>
          )}
        </QueryView>
      )}
    </>
  );
}
