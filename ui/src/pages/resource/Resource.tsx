import { Link } from "wouter";
import { INFRASTRUCTURE } from "../../api/client";
import type { WhyNot } from "../../api/schemas";
import { useRights } from "../../api/session";
import type { Coverage, Resource as Found, Window } from "../../api/types";
import { useAsk } from "../../api/useAsk";
import { address, part } from "../../base/address";
import { now } from "../../base/clock";
import { capital, count, number, percent, timeOfDay, typeName } from "../../base/words";
import { pageOfPair, selector } from "../../live/search";
import { Age, Mark, ResourceLink, State } from "../../parts/health";
import { Answer, Card, Facts, Heading, Quiet, Trouble } from "../../parts/layout";
import { MaintenanceButton } from "../../parts/Maintenance";
import { IncidentActions } from "../../parts/paging";
import { TimeChoice } from "../../parts/period";
import { Windows } from "../../parts/Windows";
import { Events } from "./Events";
import { History } from "./History";
import { Relations } from "./Relations";

function Checked({ resource }: { resource: Found }) {
  const path = address("/api/v1/coverage", { since: "1h", resource_id: resource.resource_id });
  const { data, failure } = useAsk<Coverage>(path, 30);
  if (!data) return failure ? "check coverage is unavailable" : "…";
  if (data.expected === 0) return "no checks were scheduled in the last hour";
  const missed = Object.entries(data.missed).map(
    ([reason, slots]) => `; ${number(slots)} missed: ${reason.replaceAll("_", " ")}`,
  );
  return `${percent(data.uptime_ratio * 100)} of ${count(data.expected, "check")} ran in the last hour${missed.join("")}`;
}

/** Shows the discovery source's health, because the resource's data is only as reliable as its source. */
function Source({ id }: { id: string }) {
  const { data, failure } = useAsk<Found>(`${INFRASTRUCTURE}/resources/${part(id)}?consistency=stale`, 5);
  return (
    <span className="named">
      monitored by <ResourceLink id={id} health={failure ? undefined : data?.health_status} />
    </span>
  );
}

function Summary({ resource }: { resource: Found }) {
  const { resource_id: id, health_status: health, health_since: since, suppressed_by: cause } = resource;
  const { seesAll } = useRights();
  // Notifications for a root cause also cover the resources it affects, so look up the cause.
  const about = (health !== "HEALTHY" && cause?.resource_id) || id;
  const { data: told, failure } = useAsk<WhyNot>(seesAll ? `/api/v1/why-not/${part(about)}` : null, 5, {
    news: health,
  });
  const incident = told?.incidents.find(({ state }) => state !== "resolved");
  const receivers = incident?.notified.length ? `Notified ${incident.notified.join(", ")}` : "No one notified";
  const who = incident?.acknowledged_by ? `Acknowledged by ${incident.acknowledged_by}` : receivers;
  const isWatched = "source" in resource.check;
  const reasons = [...new Set(told?.alerts.flatMap((alert) => alert.reasons))];
  return (
    <section className="card" aria-label="Summary">
      <Facts
        all={[
          [
            "Health",
            <State key="" health={health} />,
            <>
              {resource.reason}
              {about !== id && (
                <span className="named">
                  Caused by <ResourceLink id={about} />
                </span>
              )}
            </>,
          ],
          ["Duration", <Age key="" since={since} />, `since ${timeOfDay(since, now())}`],
          [
            isWatched ? "Last updated" : `Last checked (${Object.keys(resource.check)[0]})`,
            <>
              <Age since={resource.last_updated} /> ago
            </>,
            isWatched ? <Source key="" id={resource.managed_by} /> : <Checked key="" resource={resource} />,
          ],
          [
            "Notifications",
            !told || failure ? "–" : incident || health !== "HEALTHY" ? who : "None needed",
            incident ? (
              <span key="" className="tools">
                <Link href={`/incidents/${incident.id}`}>Incident {incident.id}</Link>
                <IncidentActions incident={incident} only={about} />
              </span>
            ) : (
              (failure?.message ?? reasons.join("; "))
            ),
          ],
        ]}
      />
      {resource.pending?.map(({ health_status, at, reason }) => (
        <p key={reason + health_status}>
          Pending: becomes <b>{health_status.toLowerCase()}</b> at {timeOfDay(at, now())} if this condition persists:{" "}
          {reason}
        </p>
      ))}
    </section>
  );
}

function Details({ resource }: { resource: Found }) {
  const { resource_id: id, name, namespace, region, cluster_id, labels, description } = resource;
  const pairs = Object.entries({
    ...labels,
    ...Object.fromEntries(Object.entries({ namespace, region, cluster_id }).filter(([, value]) => value)),
  });
  const windows = useAsk<Window[]>(
    resource.health_status === "MAINTENANCE" ? `${INFRASTRUCTURE}/maintenance` : null,
    30,
  );
  const covering = windows.data?.filter(
    (one) =>
      Date.parse(one.starts_at) <= now() &&
      (one.resource_ids.includes(id) || (one.selector !== null && selector(one.selector)?.(labels))),
  );
  return (
    <>
      <p className="tools">
        <span className="quiet">
          {capital(typeName(resource.resource_type))} “{name}”, managed by {resource.managed_by}
        </span>
        {pairs.map(([key, value]) => (
          <Link key={key} className="chip" href={pageOfPair(`${key}=${value}`)}>
            {key}={value}
          </Link>
        ))}
      </p>
      {description && <Quiet>{description}</Quiet>}
      {resource.stale_since && (
        <Trouble>
          This data is stale: the resource's shard has not processed updates since{" "}
          {timeOfDay(resource.stale_since, now())}.
        </Trouble>
      )}
      {resource.problems.map(({ pointer, detail }) => (
        <Trouble key={pointer + detail}>
          {pointer}: {detail}
        </Trouble>
      ))}
      <Summary resource={resource} />
      {covering && covering.length > 0 && (
        <Card title="Maintenance windows">
          <Windows all={covering} />
        </Card>
      )}
      <Relations resource={resource} />
      <History resource={resource} />
      <Events resource={resource} />
    </>
  );
}

export default function Resource({ id }: { id: string }) {
  const asked = useAsk<Found>(`${INFRASTRUCTURE}/resources/${part(id)}?consistency=stale`, 2);
  const health = asked.failure ? undefined : asked.data?.health_status;
  return (
    <>
      <Heading title={id} mark={health && <Mark health={health} />}>
        {asked.data && <MaintenanceButton ids={[id]} />}
        <TimeChoice />
      </Heading>
      <Answer to={asked}>{(resource) => <Details resource={resource} />}</Answer>
    </>
  );
}
