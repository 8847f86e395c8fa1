import { useMemo } from "react";
import { Link } from "wouter";
import { HEALTH_STATUSES, zeroCounts } from "../../api/types";
import { count, number } from "../../base/format";
import { buildUrl, encodeSegment, resourcePage } from "../../base/url";
import { AddCheckLink } from "../../components/AddCheckLink";
import { HealthBar, HealthIcon, HealthLabel, HealthTiles, UnhealthyCounts } from "../../components/health";
import { Card, Empty, Heading, Hint, StatList, Warning } from "../../components/layout";
import { type Row, useFleet } from "../../live/fleet";
import { ResourceList } from "../resources/ResourceList";

/**
 * Above the pod limit, bars replace the per-pod tiles. Above the group limit, only the least healthy nodes and
 * namespaces are shown.
 */
const [MAX_POD_TILES, MAX_GROUPS] = [2000, 60];

function countByHealth(rows: Row[]) {
  const counts = zeroCounts();
  for (const row of rows) counts[row.health_status] += 1;
  return counts;
}

function groupBy(rows: Row[], keys: (row: Row) => string[]): Map<string, Row[]> {
  const groups = new Map<string, Row[]>();
  for (const row of rows) for (const key of keys(row)) groups.get(key)?.push(row) ?? groups.set(key, [row]);
  return groups;
}

function Maps({ cluster, all }: { cluster: string; all: Row[] }) {
  const ofType = (type: string) => all.filter((row) => row.resource_type === type);
  const [pods, nodes, own] = [ofType("KUBERNETES_POD"), ofType("KUBERNETES_NODE"), ofType("KUBERNETES_CLUSTER")[0]];
  const others = all.filter((row) => row.namespace && !["KUBERNETES_POD", "NAMESPACE"].includes(row.resource_type));
  const onNode = groupBy(pods, (row) => row.depends_on);
  const namespaces = [...groupBy(all, (row) => (row.namespace ? [row.namespace] : []))].map(([name, rows]) => ({
    name,
    rows,
    counts: countByHealth(rows),
  }));
  namespaces.sort(
    (a, b) => b.rows.length - b.counts.HEALTHY - (a.rows.length - a.counts.HEALTHY) || a.name.localeCompare(b.name),
  );
  const worst = nodes.toSorted(
    (a, b) => HEALTH_STATUSES.indexOf(a.health_status) - HEALTH_STATUSES.indexOf(b.health_status),
  );
  const share = (name: string, rows: Row[]): [string, string, React.ReactNode] => {
    const counts = countByHealth(rows);
    return [
      `Healthy ${name}`,
      `${number(counts.HEALTHY)} of ${number(rows.length)}`,
      <UnhealthyCounts key="" counts={counts} />,
    ];
  };
  const marks = (rows: Row[]) =>
    pods.length > MAX_POD_TILES ? <HealthBar counts={countByHealth(rows)} /> : <HealthTiles resources={rows} />;
  const more = (amount: number) =>
    amount > MAX_GROUPS && <Hint>and {number(amount - MAX_GROUPS)} more, in the list below</Hint>;
  return (
    <>
      <section className="card" aria-label="Summary">
        <StatList
          all={[
            ["Cluster", own ? <HealthLabel key="" health={own.health_status} /> : "–", own?.reason],
            share("nodes", nodes),
            share("pods", pods),
            share("other resources", others),
          ]}
        />
      </section>
      <Card title="Namespaces">
        <ul className="map">
          {namespaces.slice(0, MAX_GROUPS).map(({ name, rows, counts }) => (
            <li key={name}>
              <Link href={buildUrl("/resources", { cluster_id: cluster, namespace: name })}>{name}</Link>
              {marks(rows)}
              <UnhealthyCounts counts={counts} />
            </li>
          ))}
        </ul>
        {more(namespaces.length)}
      </Card>
      <Card title="Pods by node">
        <ul className="node-grid">
          {worst.slice(0, MAX_GROUPS).map(({ resource_id: id, name, health_status: health }) => (
            <li key={id} className={health}>
              <span className="with-icon">
                <HealthIcon health={health} />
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
  const { rows, isComplete, staleReason } = useFleet();
  const clusters = useMemo(() => {
    const all = groupBy(rows, (row) => (row.cluster_id ? [row.cluster_id] : []));
    return [...all].filter(([, parts]) => parts.some((row) => row.resource_type.startsWith("KUBERNETES_")));
  }, [rows]);
  const [cluster, all] =
    clusters.find(([id]) => id === wanted || (!wanted && isComplete && clusters.length === 1)) ?? [];
  const staleWarning = staleReason && <Warning>This data may be out of date. {staleReason}</Warning>;
  if (cluster && all) {
    return (
      <>
        <Heading title={`Kubernetes: ${cluster}`}>
          {!isComplete && <span className="muted loading">Still loading…</span>}
          {clusters.length > 1 && (
            <Link className="button" href="/kubernetes">
              All clusters
            </Link>
          )}
        </Heading>
        {staleWarning}
        <Maps cluster={cluster} all={all} />
        <ResourceList cluster={cluster} />
      </>
    );
  }
  return (
    <>
      <Heading title="Kubernetes" />
      {staleWarning}
      {!isComplete && <p className="muted loading">Loading…</p>}
      {isComplete && (wanted || clusters.length === 0) && (
        <div className="card">
          <Empty
            title={wanted ? `Cluster ${wanted} was not found` : "No Kubernetes clusters are monitored"}
            action={<AddCheckLink kind="kubernetes">Add cluster</AddCheckLink>}
          >
            A Kubernetes source discovers nodes, workloads and pods, and follows their health.
          </Empty>
        </div>
      )}
      <div className="card-grid">
        {clusters.map(([id, parts]) => (
          <Link key={id} href={`/kubernetes/${encodeSegment(id)}`} className="card">
            <b>{id}</b>
            <span className="muted">{count(parts.length, "resource")}</span>
            <HealthBar counts={countByHealth(parts)} />
            <UnhealthyCounts counts={countByHealth(parts)} />
          </Link>
        ))}
      </div>
    </>
  );
}
