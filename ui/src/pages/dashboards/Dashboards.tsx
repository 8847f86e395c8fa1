import { Plus } from "lucide-react";
import { useState } from "react";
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
import { decodeText, importDashboard } from "./grafana";
import type { DashboardModel } from "./model";
import { createDashboard } from "./storage";
import { TEMPLATES } from "./templates";

const MAX_FILE_SIZE = 5 * 1024 * 1024;

function Import({ create }: { create: (board: DashboardModel) => Promise<void> }) {
  const [read, setRead] = useState<Partial<ReturnType<typeof importDashboard>> & { failure?: string }>({});
  const choose = async (file?: File) => {
    try {
      if (file && file.size > MAX_FILE_SIZE) throw new Error("The file is larger than 5 MiB.");
      setRead(file ? importDashboard(decodeText(new Uint8Array(await file.arrayBuffer()))) : {});
    } catch (error) {
      setRead({ failure: errorMessage(error) });
    }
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
      {read.board && (
        <p role="status">{`“${read.board.title}” has ${count(read.board.panels.filter(({ kind }) => kind !== "row").length, "panel")}.`}</p>
      )}
      {[...new Set(read.notes)].map((note) => (
        <Hint key={note}>{note}</Hint>
      ))}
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
