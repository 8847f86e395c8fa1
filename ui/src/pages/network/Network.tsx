import { useDeferredValue, useMemo, useState } from "react";
import { Link } from "wouter";
import { listResources } from "../../api/client";
import { useQuery } from "../../api/useQuery";
import { count, formatValue, number } from "../../base/format";
import { buildUrl, resourcePage, useQueryParams } from "../../base/url";
import { AddCheckLink } from "../../components/AddCheckLink";
import { HealthLabel, ResourceLink } from "../../components/health";
import { Card, type Column, Empty, Heading, Table, Warning } from "../../components/layout";
import { useFleet } from "../../live/fleet";
import { MAX_BOXES } from "../topology/graph";
import { layoutMap } from "./layout";
import { byHealth, byName, byUrgency, linksOf, type Measured, type NetworkLink, nameOf, type Port } from "./links";
import { MapView } from "./MapView";
import { trafficColumns } from "./traffic";
import "../../styles/network.css";

const [MAX_LINK_ROWS, MAX_UNLINKED] = [25, 60];
/** With more linked ports, only the utilisation of links between monitored devices is requested. */
const MAX_MEASURED = 2000;

/** The watch omits metrics, because they change with every poll of every port. */
function useMetrics(ports: Port[]) {
  const labels = ports.length > MAX_MEASURED ? "neighbor_device" : "neighbor_name";
  const { data, failure } = useQuery(ports.length > 0 ? `utilization ${labels}` : null, 5, {
    load: (signal) =>
      listResources<Measured>({ resource_type: "NETWORK_INTERFACE", labels, fields: "metrics,reason_code" }, signal),
  });
  const measured = useMemo(() => new Map(data?.map((row) => [row.resource_id, row])), [data]);
  return { measured, failure };
}

function LinkTable({ links, measured }: { links: NetworkLink[]; measured: ReadonlyMap<string, Measured> }) {
  const end = (port: Port) => <Link href={resourcePage(port.resource_id)}>{port.name}</Link>;
  const reason = ({ port, farPort, health }: NetworkLink) =>
    [port, farPort].find((one) => one?.health_status === health)?.reason;
  const columns: Column<NetworkLink>[] = [
    { name: "Port", cell: ({ port }) => end(port) },
    {
      name: "Other end",
      cell: ({ port: { labels }, farPort }) =>
        farPort ? end(farPort) : `${labels.neighbor_name} ${labels.neighbor_port ?? ""}`,
    },
    ...trafficColumns(({ port }: NetworkLink) => ({ ...port, ...measured.get(port.resource_id) })),
    { name: "Utilisation", kind: "number", cell: ({ utilization }) => formatValue(utilization, "percent") },
    { name: "Health", cell: ({ health }) => <HealthLabel health={health} /> },
    { name: "Reason", kind: "wide", cell: reason },
  ];
  const rows = [...links].sort((a, b) => byUrgency(a, b) || byName(a.port.name, b.port.name)).slice(0, MAX_LINK_ROWS);
  const note = `The ${rows.length} least healthy and busiest of ${number(links.length)}`;
  return (
    <Card title="Links" tools={rows.length < links.length && <span className="muted">{note}</span>}>
      <Table rows={rows} columns={columns} id={({ port }) => port.resource_id} emptyText="No device matches." />
    </Card>
  );
}

export default function Network() {
  const [fleet, [parameters, change]] = [useDeferredValue(useFleet()), useQueryParams()];
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set());
  const [devices, ports] = useMemo(() => {
    const devices = fleet.rows.filter((row) => row.resource_type === "NETWORK_DEVICE");
    const ports = fleet.rows.filter(({ labels }) => labels.neighbor_name);
    return [new Map(devices.map((row) => [row.resource_id, row])), ports] as const;
  }, [fleet]);
  const { measured, failure } = useMetrics(ports);
  const links = useMemo(() => linksOf(ports, devices, measured), [ports, devices, measured]);
  const wanted = parameters.get("q")?.trim().toLowerCase() ?? "";
  const isMatch = useMemo(
    () => (key: string) =>
      wanted !== "" && (devices.get(key)?.text ?? nameOf(key, devices).toLowerCase()).includes(wanted),
    [devices, wanted],
  );
  const map = useMemo(() => layoutMap(devices, links, isMatch, opened), [devices, links, isMatch, opened]);
  const linked = new Set(links.flatMap(({ from, to }) => [from, to]));
  const unlinked = [...devices.values()]
    .filter(({ resource_id: id }) => !linked.has(id) && (!wanted || isMatch(id)))
    .sort((a, b) => byHealth(a.health_status, b.health_status) || byName(a.name, b.name));
  return (
    <>
      <Heading title="Network">
        {opened.size > 0 && (
          <button type="button" className="plain" onClick={() => setOpened(new Set())}>
            Collapse groups
          </button>
        )}
        <input
          type="search"
          aria-label="Find a device"
          placeholder="Find a device"
          value={parameters.get("q") ?? ""}
          onChange={(event) => change({ q: event.target.value })}
        />
      </Heading>
      {fleet.staleReason && <Warning>This data may be out of date. {fleet.staleReason}</Warning>}
      {failure && <Warning>The utilisation may be out of date. {failure.message}</Warning>}
      {!fleet.isComplete && <p className="muted loading">Loading…</p>}
      {fleet.isComplete && devices.size === 0 && (
        <div className="card">
          <Empty
            title="No network devices are monitored"
            action={<AddCheckLink kind="snmp">Add SNMP source</AddCheckLink>}
          >
            An SNMP source discovers switches and routers, their ports, and the links between them.
          </Empty>
        </div>
      )}
      {map.boxes.length >= MAX_BOXES && <Warning>The map is limited to {MAX_BOXES} boxes.</Warning>}
      {fleet.isComplete && map.boxes.length > 0 && (
        <>
          <p className="muted">
            {count(devices.size, "device")} and {count(links.length, "link")}. Thicker lines are busier, and double
            lines are parallel links. Dashed boxes are not monitored.
          </p>
          <MapView {...map} search={wanted} isMatch={isMatch} open={(key) => setOpened(new Set([...opened, key]))} />
          <LinkTable
            links={wanted ? links.filter(({ from, to }) => isMatch(from) || isMatch(to)) : links}
            measured={measured}
          />
        </>
      )}
      {fleet.isComplete && unlinked.length > 0 && (
        <Card title="Devices without LLDP or CDP neighbours">
          <p className="tools spaced">
            {unlinked.slice(0, MAX_UNLINKED).map(({ resource_id: id, name, health_status: health }) => (
              <ResourceLink key={id} id={id} name={name} health={health} />
            ))}
            {unlinked.length > MAX_UNLINKED && (
              <Link href={buildUrl("/resources", { resource_type: "NETWORK_DEVICE" })}>View all devices</Link>
            )}
          </p>
        </Card>
      )}
    </>
  );
}
