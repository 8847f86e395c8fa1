import { useMemo, useState } from "react";
import { useLocation } from "wouter";
import { bounded, Failure, send, write } from "../../api/client";
import { useRights } from "../../api/session";
import { useAsk } from "../../api/useAsk";
import { setting, useStore } from "../../base/store";
import { Answer, Heading, Quiet, Trouble } from "../../parts/layout";
import { act } from "../../parts/notices";
import { TimeChoice } from "../../parts/period";
import { type Board, type Panel, pathOf, save, UNSAVED } from "./board";
import { PanelDialog } from "./PanelDialog";
import { PanelView } from "./PanelView";
import { TEMPLATES } from "./templates";

interface Version {
  board: Board;
  tag: string;
}

/** Unsaved edits by path, as JSON. They survive navigation and the redirect that renews an SSO session. */
const drafts = setting("drafts", "{}", "sessionStorage");
const NEW: Panel = { title: "", kind: "line", width: 6, queries: [] };
/** Strips the `W/` prefix that compressing proxies add to the ETag. */
const tagOf = (answer: Response) => answer.headers.get("etag")?.replace("W/", "") ?? UNSAVED;

async function read(name: string, signal: AbortSignal): Promise<Version> {
  try {
    const answer = await send(pathOf(name), { signal: bounded(signal) });
    return { board: await answer.json(), tag: tagOf(answer) };
  } catch (error) {
    const template = Object.hasOwn(TEMPLATES, name) ? TEMPLATES[name] : undefined;
    if (!template || !(error instanceof Failure) || error.status !== 404) throw error;
    return { board: { title: template.title, panels: template.panels }, tag: UNSAVED };
  }
}

function download(name: string, board: Board): void {
  const href = URL.createObjectURL(new Blob([JSON.stringify(board, null, 2)], { type: "application/json" }));
  Object.assign(document.createElement("a"), { href, download: `${name}.json` }).click();
  URL.revokeObjectURL(href);
}

function Editing({ board, change }: { board: Board; change: (board: Board) => void }) {
  const [open, setOpen] = useState<number>();
  const { panels } = board;
  const set = (changed: Panel[]) => change({ ...board, panels: changed });
  const move = (from: number, to: number) =>
    set(panels.toSpliced(from, 1).toSpliced(Math.max(0, to), 0, panels[from] ?? NEW));
  const tools = (place: number) =>
    Object.entries({
      "Move up": () => move(place, place - 1),
      "Move down": () => move(place, place + 1),
      Edit: () => setOpen(place),
      Remove: () => set(panels.toSpliced(place, 1)),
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
      <Panels panels={panels} tools={tools} />
      {open !== undefined && (
        <PanelDialog
          panel={panels[open] ?? NEW}
          keep={(panel) => set(panels.toSpliced(open, 1, panel))}
          close={() => setOpen(undefined)}
        />
      )}
    </>
  );
}

function Panels({ panels, tools }: { panels: Panel[]; tools?: (place: number) => React.ReactNode }) {
  if (panels.length === 0) return <Quiet>This dashboard has no panels yet.</Quiet>;
  return (
    <div className="panels">
      {panels.map((panel, place) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: panels have no id
        <PanelView key={place} panel={panel} tools={tools?.(place)} />
      ))}
    </div>
  );
}

export default function Dashboard({ name }: { name: string }) {
  const asked = useAsk(pathOf(name), 60, { load: (signal) => read(name, signal) });
  const [{ mayChangeAll }, [, navigate], kept, saved] = [useRights(), useLocation(), useStore(drafts), asked.data];
  const draft: Version | undefined = useMemo(() => JSON.parse(kept)[pathOf(name)], [kept, name]);
  const setDraft = (version?: Version) =>
    drafts.set(JSON.stringify({ ...JSON.parse(drafts.get()), [pathOf(name)]: version }));
  const isOvertaken = draft && saved && draft.tag !== saved.tag;
  const isTemplate = Object.hasOwn(TEMPLATES, name);
  const keep = async ({ board, tag }: Version) => {
    const answer = await save(name, board, tag);
    const since: Version | undefined = JSON.parse(drafts.get())[pathOf(name)];
    // Edits made while the request was in flight remain a draft.
    const isSame = !since || JSON.stringify(since.board) === JSON.stringify(board);
    setDraft(isSame ? undefined : { board: since.board, tag: tagOf(answer) });
    return { text: "Dashboard saved." };
  };
  const remove = async ({ board }: Version) => {
    await write("DELETE", pathOf(name));
    setDraft(undefined);
    if (!isTemplate) navigate("/dashboards");
    return {
      text: isTemplate ? "Dashboard reset to its template." : "Dashboard deleted.",
      undo: () => save(name, board, UNSAVED),
    };
  };
  const buttons: [string, unknown, () => void][] = [
    ["Export", saved, () => saved && download(name, (draft ?? saved).board)],
    ["Edit", !draft && saved && mayChangeAll, () => setDraft(saved)],
    [
      isTemplate ? "Reset to template" : "Delete",
      draft && saved?.tag !== UNSAVED,
      () => saved && act(() => remove(saved)),
    ],
    ["Discard", draft, () => setDraft(undefined)],
    ["Save", draft && !isOvertaken, () => draft && act(() => keep(draft))],
    ["Overwrite", isOvertaken, () => isOvertaken && act(() => keep({ ...draft, tag: saved.tag }))],
  ];
  return (
    <>
      <Heading title={(draft ?? saved)?.board.title || name}>
        <TimeChoice />
        {buttons
          .filter(([, isShown]) => isShown)
          .map(([label, , onClick]) => (
            <button key={label} type="button" className={label === "Save" ? "primary" : undefined} onClick={onClick}>
              {label}
            </button>
          ))}
      </Heading>
      {isOvertaken && (
        <Trouble>
          Someone else saved this dashboard while you were editing it. Overwrite their changes or discard yours.
        </Trouble>
      )}
      {draft ? (
        <Editing board={draft.board} change={(board) => setDraft({ ...draft, board })} />
      ) : (
        <Answer to={asked}>{({ board }) => <Panels panels={board.panels} />}</Answer>
      )}
    </>
  );
}
