import { useMemo } from "react";
import { Link } from "wouter";
import { HEALTHS, noCounts } from "../../api/types";
import { address, part, resourcePage } from "../../base/address";
import { count, number } from "../../base/words";
import { type Row, useFleet } from "../../live/fleet";
import { Bar, Mark, State, Tally, Tiles } from "../../parts/health";
import { Card, Facts, Heading, Quiet, Trouble } from "../../parts/layout";
import { ResourceList } from "../resources/ResourceList";

/**
 * Above the pod limit, bars replace the per-pod tiles. Above the group limit, only the least healthy nodes and
 * namespaces are shown.
 */
const [MARKED, GROUPS] = [2000, 60];

function counted(rows: Row[]) {
  const counts = noCounts();
  for (const row of rows) counts[row.health_status] += 1;
  return counts;
}

function grouped(rows: Row[], keys: (row: Row) => string[]): Map<string, Row[]> {
  const groups = new Map<string, Row[]>();
  for (const row of rows) for (const key of keys(row)) groups.get(key)?.push(row) ?? groups.set(key, [row]);
  return groups;
}

function Maps({ cluster, all }: { cluster: string; all: Row[] }) {
  const ofType = (type: string) => all.filter((row) => row.resource_type === type);
  const [pods, nodes, own] = [ofType("KUBERNETES_POD"), ofType("KUBERNETES_NODE"), ofType("KUBERNETES_CLUSTER")[0]];
  const others = all.filter((row) => row.namespace && !["KUBERNETES_POD", "NAMESPACE"].includes(row.resource_type));
  const onNode = grouped(pods, (row) => row.depends_on);
  const spaces = [...grouped(all, (row) => (row.namespace ? [row.namespace] : []))].map(([name, rows]) => ({
    name,
    rows,
    counts: counted(rows),
  }));
  spaces.sort(
    (a, b) => b.rows.length - b.counts.HEALTHY - (a.rows.length - a.counts.HEALTHY) || a.name.localeCompare(b.name),
  );
  const worst = nodes.toSorted((a, b) => HEALTHS.indexOf(a.health_status) - HEALTHS.indexOf(b.health_status));
  const share = (name: string, rows: Row[]): [string, string, React.ReactNode] => {
    const counts = counted(rows);
    return [`Healthy ${name}`, `${number(counts.HEALTHY)} of ${number(rows.length)}`, <Tally key="" counts={counts} />];
  };
  const marks = (rows: Row[]) => (pods.length > MARKED ? <Bar counts={counted(rows)} /> : <Tiles resources={rows} />);
  const more = (amount: number) =>
    amount > GROUPS && <Quiet>and {number(amount - GROUPS)} more, in the list below</Quiet>;
  return (
    <>
      <section className="card" aria-label="Summary">
        <Facts
          all={[
            ["Cluster", own ? <State key="" health={own.health_status} /> : "–", own?.reason],
            share("nodes", nodes),
            share("pods", pods),
            share("other resources", others),
          ]}
        />
      </section>
      <Card title="Namespaces">
        <ul className="map">
          {spaces.slice(0, GROUPS).map(({ name, rows, counts }) => (
            <li key={name}>
              <Link href={address("/resources", { cluster_id: cluster, namespace: name })}>{name}</Link>
              {marks(rows)}
              <Tally counts={counts} />
            </li>
          ))}
        </ul>
        {more(spaces.length)}
      </Card>
      <Card title="Pods by node">
        <ul className="machines">
          {worst.slice(0, GROUPS).map(({ resource_id: id, name, health_status: health }) => (
            <li key={id} className={health}>
              <span className="named">
                <Mark health={health} />
                <Link href={resourcePage(id)}>{name}</Link>
              </span>
              {onNode.has(id) && marks(onNode.get(id) ?? [])}
            </li>
          ))}
        </ul>
        {more(nodes.length)}
      </Card>
    </>
  );
}

export default function Kubernetes({ cluster: wanted }: { cluster?: string }) {
  const { rows, isWhole, trouble } = useFleet();
  const clusters = useMemo(() => {
    const all = grouped(rows, (row) => (row.cluster_id ? [row.cluster_id] : []));
    return [...all].filter(([, parts]) => parts.some((row) => row.resource_type.startsWith("KUBERNETES_")));
  }, [rows]);
  const [cluster, all] = clusters.find(([id]) => id === wanted || (!wanted && isWhole && clusters.length === 1)) ?? [];
  const doubt = trouble && <Trouble>This data may be out of date. {trouble}</Trouble>;
  if (cluster && all) {
    return (
      <>
        <Heading title={`Kubernetes: ${cluster}`}>
          {!isWhole && <span className="quiet loading">Still loading…</span>}
          {clusters.length > 1 && <Link href="/kubernetes">All clusters</Link>}
        </Heading>
        {doubt}
        <Maps cluster={cluster} all={all} />
        <ResourceList cluster={cluster} />
      </>
    );
  }
  return (
    <>
      <Heading title="Kubernetes" />
      {doubt}
      {!isWhole && <p className="quiet loading">Loading…</p>}
      {isWhole && (wanted || clusters.length === 0) && (
        <Quiet>
          {wanted ? `Cluster ${wanted} was not found.` : "No Kubernetes clusters are monitored."} To monitor one, add{" "}
          <code>{"sources: [{ kubernetes: { name: prod } }]"}</code> to the configuration.
        </Quiet>
      )}
      <div className="boards">
        {clusters.map(([id, parts]) => (
          <Link key={id} href={`/kubernetes/${part(id)}`} className="card">
            <b>{id}</b>
            <span className="quiet">{count(parts.length, "resource")}</span>
            <Bar counts={counted(parts)} />
            <Tally counts={counted(parts)} />
          </Link>
        ))}
      </div>
    </>
  );
}
