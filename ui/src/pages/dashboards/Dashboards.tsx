import { useState } from "react";
import { Link, useLocation } from "wouter";
import { why } from "../../api/client";
import type { ListedDashboard } from "../../api/schemas";
import { useRights } from "../../api/session";
import { useAsk } from "../../api/useAsk";
import { part } from "../../base/address";
import { count } from "../../base/words";
import { Answer, Dialog, Heading, Quiet, Trouble } from "../../parts/layout";
import { Form } from "../../parts/notices";
import { type Board, freeName, save, UNSAVED } from "./board";
import { decoded, imported } from "./grafana";
import { TEMPLATES } from "./templates";

const LARGEST = 5 * 1024 * 1024;

function Import({ create }: { create: (board: Board) => Promise<void> }) {
  const [read, setRead] = useState<Partial<ReturnType<typeof imported>> & { failure?: string }>({});
  const choose = async (file?: File) => {
    try {
      if (file && file.size > LARGEST) throw new Error("The file is larger than 5 MiB.");
      setRead(file ? imported(decoded(new Uint8Array(await file.arrayBuffer()))) : {});
    } catch (error) {
      setRead({ failure: why(error) });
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
      {read.failure && <Trouble>{read.failure}</Trouble>}
      {read.board && <p role="status">{`“${read.board.title}” has ${count(read.board.panels.length, "panel")}.`}</p>}
      {[...new Set(read.notes)].map((note) => (
        <Quiet key={note}>{note}</Quiet>
      ))}
    </Form>
  );
}

function Tile({ name, title, about }: { name: string; title: string; about?: string }) {
  return (
    <Link href={`/dashboards/${part(name)}`} className="card">
      <b>{title || name}</b>
      {about && <span className="quiet">{about}</span>}
    </Link>
  );
}

export default function Dashboards() {
  const asked = useAsk<ListedDashboard[]>("/api/v1/dashboards", 30);
  const [{ mayChangeAll }, [, navigate], [open, setOpen]] = [useRights(), useLocation(), useState<"new" | "import">()];
  const create = async (board: Board) => {
    const name = freeName(board.title, [...Object.keys(TEMPLATES), ...(asked.data ?? []).map((one) => one.name)]);
    await save(name, board, UNSAVED);
    navigate(`/dashboards/${name}`);
  };
  return (
    <>
      <Heading title="Dashboards">
        {mayChangeAll && (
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
      <div className="boards">
        {Object.entries(TEMPLATES).map(([name, { title, about }]) => {
          const saved = asked.data?.find((one) => one.name === name);
          return (
            <Tile key={name} name={name} title={saved?.title ?? title} about={saved ? "Modified template" : about} />
          );
        })}
      </div>
      <h2>Custom dashboards</h2>
      <Answer to={asked}>
        {(all) => {
          const own = all.filter(({ name }) => !Object.hasOwn(TEMPLATES, name));
          if (own.length === 0) return <Quiet>No custom dashboards yet. Create one, or import one from Grafana.</Quiet>;
          return (
            <div className="boards">
              {own.map((one) => (
                <Tile key={one.name} {...one} />
              ))}
            </div>
          );
        }}
      </Answer>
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
