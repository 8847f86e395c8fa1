import { memo } from "react";
import { Link } from "wouter";
import { type Situation, total } from "../../api/types";
import { address } from "../../base/address";
import { now } from "../../base/clock";
import { useStore } from "../../base/store";
import { count, duration, number, percent, timeOfDay } from "../../base/words";
import { heard, useVerdict } from "../../live/situation";
import { Age, Mark, ResourceLink } from "../../parts/health";
import { Card, Quiet, useTitle } from "../../parts/layout";
import { Causes } from "./Causes";
import { FleetMap } from "./FleetMap";
import { LastDay } from "./LastDay";

function Headline({ situation }: { situation?: Situation }) {
  const { health, headline, blind } = useVerdict();
  const worst = situation?.causes.filter((cause) => cause.health_status === health).map((cause) => cause.since);
  const since = blind ? undefined : worst?.sort()[0];
  const inWork = situation?.counts.MAINTENANCE ?? 0;
  return (
    <div className={`headline ${health}`}>
      <h1>
        <Mark health={health} />
        <span>{headline}</span>
      </h1>
      <p>
        {since && (
          <span>
            {situation?.problems === 1 ? "since" : "worst since"} {timeOfDay(since, now())}, <Age since={since} />
          </span>
        )}
        {situation && <Link href="/resources">{count(total(situation.counts), "resource")}</Link>}
        {inWork > 0 && (
          <Link href={address("/resources", { health_status: "MAINTENANCE" })}>{number(inWork)} in maintenance</Link>
        )}
      </p>
    </div>
  );
}

/** The monitor's own status: check coverage, reachable nodes and data freshness. */
function Eyesight({ situation: { coverage, nodes, cluster } }: { situation: Situation }) {
  const { age = 0, blind } = useVerdict();
  const answering = nodes.filter((node) => node.answers !== false).length;
  return (
    <p className="eyesight">
      <span>
        {coverage === null
          ? "Check coverage is not available yet"
          : `${percent(coverage * 100)} of scheduled checks ran in the last 5 min`}
      </span>
      {nodes.length > 0 && (
        <Link href="/cluster" className="named">
          {answering < nodes.length && <Mark health="WARNING" />}
          {answering} of {count(nodes.length, "node")} up in cluster {cluster}
        </Link>
      )}
      <span>{blind || age > 3000 ? `Updated ${duration(age)} ago` : "Live"}</span>
    </p>
  );
}

export function Overview() {
  const { situation } = useStore(heard);
  useTitle("");
  return (
    <>
      <Headline situation={situation} />
      {situation && <Details situation={situation} />}
    </>
  );
}

const Details = memo(({ situation }: { situation: Situation }) => (
  <>
    <Causes situation={situation} />
    <Eyesight situation={situation} />
    <div className="beside">
      <FleetMap cells={situation.cells} />
      <div className="stack">
        <LastDay />
        <Card title="Recent changes">
          {situation.changes.length === 0 && <Quiet>No recent changes.</Quiet>}
          <ul className="changes">
            {situation.changes.map(({ at, resource_id: id, health_status: health, reason }) => (
              <li key={`${id} ${at} ${health}`} title={reason}>
                <ResourceLink id={id} health={health} />
                <span className="quiet">
                  <Age since={at} /> ago
                </span>
              </li>
            ))}
          </ul>
        </Card>
      </div>
    </div>
  </>
));
