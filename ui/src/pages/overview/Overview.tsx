import { memo } from "react";
import { Link } from "wouter";
import { type Counts, HEALTH_STATUSES, type Situation, total } from "../../api/types";
import { now } from "../../base/clock";
import { count, formatDuration, number, percent, timeOfDay } from "../../base/format";
import { readable } from "../../base/sentences";
import { useStore } from "../../base/store";
import { buildUrl } from "../../base/url";
import { Age, HealthIcon, HealthLabel, MachineLink, ResourceLink } from "../../components/health";
import { Card, Hint, useTitle, Warning } from "../../components/layout";
import { NotificationWarning } from "../../components/NotificationWarning";
import { foldViews, type MachineIndex, useMachines } from "../../live/machines";
import { liveState, useOverallStatus } from "../../live/situation";
import { Causes } from "./Causes";
import { FirstSteps } from "./FirstSteps";
import { FleetMap } from "./FleetMap";
import { LastDay } from "./LastDay";

function Headline({ situation }: { situation?: Situation }) {
  const { health, headline, staleReason } = useOverallStatus();
  const worst = situation?.causes.filter((cause) => cause.health_status === health).map((cause) => cause.since);
  const since = staleReason ? undefined : worst?.sort()[0];
  return (
    <div className={`headline ${health}`}>
      <h1>
        <HealthIcon health={health} />
        <span>{headline}</span>
      </h1>
      <p>
        {since && (
          <span>
            {situation?.problems === 1 ? "since" : "worst since"} {timeOfDay(since, now())}, <Age since={since} />
          </span>
        )}
        {situation && <Link href="/resources">{count(total(situation.counts), "resource")}</Link>}
      </p>
      {situation && <MonitorStatus situation={situation} />}
    </div>
  );
}

/** The number of resources in each health status. Each links to its list. */
function HealthCounts({ counts }: { counts: Counts }) {
  return (
    <ul className="health-counts" aria-label="Resources by health">
      {HEALTH_STATUSES.map((health) => (
        <li key={health}>
          <Link
            className={counts[health] > 0 ? `card ${health}` : "card none"}
            href={buildUrl("/resources", { health_status: health })}
          >
            <b>{number(counts[health])}</b> <HealthLabel health={health} />
          </Link>
        </li>
      ))}
    </ul>
  );
}

/** The monitor's own status: check coverage, reachable nodes and data freshness. */
function MonitorStatus({ situation: { coverage, nodes, cluster } }: { situation: Situation }) {
  const { age = 0, staleReason } = useOverallStatus();
  const reachable = nodes.filter((node) => node.answers !== false).length;
  return (
    <p className="monitor-status">
      <span>
        {coverage === null
          ? "Check coverage is not available yet"
          : `${percent(coverage * 100)} of scheduled checks ran in the last 5 min`}
      </span>
      {nodes.some((node) => node.answers !== null) && (
        <Link href="/cluster" className="with-icon">
          {reachable < nodes.length && <HealthIcon health="WARNING" />}
          {reachable} of {count(nodes.length, "node")} up in cluster {cluster}
        </Link>
      )}
      <span>{staleReason || age > 3000 ? `Updated ${formatDuration(age)} ago` : "Live"}</span>
    </p>
  );
}

export function Overview() {
  const { situation } = useStore(liveState);
  useTitle("");
  return (
    <>
      <Headline situation={situation} />
      {situation?.history_problems?.map((problem) => (
        <Warning key={problem}>External metric store: {problem}</Warning>
      ))}
      {situation && <Details situation={situation} />}
    </>
  );
}

/** Of the views of one machine, only the latest change is listed. */
function RecentChanges({ situation, byView }: { situation: Situation; byView: MachineIndex["byView"] }) {
  const { rows } = foldViews(situation.changes, byView);
  return (
    <Card title="Recent changes">
      {rows.length === 0 && <Hint>No recent changes.</Hint>}
      <ul className="changes">
        {rows.map(({ at, resource_id: id, health_status: health, reason }) => {
          const machine = byView.get(id);
          return (
            <li key={`${id} ${at} ${health}`} title={readable(machine ? `${id}: ${reason}` : reason)}>
              {machine ? (
                <MachineLink machine={machine} health={health} />
              ) : (
                <ResourceLink id={id} name={situation.names?.[id]} health={health} />
              )}
              <span className="muted">
                <Age since={at} /> ago
              </span>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

const Details = memo(({ situation }: { situation: Situation }) => {
  // The map of a large fleet has only counts, and the first screen must not load all of its machines.
  const { byView } = useMachines({ isEnabled: situation.cells.some(({ resources }) => resources.length > 0) });
  return (
    <>
      <Causes situation={situation} />
      <FirstSteps resources={total(situation.counts)} />
      <NotificationWarning />
      {total(situation.counts) > 0 && <HealthCounts counts={situation.counts} />}
      <div className="columns">
        <FleetMap situation={situation} byView={byView} />
        <div className="stack">
          <LastDay />
          <RecentChanges situation={situation} byView={byView} />
        </div>
      </div>
    </>
  );
});
