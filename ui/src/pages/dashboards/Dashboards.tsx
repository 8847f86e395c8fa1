import { Plus } from "lucide-react";
import { useRef, useState } from "react";
import { Link, useLocation } from "wouter";
import { errorMessage } from "../../api/client";
import type { ListedDashboard } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { count } from "../../base/format";
import { encodeSegment } from "../../base/url";
import { TextField } from "../../components/fields";
import { Dialog, Empty, Heading, Hint, QueryView, Warning } from "../../components/layout";
import { Owner } from "../../components/objects/Owner";
import { Form } from "../../components/toasts";
import { convertFile, notesOf } from "./importFile";
import type { DashboardModel } from "./model";
import { createDashboard } from "./storage";
import { TEMPLATES } from "./templates";

/** The dashboard itself marks every panel, so the dialog lists only the first few. */
const MAX_LISTED_NOTES = 3;

function Preview({ board }: { board: DashboardModel }) {
  const panels = board.panels.filter(({ kind }) => kind !== "row");
  const marked = panels.filter(({ notes }) => notes?.length).length;
  const notes = notesOf(board);
  return (
    <>
      <p role="status">
        {`“${board.title}” has ${count(panels.length, "panel")}.`}
        {marked > 0 && ` ${marked} will be marked as not fully converted.`}
      </p>
      {notes.slice(0, MAX_LISTED_NOTES).map((note) => (
        <Hint key={note}>{note}</Hint>
      ))}
      {notes.length > MAX_LISTED_NOTES && <Hint>{`And ${count(notes.length - MAX_LISTED_NOTES, "more note")}.`}</Hint>}
    </>
  );
}

function Import({ create }: { create: (board: DashboardModel) => Promise<void> }) {
  const [read, setRead] = useState<{ board?: DashboardModel; failure?: string }>({});
  const chosen = useRef<File>(undefined);
  const choose = async (file?: File) => {
    chosen.current = file;
    setRead({});
    if (!file) return;
    const result = await convertFile(file).then(
      (board) => ({ board }),
      (error) => ({ failure: errorMessage(error) }),
    );
    // The response for an earlier file can arrive last.
    if (chosen.current === file) setRead(result);
  };
  const submit = () =>
    read.board ? create(read.board) : Promise.reject(new Error("Select a valid dashboard JSON file."));
  return (
    <Form action="Import" submit={submit}>
      <TextField
        label="Dashboard JSON file"
        hint="Exported from Grafana or Bellwether."
        type="file"
        accept=".json,application/json"
        onChange={({ target }) => choose(target.files?.[0])}
      />
      {read.failure && <Warning>{read.failure}</Warning>}
      {read.board && <Preview board={read.board} />}
    </Form>
  );
}

function Tile({ name, title, about, saved }: { name: string; title: string; about?: string; saved?: ListedDashboard }) {
  return (
    <Link href={`/dashboards/${encodeSegment(name)}`} className="card">
      <b>{title || name}</b>
      {about && <span className="muted">{about}</span>}
      {saved && <Owner object={saved} />}
    </Link>
  );
}

export default function Dashboards() {
  const query = useQuery<ListedDashboard[]>("/api/v1/dashboards", 30);
  const { caller, canWrite } = usePermissions();
  const [, navigate] = useLocation();
  const [open, setOpen] = useState<"new" | "import">();
  const own = query.data?.filter(({ name }) => !Object.hasOwn(TEMPLATES, name)) ?? [];
  const create = async (board: DashboardModel) =>
    navigate(`/dashboards/${await createDashboard(board, caller?.selector)}`);
  const buttons = canWrite && (
    <>
      <button type="button" onClick={() => setOpen("import")}>
        Import dashboard
      </button>
      <button type="button" className="primary" onClick={() => setOpen("new")}>
        <Plus /> Add dashboard
      </button>
    </>
  );
  return (
    <>
      <Heading title="Dashboards">{own.length > 0 && buttons}</Heading>
      <QueryView query={query}>
        {() =>
          own.length === 0 ? (
            <div className="card">
              <Empty title="No custom dashboards yet" action={buttons}>
                Put the charts that your team needs on one page, or import a dashboard from Grafana.
              </Empty>
            </div>
          ) : (
            <div className="card-grid">
              {own.map((saved) => (
                <Tile key={saved.name} name={saved.name} title={saved.title} saved={saved} />
              ))}
            </div>
          )
        }
      </QueryView>
      <h2>Built-in dashboards</h2>
      <div className="card-grid">
        {Object.entries(TEMPLATES).map(([name, { title, about }]) => {
          const saved = query.data?.find((one) => one.name === name);
          return (
            <Tile
              key={name}
              name={name}
              title={saved?.title ?? title}
              about={saved ? "Modified template" : about}
              saved={saved}
            />
          );
        })}
      </div>
      {open && (
        <Dialog title={open === "new" ? "Add dashboard" : "Import dashboard"} close={() => setOpen(undefined)}>
          {open === "import" ? (
            <Import create={create} />
          ) : (
            <Form action="Create" submit={(field) => create({ title: field("title"), panels: [] })}>
              <TextField label="Title" name="title" required maxLength={200} />
            </Form>
          )}
        </Dialog>
      )}
    </>
  );
}
