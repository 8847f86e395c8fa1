// The table of discovered dependencies, from which a suggestion can be accepted.

import { useState } from "react";
import { Link } from "wouter";
import { INFRASTRUCTURE, send, write } from "../../api/client";
import { usePermissions } from "../../api/session";
import type { DiscoveredDependencies, DiscoveredDependency, Resource } from "../../api/types";
import type { QueryState } from "../../api/useQuery";
import { number } from "../../base/format";
import { buildUrl, encodeSegment } from "../../base/url";
import { Card, type Column, Dialog, Hint, QueryView, Table, Warning } from "../../components/layout";
import { ResourceName, useResourceNames } from "../../components/ResourceName";
import { runAction } from "../../components/toasts";
import { nameLookup } from "../../live/names";

const MAX_ROWS = 100;
const STATUS_LABELS = { suggested: "Suggested", cycle: "Part of a cycle", declared: "Declared", observed: "Observed" };

/** Adds the server to the client's `depends_on`. The node rejects the write after a concurrent change. */
async function accept({ client, server }: DiscoveredDependency) {
  const path = `${INFRASTRUCTURE}/resources/${encodeSegment(client.resource_id ?? "")}`;
  const resource: Resource = await (await send(path)).json();
  const depends_on = [...new Set([server.resource_id, ...resource.depends_on])];
  const tag = `"g${resource.generation}.r${resource.revision}"`;
  const saved = await write("PUT", path, { ...resource, depends_on }, { "if-match": tag });
  const undo = () => write("PUT", path, resource, { "if-match": saved.headers.get("etag") });
  return { text: `${resource.name} now depends on ${nameLookup.get()(server.resource_id ?? "")}.`, undo };
}

/** Orders accepted links like suggestions, so that accepting one moves no other button under the pointer. */
function ordered(links: DiscoveredDependency[]) {
  const rank = ({ status }: DiscoveredDependency) => (status === "observed" ? 1 : 0);
  const key = ({ client, address }: DiscoveredDependency) => `${client.resource_id} ${address}`;
  return links.slice(0, MAX_ROWS).sort((a, b) => rank(a) - rank(b) || key(a).localeCompare(key(b)));
}

/** Returns the YAML that declares the link. A container has its dependencies in a label. */
function declaration({ client, server }: DiscoveredDependency) {
  if (client.managed_by === "source:profiles") {
    const entry = { id: client.resource_id, depends_on: [server.resource_id] };
    return `# In the entry of its profile\noverrides:\n  - ${JSON.stringify(entry)}`;
  }
  const isContainer = client.resource_id?.startsWith("container:") && client.managed_by?.startsWith("source:");
  const key = isContainer ? "labels:\n  bellwether.dev/depends-on:" : "depends_on:\n  -";
  return `${key} ${JSON.stringify(server.resource_id)}`;
}

function End({ end: { resource_id: id, host_id: host, process } }: { end: DiscoveredDependency["client"] }) {
  const nameOf = useResourceNames([id ?? "", host ?? ""]);
  if (id === null) return <span className="muted">Unknown</span>;
  const program = id.endsWith(`:${process}`) ? null : process;
  return (
    <span>
      <Link href={buildUrl("/topology", { root: id })}>{nameOf(id)}</Link>{" "}
      <span className="muted">{[program, host && host !== id && `on ${nameOf(host)}`].filter(Boolean).join(" ")}</span>
    </span>
  );
}

export function Discovered({ query }: { query: QueryState<DiscoveredDependencies> }) {
  const { canWrite } = usePermissions();
  const [manual, setManual] = useState<DiscoveredDependency>();
  const action = (link: DiscoveredDependency) => {
    const isEditable = link.client.managed_by === "api";
    if (link.status !== "suggested" || (isEditable && !canWrite)) return null;
    return (
      <button type="button" onClick={() => (isEditable ? runAction(() => accept(link)) : setManual(link))}>
        {isEditable ? "Accept" : "Show YAML"}
      </button>
    );
  };
  const columns: Column<DiscoveredDependency>[] = [
    { name: "Client", cell: (link) => <End end={link.client} /> },
    { name: "Server", cell: (link) => <End end={link.server} /> },
    { name: "Address", cell: (link) => link.address },
    { name: "Connections", cell: (link) => link.address && number(link.connections), kind: "number" },
    { name: "Status", cell: (link) => STATUS_LABELS[link.status] },
    { name: "Actions", cell: action },
  ];
  if (query.data?.total === 0 && query.data.warnings.length === 0) return null;
  return (
    <Card title="Discovered dependencies">
      <QueryView query={query}>
        {({ dependencies, total, warnings }) => (
          <>
            {warnings.length > 0 && <Warning>This list may be incomplete: {warnings.join("; ")}.</Warning>}
            {total > 0 && (
              <Hint>
                Dashed lines show recent TCP connections and requests. They suppress no alerts until you accept them.
                {total > MAX_ROWS &&
                  ` Showing ${MAX_ROWS} of ${number(total)}; select a resource to see its connections.`}
              </Hint>
            )}
            <Table
              rows={ordered(dependencies)}
              columns={columns}
              id={(link) => dependencies.indexOf(link)}
              emptyText="No host check has seen an outbound TCP connection in the last 15 minutes."
            />
          </>
        )}
      </QueryView>
      {manual && (
        <Dialog title="Accept a dependency" close={() => setManual(undefined)}>
          <div className="form">
            <Hint>
              <ResourceName id={manual.client.resource_id ?? ""} /> is read-only here. Add this to its declaration:
            </Hint>
            <pre>{declaration(manual)}</pre>
          </div>
        </Dialog>
      )}
    </Card>
  );
}
