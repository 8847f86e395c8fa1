import { Plus } from "lucide-react";
import { useMemo, useState } from "react";
import { useLocation } from "wouter";
import { write } from "../../api/client";
import type { Kind } from "../../api/objects";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { download } from "../../base/download";
import { useStore } from "../../base/store";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { FieldRow, TextField } from "../../components/fields";
import { Empty, Heading, Hint, QueryView, Warning } from "../../components/layout";
import { Menu } from "../../components/Menu";
import { DeletionPlan } from "../../components/objects/Plan";
import { TimeRangePicker } from "../../components/timeRange";
import { runAction, showToast } from "../../components/toasts";
import { type DashboardModel, type Panel, pathOf, save, UNSAVED_ETAG } from "./model";
import { PanelDialog } from "./PanelDialog";
import { Panels } from "./Panels";
import { draftOf, drafts, etagOf, readDashboard, storeDraft, type Version } from "./storage";
import { TEMPLATES } from "./templates";
import { VariableBar } from "./VariableBar";
import { scopeOf } from "./variables";

const DASHBOARDS: Kind = { plural: "dashboards", noun: "dashboard" };
const NEW_PANEL: Panel = { title: "", kind: "line", width: 6, queries: [] };

function exportBoard(name: string, { scope, ...board }: DashboardModel): void {
  download(`${name}.json`, JSON.stringify(board, null, 2), "application/json");
}

function NoPanels({ add }: { add?: () => void }) {
  const button = add && (
    <button type="button" className="primary" onClick={add}>
      <Plus /> Add panel
    </button>
  );
  return (
    <div className="card">
      <Empty title="No panels yet" action={button}>
        A panel shows a query as a chart, a heatmap, a number, a gauge or a table.
      </Empty>
    </div>
  );
}

interface EditorProps {
  board: DashboardModel;
  change: (board: DashboardModel) => void;
  /** The index of the panel whose form is open. One past the last adds a panel. */
  open?: number;
  setOpen: (index?: number) => void;
}

function DashboardEditor({ board, change, open, setOpen }: EditorProps) {
  const { panels } = board;
  const set = (changed: Panel[]) => change({ ...board, panels: changed });
  const move = (from: number, to: number) =>
    set(panels.toSpliced(from, 1).toSpliced(Math.max(0, to), 0, panels[from] ?? NEW_PANEL));
  const tools = (index: number) => {
    const subject = `panel ${panels[index]?.title || index + 1}`;
    // The form moves a panel that has a position.
    const canMove = !panels[index]?.position || panels[index].kind === "row";
    const items = [
      canMove && index > 0 && { name: "Move up", select: () => move(index, index - 1) },
      canMove && index < panels.length - 1 && { name: "Move down", select: () => move(index, index + 1) },
      { name: "Remove", select: () => set(panels.toSpliced(index, 1)) },
    ];
    return (
      <>
        <button type="button" aria-label={`Edit ${subject}`} onClick={() => setOpen(index)}>
          Edit
        </button>
        <Menu label={`More actions for ${subject}`} items={items} />
      </>
    );
  };
  return (
    <>
      <FieldRow>
        <TextField
          label="Dashboard title"
          value={board.title}
          maxLength={200}
          onChange={({ target }) => change({ ...board, title: target.value })}
        />
        <button type="button" onClick={() => setOpen(panels.length)}>
          <Plus /> Add panel
        </button>
      </FieldRow>
      {panels.length === 0 && <NoPanels />}
      <VariableBar variables={board.variables ?? []}>
        {(variables) => (
          <>
            <Panels panels={panels} variables={variables} tools={tools} />
            {open !== undefined && (
              <PanelDialog
                title={panels[open] ? "Edit panel" : "Add panel"}
                action="Apply"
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
  const query = useQuery(pathOf(name), 60, { load: (signal) => readDashboard(name, signal) });
  const { canWrite, canWriteAll } = usePermissions();
  const [, navigate] = useLocation();
  const [openPanel, setOpenPanel] = useState<number>();
  const [isDeleting, setDeleting] = useState(false);
  const saved = query.data;
  const draftsJson = useStore(drafts);
  const draft = useMemo(() => draftOf(name, draftsJson), [draftsJson, name]);
  const setDraft = (version?: Version) => storeDraft(name, version);
  const declaredIn = saved?.declaredIn;
  const hasConflict = draft && saved && !declaredIn && draft.tag !== saved.tag;
  const isTemplate = Object.hasOwn(TEMPLATES, name);
  // All teams share a template's name, so one team must not replace it.
  const canChange = isTemplate && !saved?.board.scope ? canWriteAll : canWrite;
  const saveDraft = async ({ board, tag }: Version) => {
    const response = await save(name, board, tag);
    const since = draftOf(name);
    // Edits made while the request was in flight remain a draft.
    const isSame = !since || JSON.stringify(since.board) === JSON.stringify(board);
    setDraft(isSame ? undefined : { board: since.board, tag: etagOf(response) });
    const { warnings = [] }: { warnings?: string[] } = await response.json();
    const problems = warnings.map((warning) => `Warning: ${warning}`);
    return { text: ["Dashboard saved.", ...problems].join(" "), isError: problems.length > 0 };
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
  const addFirstPanel = () => {
    setDraft(saved);
    setOpenPanel(0);
  };
  const buttons: [string, unknown, () => void][] = [
    ["Export", saved, () => saved && exportBoard(name, (draft ?? saved).board)],
    ["Edit", !draft && saved && canChange && !declaredIn, () => setDraft(saved)],
    [
      isTemplate ? "Reset to template" : "Delete",
      draft && !declaredIn && saved?.tag !== UNSAVED_ETAG,
      () => saved && (isTemplate ? runAction(() => remove(saved)) : setDeleting(true)),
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
      {isDeleting && saved && (
        <ConfirmDialog
          title={`Delete dashboard ${name}?`}
          confirm={() => remove(saved).then(showToast)}
          close={() => setDeleting(false)}
        >
          <DeletionPlan kind={DASHBOARDS} name={name} />
        </ConfirmDialog>
      )}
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
        <DashboardEditor
          open={openPanel}
          setOpen={setOpenPanel}
          board={draft.board}
          change={(board) => setDraft({ ...draft, board })}
        />
      ) : (
        <QueryView query={query}>
          {({ board }) =>
            board.panels.length === 0 ? (
              <NoPanels add={canChange && !declaredIn ? addFirstPanel : undefined} />
            ) : (
              <VariableBar variables={board.variables ?? []}>
                {(variables) => <Panels panels={board.panels} variables={variables} />}
              </VariableBar>
            )
          }
        </QueryView>
      )}
    </>
  );
}
