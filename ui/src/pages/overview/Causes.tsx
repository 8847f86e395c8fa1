import { Link } from "wouter";
import type { Cause, Situation } from "../../api/types";
import { address, resourcePage } from "../../base/address";
import { useLetter } from "../../base/keys";
import { count, number, typeName } from "../../base/words";
import { choosing, pageOfPair } from "../../live/search";
import { Age, Mark } from "../../parts/health";
import { usePaging } from "../../parts/paging";
import { useHold } from "../../parts/useHold";

const key = (cause: Cause) => `${cause.resource_type ?? cause.incidents[0]} ${cause.subject}`;

function Subject({ cause }: { cause: Cause }) {
  const { resource_type, health_status, resources, subject, place } = cause;
  if (resource_type === null) return <Link href={`/incidents/${cause.incidents[0]}`}>{subject}</Link>;
  if (resources === 1) return <Link href={resourcePage(subject)}>{subject}</Link>;
  return (
    <Link href={address("/resources", { health_status, resource_type, ...(place ? choosing(place) : {}) })}>
      {number(resources)} {typeName(resource_type, resources)}
    </Link>
  );
}

function Owner({ cause: { acknowledged_by: owner, notified, team, incidents } }: { cause: Cause }) {
  const told = notified.length > 0 ? `Notified ${notified.join(", ")}` : "No one notified";
  const words = owner ? `Acknowledged by ${owner}` : team && notified.length === 0 ? `${told}; team ${team}` : told;
  if (incidents.length === 0) return words;
  return <Link href={incidents.length === 1 ? `/incidents/${incidents[0]}` : "/alerts"}>{words}</Link>;
}

function Line({ cause, isOver }: { cause: Cause; isOver: boolean }) {
  const { place, followers, incidents, acknowledged_by: owner } = cause;
  const paging = usePaging();
  const root = cause.resources === 1 ? cause.subject : null;
  const follow = `${number(followers)} more affected`;
  return (
    <li className={owner || isOver ? "taken" : undefined} data-cause={key(cause)}>
      <span className="named what">
        {!isOver && <Mark health={cause.health_status} />}
        <Subject cause={cause} />
      </span>
      <span className="why">
        <span title={cause.reason}>{isOver ? "Resolved or changed." : cause.reason}</span>
        {followers > 0 && (
          <Link href={incidents.length === 1 ? `/incidents/${incidents[0]}` : address("/topology", { root })}>
            {follow}
          </Link>
        )}
      </span>
      <span className="where">
        {place && (
          <Link href={pageOfPair(place)} title={place}>
            {place
              .replace(/^[^=]*\//, "")
              .replace("=", " ")
              .replace("cluster_id", "cluster")}
          </Link>
        )}
      </span>
      <span className="when">
        <Age since={cause.since} />
      </span>
      <span className="who">
        <Owner cause={cause} />
      </span>
      <span className="take">
        {paging && !owner && !isOver && incidents.length > 0 && (
          <button type="button" aria-label={`Acknowledge ${cause.subject}`} onClick={() => paging.take(incidents)}>
            Acknowledge
          </button>
        )}
      </span>
    </li>
  );
}

/** Current problems, one row per root cause, unacknowledged ones first. */
export function Causes({ situation: { causes, problems } }: { situation: Situation }) {
  const [{ shown, release, pointer }, paging] = [useHold(causes), usePaging()];
  const present = new Map(causes.map((cause) => [key(cause), cause]));
  const waiting = causes.filter((cause) => !shown.some((other) => key(other) === key(cause))).length;
  useLetter("a", () => {
    const cause = present.get(document.activeElement?.closest<HTMLElement>("[data-cause]")?.dataset.cause ?? "");
    if (cause?.incidents.length && !cause.acknowledged_by) paging?.take(cause.incidents);
  });
  if (shown.length === 0 && waiting === 0) return null;
  return (
    <section className="card causes" aria-label="Problems" {...pointer}>
      <ul>
        {shown.map((cause) => (
          <Line key={key(cause)} cause={present.get(key(cause)) ?? cause} isOver={!present.has(key(cause))} />
        ))}
      </ul>
      {waiting > 0 && (
        <button type="button" className="primary news" onClick={release}>
          {waiting} new
        </button>
      )}
      {problems > causes.length && (
        <Link href={address("/resources", { health_status: "CRITICAL,WARNING,UNKNOWN" })} className="more">
          and {count(problems - causes.length, "more problem")}
        </Link>
      )}
    </section>
  );
}
