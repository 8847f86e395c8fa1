import { Link } from "wouter";
import type { Cause, Incident, Situation } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { count, number, typeName } from "../../base/format";
import { readable } from "../../base/sentences";
import { useShortcut } from "../../base/shortcuts";
import { buildUrl, machinePage, resourcePage } from "../../base/url";
import { Age, HealthIcon } from "../../components/health";
import { useIncidentActions } from "../../components/incidentActions";
import { describeMute, withholding } from "../../components/mute/Muted";
import { useResourceNames } from "../../components/ResourceName";
import { useFreezeOnHover } from "../../components/useFreezeOnHover";
import { withCode } from "../../components/withCode";
import { filterForLabel, labelFilterUrl } from "../../live/search";

const key = (cause: Cause) => `${cause.resource_type ?? cause.incidents[0]} ${cause.subject}`;

function Subject({ cause, name }: { cause: Cause; name: string }) {
  const { resource_type, health_status, resources, subject, place } = cause;
  if (resource_type === null) return <Link href={`/incidents/${cause.incidents[0]}`}>{subject}</Link>;
  if (resources === 1) return <Link href={(cause.machine ? machinePage : resourcePage)(subject)}>{name}</Link>;
  return (
    <Link href={buildUrl("/resources", { health_status, resource_type, ...(place ? filterForLabel(place) : {}) })}>
      {number(resources)} {typeName(resource_type, resources)}
    </Link>
  );
}

type Delay = Pick<Incident, "not_notified" | "is_notification_pending">;

function NotificationStatus({ cause, delay }: { cause: Cause; delay?: Delay }) {
  const { acknowledged_by: owner, notified, team, incidents } = cause;
  const why = delay?.not_notified && readable(delay.not_notified);
  const reason = delay?.is_notification_pending ? why : why && `Not notified: ${why}`;
  const notification = notified.length > 0 ? `Notified ${notified.join(", ")}` : reason || "No one notified";
  const muted = withholding(cause.muted);
  const status = owner
    ? `Acknowledged by ${owner}`
    : team && notified.length === 0
      ? `${notification}; team ${team}`
      : notification;
  const text = muted ? describeMute(muted) : status;
  const details = muted ? readable(muted.text) : undefined;
  if (incidents.length === 0) return <span title={details}>{text}</span>;
  return (
    <Link href={incidents.length === 1 ? `/incidents/${incidents[0]}` : "/alerts"} title={details ?? text}>
      {text}
    </Link>
  );
}

function CauseRow({
  cause,
  name: given,
  isOver,
  delay,
}: {
  cause: Cause;
  name?: string;
  isOver: boolean;
  delay?: Delay;
}) {
  // The situation no longer names a resolved cause, whose row stays while the pointer is on it.
  const nameOf = useResourceNames(given || !cause.resource_type ? [] : [cause.subject]);
  // The row links to the resource, so it needs no id after the name.
  const name = cause.machine ?? given?.replace(` (${cause.subject})`, "") ?? nameOf(cause.subject);
  const { place, followers, incidents, acknowledged_by: owner } = cause;
  const actions = useIncidentActions();
  const root = cause.resources === 1 ? cause.subject : null;
  const affected = `${number(followers)} more affected`;
  return (
    <li className={owner || cause.muted || isOver ? "dimmed" : undefined} data-cause={key(cause)}>
      <span className="with-icon subject">
        {!isOver && <HealthIcon health={cause.health_status} />}
        <Subject cause={cause} name={name} />
      </span>
      <span className="reason">
        <span title={readable(cause.reason)}>{isOver ? "Resolved or changed." : withCode(cause.reason)}</span>
        {followers > 0 && (
          <Link href={incidents.length === 1 ? `/incidents/${incidents[0]}` : buildUrl("/topology", { root })}>
            {affected}
          </Link>
        )}
      </span>
      <span className="location">
        {place && (
          <Link href={labelFilterUrl(place)} title={place}>
            {place
              .replace(/^[^=]*\//, "")
              .replace("=", " ")
              .replace("cluster_id", "cluster")}
          </Link>
        )}
      </span>
      <span className="duration">
        <Age since={cause.since} />
      </span>
      <span className="notified">
        <NotificationStatus cause={cause} delay={delay} />
      </span>
      <span className="action">
        {actions && !owner && !isOver && incidents.length > 0 && (
          <button type="button" aria-label={`Acknowledge ${name}`} onClick={() => actions.acknowledge(incidents)}>
            Acknowledge
          </button>
        )}
      </span>
    </li>
  );
}

const isUnnotified = (cause: Cause) => !cause.muted && cause.notified.length === 0 && cause.incidents.length > 0;

/** Looks up why no one has been notified of a cause. */
function useDelays(causes: Cause[]) {
  const refetchOn = causes.filter(isUnnotified).length;
  const { data } = useQuery<Incident[]>(refetchOn > 0 ? "/api/v1/incidents?open=true" : null, 5, { refetchOn });
  return (cause: Cause) => data?.find(({ id }) => cause.incidents.includes(id));
}

/** Current problems, one row per root cause, unacknowledged ones first. */
export function Causes({ situation: { causes, problems, names } }: { situation: Situation }) {
  const [{ shown, release, pointer }, actions] = [useFreezeOnHover(causes), useIncidentActions()];
  const delayOf = useDelays(causes);
  const present = new Map(causes.map((cause) => [key(cause), cause]));
  const waiting = causes.filter((cause) => !shown.some((other) => key(other) === key(cause))).length;
  useShortcut("a", () => {
    const cause = present.get(document.activeElement?.closest<HTMLElement>("[data-cause]")?.dataset.cause ?? "");
    if (cause?.incidents.length && !cause.acknowledged_by) actions?.acknowledge(cause.incidents);
  });
  if (shown.length === 0 && waiting === 0) return null;
  return (
    <section className="card causes" aria-label="Problems" {...pointer}>
      <ul>
        {shown.map((cause) => (
          <CauseRow
            delay={delayOf(present.get(key(cause)) ?? cause)}
            key={key(cause)}
            name={names?.[cause.subject]}
            cause={present.get(key(cause)) ?? cause}
            isOver={!present.has(key(cause))}
          />
        ))}
      </ul>
      {waiting > 0 && (
        <button type="button" className="primary pending-changes" onClick={release}>
          {waiting} new
        </button>
      )}
      {problems > causes.length && (
        <Link href={buildUrl("/resources", { health_status: "CRITICAL,WARNING,UNKNOWN" })} className="more">
          and {count(problems - causes.length, "more problem")}
        </Link>
      )}
    </section>
  );
}
