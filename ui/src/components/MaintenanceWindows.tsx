import { Link } from "wouter";
import { write } from "../api/client";
import { endOccurrence, restoreWindow, windowPath } from "../api/maintenance";
import { usePermissions } from "../api/session";
import type { MaintenanceWindow } from "../api/types";
import { now } from "../base/clock";
import { count, formatTimestamp } from "../base/format";
import { isGeneratedName } from "../base/sentences";
import { buildUrl } from "../base/url";
import { ShowMore } from "./analysis/parts";
import { Age, ResourceLink } from "./health";
import { Badge, type Column, Table } from "./layout";
import { describeSchedule } from "./mute/timing";
import { Owner } from "./objects/Owner";
import { useResourceNames } from "./ResourceName";
import { runAction } from "./toasts";

const INITIAL_ROWS = 50;
const INITIAL_NAMES = 5;

function end(window: MaintenanceWindow): void {
  runAction(async () => {
    await write("DELETE", windowPath(window.name));
    return { text: `Maintenance ended for ${count(window.covers, "resource")}.`, undo: () => restoreWindow(window) };
  });
}

/** Makes a recurring window resume after its current or next occurrence. */
function skip(window: MaintenanceWindow): void {
  runAction(async () => {
    const undo = await endOccurrence(window);
    return { text: "This occurrence is cancelled; later ones still apply.", undo };
  });
}

function describe({ name, reason, schedule, time_zone }: MaintenanceWindow): string {
  const title = reason || (isGeneratedName(name) ? "" : name);
  return [title, schedule && `${describeSchedule(schedule)} (${time_zone})`].filter(Boolean).join(" · ");
}

const hasBegun = (window: MaintenanceWindow) => Date.parse(window.starts_at) <= now();

const hasEnded = (window: MaintenanceWindow) => Date.parse(window.ends_at) <= now();
const stateOf = (window: MaintenanceWindow) => (hasEnded(window) ? "Ended" : hasBegun(window) ? "Active" : "Scheduled");

function Covered({ window }: { window: MaintenanceWindow }) {
  const { resource_ids, selector, covers, names, machine_views, machine_views_total } = window;
  return (
    <div className="tools spaced">
      <ShowMore all={resource_ids} initial={INITIAL_NAMES}>
        {(ids) => ids.map((id) => <ResourceLink key={id} id={id} name={names?.[id]} />)}
      </ShowMore>
      {selector === null && machine_views_total > 0 && (
        <span className="muted" title={machine_views.join("\n")}>
          and {count(machine_views_total, "other view")} of the same {resource_ids.length > 1 ? "machines" : "machine"}
        </span>
      )}
      {selector !== null && (
        <span>
          <Link className="chip" href={buildUrl("/resources", { labels: selector })}>
            {selector || "All resources"}
          </Link>{" "}
          <span className="muted">{count(covers, "resource")} in total</span>
        </span>
      )}
    </div>
  );
}

function WindowActions({ window }: { window: MaintenanceWindow }) {
  if (window.managed_by) return null;
  const isRecurring = !!window.schedule && !hasEnded(window);
  return (
    <span className="tools row-actions">
      {isRecurring && (
        <button type="button" onClick={() => skip(window)}>
          {hasBegun(window) ? "End now" : "Skip next"}
        </button>
      )}
      <button type="button" onClick={() => end(window)}>
        {!isRecurring && stateOf(window) === "Active" ? "End now" : "Delete"}
      </button>
    </span>
  );
}

function WindowTable({ all, columns }: { all: MaintenanceWindow[]; columns: Column<MaintenanceWindow>[] }) {
  return (
    <ShowMore all={all} initial={INITIAL_ROWS}>
      {(rows) => <Table rows={rows} id={({ name }) => name} columns={columns} />}
    </ShowMore>
  );
}

/** Lists active windows first, then scheduled and ended ones. */
export function MaintenanceWindows({ all }: { all: MaintenanceWindow[] }) {
  const { canWrite } = usePermissions();
  const columns: Column<MaintenanceWindow>[] = [
    {
      name: "Resources and reason",
      kind: "wide",
      cell: (window) => (
        <>
          <Covered window={window} />
          <p className="muted">
            {describe(window)}{" "}
            <Owner object={{ managed_by: window.managed_by ?? "api", declared_in: window.declared_in }} />
          </p>
        </>
      ),
    },
    { name: "State", cell: (window) => <Badge>{stateOf(window)}</Badge> },
    { name: "Starts", cell: ({ starts_at }) => formatTimestamp(starts_at) },
    { name: "Ends", cell: ({ ends_at }) => (ends_at.startsWith("9999") ? "Never" : formatTimestamp(ends_at)) },
  ];
  if (canWrite) columns.push({ name: "Actions", cell: (window) => <WindowActions window={window} /> });
  const sorted = all.toSorted(
    (a, b) => Number(hasEnded(a)) - Number(hasEnded(b)) || a.starts_at.localeCompare(b.starts_at),
  );
  return (
    <>
      <WindowTable all={sorted} columns={columns} />
      {all.some(hasBegun) && (
        <p className="form-hint">
          Maintenance is not retroactive: a window is excluded from uptime only from the time it was saved.
        </p>
      )}
    </>
  );
}

function ResumeButton({ pause }: { pause: MaintenanceWindow }) {
  const nameOf = useResourceNames(pause.resource_ids);
  const name = pause.resource_ids.map(nameOf).join(", ");
  const resume = async () => {
    await write("DELETE", windowPath(pause.name));
    return { text: `Resumed ${name}.`, undo: () => restoreWindow(pause) };
  };
  return (
    <button type="button" aria-label={`Resume ${name}`} onClick={() => runAction(resume)}>
      Resume
    </button>
  );
}

export function Pauses({ all }: { all: MaintenanceWindow[] }) {
  const { canWrite } = usePermissions();
  const columns: Column<MaintenanceWindow>[] = [
    { name: "Resource", kind: "wide", cell: (pause) => <Covered window={pause} /> },
    { name: "State", cell: () => <Badge>Paused</Badge> },
    { name: "Duration", cell: ({ starts_at }) => <Age since={starts_at} /> },
  ];
  if (canWrite) columns.push({ name: "Actions", cell: (pause) => <ResumeButton pause={pause} /> });
  return <WindowTable all={all} columns={columns} />;
}
