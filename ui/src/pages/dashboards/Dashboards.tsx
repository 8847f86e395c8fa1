import { useState } from "react";
import { Link, useLocation } from "wouter";
import { errorMessage } from "../../api/client";
import { type Ownership, withScope } from "../../api/objects";
import type { ListedDashboard } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { count } from "../../base/format";
import { encodeSegment } from "../../base/url";
import { Dialog, Heading, Hint, QueryView, Warning } from "../../components/layout";
import { Form } from "../../components/toasts";
import { decodeText, importDashboard } from "./grafana";
import { type DashboardModel, save, UNSAVED_ETAG, uniqueSlug } from "./model";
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
      <label>
        Dashboard JSON file (exported from Grafana or Bellwether)
        <input type="file" accept=".json,application/json" onChange={({ target }) => choose(target.files?.[0])} />
      </label>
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

function Tile({ name, title, about }: { name: string; title: string; about?: string }) {
  return (
    <Link href={`/dashboards/${encodeSegment(name)}`} className="card">
      <b>{title || name}</b>
      {about && <span className="muted">{about}</span>}
    </Link>
  );
}

const readOnlyNote = ({ declared_in }: Ownership) => (declared_in ? "Read-only: the configuration owns it" : undefined);

export default function Dashboards() {
  const query = useQuery<(ListedDashboard & Ownership)[]>("/api/v1/dashboards", 30);
  const [{ caller, canWrite }, [, navigate], [open, setOpen]] = [
    usePermissions(),
    useLocation(),
    useState<"new" | "import">(),
  ];
  const create = async (board: DashboardModel) => {
    // The selector avoids the names of other teams' dashboards, which are not listed.
    const name = uniqueSlug(`${caller?.selector} ${board.title}`, [
      ...Object.keys(TEMPLATES),
      ...(query.data ?? []).map((one) => one.name),
    ]);
    await save(name, board, UNSAVED_ETAG);
    navigate(`/dashboards/${name}`);
  };
  return (
    <>
      <Heading title="Dashboards">
        {canWrite && (
          <>
            <button type="button" onClick={() => setOpen("import")}>
              Import…
            </button>
            <button type="button" className="primary" onClick={() => setOpen("new")}>
              New…
            </button>
          </>
        )}
      </Heading>
      <div className="card-grid">
        {Object.entries(TEMPLATES).map(([name, { title, about }]) => {
          const saved = query.data?.find((one) => one.name === name);
          return (
            <Tile
              key={name}
              name={name}
              title={saved?.title ?? title}
              about={saved ? withScope(readOnlyNote(saved) ?? "Modified template", saved) : about}
            />
          );
        })}
      </div>
      <h2>Custom dashboards</h2>
      <QueryView query={query}>
        {(all) => {
          const own = all.filter(({ name }) => !Object.hasOwn(TEMPLATES, name));
          if (own.length === 0) return <Hint>No custom dashboards yet. Create one, or import one from Grafana.</Hint>;
          return (
            <div className="card-grid">
              {own.map((one) => (
                <Tile key={one.name} {...one} about={withScope(readOnlyNote(one), one)} />
              ))}
            </div>
          );
        }}
      </QueryView>
      {open && (
        <Dialog title={open === "new" ? "New dashboard" : "Import dashboard"} close={() => setOpen(undefined)}>
          {open === "import" ? (
            <Import create={create} />
          ) : (
            <Form action="Create" submit={(field) => create({ title: field("title"), panels: [] })}>
              <label>
                Title
                <input name="title" required maxLength={200} />
              </label>
            </Form>
          )}
        </Dialog>
      )}
    </>
  );
}
