import { INFRASTRUCTURE } from "../../api/client";
import type { ClusterGroup as Group, Cluster as Members, ClusterNode as Node, Sink, Source } from "../../api/schemas";
import { type Health, noCounts, total } from "../../api/types";
import { useAsk } from "../../api/useAsk";
import { count, measure, number } from "../../base/words";
import { Mark, ResourceLink, Tally } from "../../parts/health";
import { Answer, Card, Heading, Quiet, Table } from "../../parts/layout";
import { Checks } from "./Checks";

function Named({ health, name }: { health: Health; name: string }) {
  return (
    <span className="named">
      <Mark health={health} />
      {name}
    </span>
  );
}

function Nodes({ members: { nodes, node_id: own, meta, shards, moves } }: { members: Members }) {
  const node = (id: number | null) => nodes.find((one) => one.node_id === id);
  const group = (name: string, { leader, voters }: Group, more = "") => {
    const answering = voters.filter((id) => node(id)?.error === null).length;
    const health = leader === null ? "CRITICAL" : answering < voters.length ? "WARNING" : "HEALTHY";
    return (
      <li key={name} className={health}>
        <Named health={health} name={name} />
        <span className="quiet">{leader === null ? "no leader" : `leader: ${node(leader)?.name ?? leader}`}</span>
        <span className="quiet">{`${answering} of ${count(voters.length, "voter")} up${more}`}</span>
      </li>
    );
  };
  const health = (one: Node) =>
    one.error !== null || one.disk_full ? "CRITICAL" : one.standing === "active" ? "HEALTHY" : "MAINTENANCE";
  return (
    <>
      <Card title="Nodes">
        <Table
          rows={nodes}
          id={({ node_id }) => node_id}
          none="No nodes."
          columns={[
            {
              name: "Node",
              cell: (one) => (
                <Named health={health(one)} name={one.node_id === own ? `${one.name} (this node)` : one.name} />
              ),
            },
            {
              name: "State",
              kind: "wide",
              cell: (one) => one.error ?? (one.disk_full ? "disk full" : one.standing),
            },
            { name: "Location", cell: ({ region, zone }) => [region, zone].filter(Boolean).join(" · ") || "–" },
            {
              name: "Leader of",
              kind: "number",
              cell: ({ leads, replicas }) => `${leads} of ${count(replicas, "shard")}`,
            },
            { name: "Lag", kind: "number", cell: ({ lag }) => measure(lag) },
            { name: "Disk free", kind: "number", cell: ({ disk_free }) => measure(disk_free, "bytes") },
            { name: "Version", cell: ({ version }) => version },
          ]}
        />
      </Card>
      <Card title="Shards">
        <ul className="machines">
          {group("meta", meta)}
          {shards.map((one) => group(`shard ${one.shard}`, one, `, ${count(one.resources, "resource")}`))}
        </ul>
        {moves.length > 0 && <Quiet>Shard placement: {moves.join("; ")}</Quiet>}
      </Card>
    </>
  );
}

export default function Cluster() {
  const members = useAsk<Members>("/api/v1/cluster", 3);
  const sinks = useAsk<Sink[]>("/api/v1/sinks", 10);
  const sources = useAsk<Source[]>(`${INFRASTRUCTURE}/sources?consistency=stale`, 15);
  const found = ({ resources }: Source) => {
    const counts = { ...noCounts(), ...resources };
    return (
      <span className="named">
        {count(total(counts), "resource")} <Tally counts={counts} />
      </span>
    );
  };
  return (
    <>
      <Heading title={`Cluster ${members.data?.name ?? ""}`.trim()} />
      <Answer to={members}>{(all) => <Nodes members={all} />}</Answer>
      <Checks />
      <Card title="Discovery sources">
        <Answer to={sources}>
          {(all) => (
            <Table
              rows={all}
              id={({ resource_id }) => resource_id}
              none="No Kubernetes or cloud sources are configured."
              columns={[
                { name: "Source", cell: (one) => <ResourceLink id={one.resource_id} health={one.health_status} /> },
                { name: "Kind", cell: ({ kind }) => kind },
                { name: "State", kind: "wide", cell: (one) => one.reason || one.health_status.toLowerCase() },
                { name: "Discovered", cell: found },
              ]}
            />
          )}
        </Answer>
      </Card>
      <Card title="Event sinks">
        <Answer to={sinks}>
          {(all) => (
            <Table
              rows={all}
              id={({ name }) => name}
              none="No event sinks are configured."
              columns={[
                {
                  name: "Sink",
                  cell: ({ name, state }) => (
                    <Named name={name} health={state === "ok" ? "HEALTHY" : state ? "WARNING" : "UNKNOWN"} />
                  ),
                },
                { name: "State", cell: ({ state }) => state ?? "unknown" },
                {
                  name: "Destination",
                  kind: "wide",
                  cell: ({ place, state, last_error }) =>
                    [place, state !== "ok" && last_error].filter(Boolean).join(": "),
                },
                { name: "Pending events", kind: "number", cell: ({ lag_events }) => number(lag_events) },
              ]}
            />
          )}
        </Answer>
      </Card>
    </>
  );
}
