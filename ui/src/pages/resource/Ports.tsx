import { useState } from "react";
import { Link } from "wouter";
import { listResources } from "../../api/client";
import { useQuery } from "../../api/useQuery";
import { count, formatValue, number } from "../../base/format";
import { buildUrl, resourcePage } from "../../base/url";
import { ResourceLink } from "../../components/health";
import { Card, type Column, QueryView, Table } from "../../components/layout";
import { filterForLabel } from "../../live/search";
import { byHealth, byName, isUnused, type Measured, type Port, utilizationOf } from "../network/links";
import { metricOf, trafficColumns } from "../network/traffic";

type Row = Port & Measured;

const MAX_ROWS = 100;
const FIELDS = "name,labels,health_status,reason,reason_code,metrics";

function Neighbor({ labels: { neighbor_device: id, neighbor_name: name, neighbor_port: port } }: Row) {
  const text = [name, port].filter(Boolean).join(" ");
  return id ? <Link href={resourcePage(id)}>{text || id}</Link> : text;
}

const COLUMNS: Column<Row>[] = [
  {
    name: "Port",
    cell: (row) => <ResourceLink id={row.resource_id} name={row.labels.port} health={row.health_status} />,
  },
  { name: "Description", cell: (row) => row.labels.alias },
  { name: "Neighbour", cell: Neighbor },
  { name: "State", kind: "wide", cell: (row) => row.reason },
  ...trafficColumns((row: Row) => row),
  {
    name: "Utilisation",
    kind: "number",
    cell: (row) => formatValue(row.health_status === "UNKNOWN" ? undefined : utilizationOf(row), "percent"),
  },
  { name: "Errors", kind: "number", cell: (row) => formatValue(metricOf(row, "network_errors_per_sec"), "pps") },
];

/** The ports of a network device, unhealthy ones first. */
export function Ports({ device, name }: { device: string; name: string }) {
  const [showsUnused, setShowsUnused] = useState(false);
  const filter = { resource_type: "NETWORK_INTERFACE", ...filterForLabel(`device=${device}`) };
  const query = useQuery(`ports ${device}`, 5, {
    load: (signal) => listResources<Row>({ ...filter, fields: FIELDS }, signal),
  });
  if (query.data?.length === 0) return null;
  const unused = query.data?.filter(isUnused).length ?? 0;
  const tools = (
    <>
      {unused > 0 && (
        <label className="with-icon">
          <input type="checkbox" checked={showsUnused} onChange={() => setShowsUnused(!showsUnused)} />
          Show {count(unused, "unused port")}
        </label>
      )}
      <Link href={buildUrl("/network", { q: name })}>Network map</Link>
    </>
  );
  return (
    <Card title="Ports" tools={tools}>
      <QueryView query={query}>
        {(all) => {
          const rows = all
            .filter((row) => showsUnused || !isUnused(row))
            .sort((a, b) => byHealth(a.health_status, b.health_status) || byName(a.name, b.name));
          return (
            <>
              <Table
                rows={rows.slice(0, MAX_ROWS)}
                columns={COLUMNS}
                id={(row) => row.resource_id}
                emptyText="No port is in use."
              />
              {rows.length > MAX_ROWS && (
                <Link href={buildUrl("/resources", filter)}>View all {number(all.length)}</Link>
              )}
            </>
          );
        }}
      </QueryView>
    </Card>
  );
}
