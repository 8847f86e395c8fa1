// The details that a check collects beyond its metrics, such as a database's role, replicas and top statements.

import { Fragment } from "react";
import type { DetailsTable, Replication, ReplicationPeer, ResourceDetails } from "../../api/schemas";
import type { QueryState } from "../../api/useQuery";
import { capitalize, formatValue } from "../../base/format";
import { Age, ResourceLink } from "../../components/health";
import { Card, type Column, Hint, QueryView, Table, Warning } from "../../components/layout";
import { columnKind, formatCell, isCode } from "./columns";

function Peer({ peer }: { peer: ReplicationPeer }) {
  return (
    <span className="with-icon">
      <ResourceLink id={peer.resource_id} health={peer.health_status} />
      {peer.lag_seconds !== null && <span className="muted">lag {formatValue(peer.lag_seconds, "s")}</span>}
    </span>
  );
}

function Neighbours({ replication: { upstream, replicas } }: { replication: Replication }) {
  const groups = Object.entries({ Upstream: upstream ? [upstream] : [], Replicas: replicas });
  const present = groups.filter(([, peers]) => peers.length > 0);
  if (present.length === 0) return null;
  return (
    <dl className="relations">
      {present.map(([title, peers]) => (
        <Fragment key={title}>
          <dt>{title}</dt>
          <dd>
            {peers.map((peer) => (
              <Peer key={peer.resource_id} peer={peer} />
            ))}
          </dd>
        </Fragment>
      ))}
    </dl>
  );
}

function Server({ details }: { details: ResourceDetails }) {
  const { replication, notes, is_outdated: isOutdated } = details;
  // The topology is stored, so the role is known even without facts.
  const role = replication ? [["Role", replication.role]] : [];
  const facts: Record<string, string> = Object.fromEntries([
    ...role,
    ...details.facts.map(({ title, value }) => [title, value]),
  ]);
  return (
    <>
      {isOutdated && <Warning>The latest checks got no data from this server. This is its last known state.</Warning>}
      <dl className="facts">
        {Object.entries(facts).map(([title, value]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      {replication && <Neighbours replication={replication} />}
      {[...new Set(notes)].map((note) => (
        <Hint key={note}>Note: {note}</Hint>
      ))}
    </>
  );
}

function TableCard({ table }: { table: DetailsTable }) {
  const columns = table.columns.map(
    (column, index): Column<number> => ({
      name: capitalize(column.name.replaceAll("_", " ")),
      kind: columnKind(table, index),
      cell: (row) => {
        const text = formatCell(table.rows[row]?.[index], column);
        return isCode(column.name) ? <code>{text}</code> : text;
      },
    }),
  );
  // This column only links a row to its charts.
  const shown = columns.filter((_, index) => table.columns[index]?.name !== "metric");
  return (
    <Card title={table.title}>
      <Table rows={[...table.rows.keys()]} columns={shown} id={(row) => row} />
    </Card>
  );
}

/** Renders nothing for a check without details. */
export function CheckDetails({ query, title }: { query: QueryState<ResourceDetails>; title: string }) {
  const { data } = query;
  if (!data || !(data.collected_at || data.replication || data.notes.length > 0)) return null;
  const age = data.collected_at && (
    <span className="muted">
      Collected <Age since={data.collected_at} /> ago
    </span>
  );
  const hasSummary = data.facts.length + data.notes.length > 0 || data.replication || data.is_outdated || query.failure;
  if (!hasSummary && data.tables.length === 0) return null;
  return (
    <div className="check-details">
      {hasSummary && (
        <Card title={title} tools={age}>
          <QueryView query={query}>{(details) => <Server details={details} />}</QueryView>
        </Card>
      )}
      {data.tables
        .filter(({ rows }) => rows.length > 0)
        .map((table) => (
          <TableCard key={table.name} table={table} />
        ))}
    </div>
  );
}
