import type { ReactNode } from "react";
import { Link } from "wouter";
import type { WhyNot } from "../../api/schemas";
import type { Health, Incident } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { timeOfDay } from "../../base/format";
import { encodeSegment } from "../../base/url";
import { AcknowledgeButton } from "../../components/incidentActions";
import { describeMute, withholding } from "../../components/mute/Muted";
import { withCode } from "../../components/withCode";

function describe(incident: Incident): string {
  const muted = withholding(incident.muted);
  if (muted) return describeMute(muted);
  if (incident.acknowledged_by) return `Acknowledged by ${incident.acknowledged_by}`;
  return incident.notified.length > 0 ? `Notified ${incident.notified.join(", ")}` : "No one notified";
}

/** Says why an alert has no incident yet, or else links to the latest one. */
function withoutIncident({ alerts, incidents }: WhyNot): ReactNode {
  const reasons = alerts.filter(({ state }) => state !== "resolved").flatMap((alert) => alert.reasons);
  if (reasons.length > 0) return withCode([...new Set(reasons)].join("; "));
  const [latest] = incidents.toSorted((a, b) => b.id - a.id);
  if (!latest?.ended_at) return null;
  return (
    <>
      <Link className="text-link" href={`/incidents/${latest.id}`}>
        Incident {latest.id}
      </Link>{" "}
      ended at {timeOfDay(latest.ended_at, now())}
    </>
  );
}

/** Returns the item of a `StatList` that says who was notified about a resource, with its open incident. */
export function useNotifications(id: string, health: Health): [string, ReactNode, ReactNode] {
  const { data, failure } = useQuery<WhyNot>(`/api/v1/why-not/${encodeSegment(id)}`, 5, { refetchOn: health });
  const incident = data?.incidents.find(({ state }) => state !== "resolved");
  const muted = withholding(data?.alerts.find((alert) => alert.muted)?.muted);
  const unnotified = muted ? describeMute(muted) : "No one notified";
  const status = incident ? describe(incident) : health === "HEALTHY" ? "None needed" : unnotified;
  const note = incident ? (
    <span className="tools">
      {!withholding(incident.muted) && incident.not_notified && <span>{withCode(incident.not_notified)}</span>}
      <Link className="text-link" href={`/incidents/${incident.id}`}>
        Incident {incident.id}
      </Link>
      <AcknowledgeButton incident={incident} />
    </span>
  ) : (
    (failure?.message ?? (data && withoutIncident(data)))
  );
  return ["Notifications", !data || failure ? "–" : status, note];
}
