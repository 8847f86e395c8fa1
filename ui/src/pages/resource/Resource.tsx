import { Link } from "wouter";
import { useLimits } from "../../api/adjustments";
import { nounOf } from "../../api/checks";
import { INFRASTRUCTURE } from "../../api/client";
import { isPaused, readableReason } from "../../api/maintenance";
import type { Impact as ImpactData, ResourceDetails } from "../../api/schemas";
import type { Coverage, Resource as ResourceData } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { capitalize, count, number, percent, timeOfDay, typeName } from "../../base/format";
import { buildUrl, encodeSegment, machinePage } from "../../base/url";
import { ActionsCard } from "../../components/actions/ActionsCard";
import { AdjustButton } from "../../components/adjustments/AdjustButton";
import { impactText } from "../../components/analysis/describe";
import { Impact } from "../../components/analysis/Impact";
import { CheckActions } from "../../components/CheckActions";
import { Age, HealthIcon, HealthLabel, ResourceLink } from "../../components/health";
import { Card, Empty, Heading, Hint, QueryView, StatList, Warning } from "../../components/layout";
import { TimeRangePicker } from "../../components/timeRange";
import { withCode } from "../../components/withCode";
import { nameLookup } from "../../live/names";
import { labelFilterUrl } from "../../live/search";
import { Mutes } from "../mute/Mutes";
import { CheckDetails } from "./CheckDetails";
import { CheckTarget } from "./CheckTarget";
import { Events } from "./Events";
import { EndedFaults, OpenFaults } from "./FaultCards";
import { addsToReason } from "./faults";
import { Heartbeat } from "./Heartbeat";
import { History } from "./History";
import { Limits } from "./Limits";
import { OpenPorts } from "./OpenPorts";
import { Ownership } from "./Ownership";
import { Ports } from "./Ports";
import { ProfileDashboardLink } from "./ProfileDashboardLink";
import { Relations } from "./Relations";
import { ResourceCapacity } from "./ResourceCapacity";
import { ResourceFindings } from "./ResourceFindings";
import { ResourceLinks } from "./ResourceLinks";
import { ResourceLogs } from "./ResourceLogs";
import { useNotifications } from "./useNotifications";
import "../../styles/details.css";
import "../../styles/history.css";

function CoverageNote({ resource }: { resource: ResourceData }) {
  const path = buildUrl("/api/v1/coverage", { since: "1h", resource_id: resource.resource_id });
  const { data, failure } = useQuery<Coverage>(path, 30, { refetchOn: resource.sequence });
  if (!data) return failure ? "check coverage is unavailable" : "…";
  if (data.expected === 0) return "no checks were scheduled in the last hour";
  const missed = Object.entries(data.missed).map(
    ([reason, checks]) => `; ${number(checks)} missed: ${reason.replaceAll("_", " ")}`,
  );
  return `${percent(data.uptime_ratio * 100)} of ${count(data.expected, "check")} ran in the last hour${missed.join("")}`;
}

/** Shows the discovery source's health, because the resource's data is only as reliable as its source. */
function Source({ id }: { id: string }) {
  const { data, failure } = useQuery<ResourceData>(
    `${INFRASTRUCTURE}/resources/${encodeSegment(id)}?consistency=stale`,
    5,
  );
  return (
    <span className="with-icon">
      monitored by <ResourceLink id={id} health={failure ? undefined : data?.health_status} />
    </span>
  );
}

function Summary({ resource, upstream }: { resource: ResourceData; upstream?: string }) {
  const { resource_id: id, health_status: health, health_since: since, suppressed_by: cause } = resource;
  // Notifications for a root cause also cover the resources it affects, so look up the cause.
  const about = (health !== "HEALTHY" && cause?.resource_id) || id;
  const notifications = useNotifications(about, health);
  const isDiscovered = "source" in resource.check;
  // The fault of a plain check has no card, because the reason says it all.
  const plainFault = addsToReason(resource.faults ?? []) ? undefined : resource.faults?.[0];
  return (
    <section className="card" aria-label="Summary">
      <StatList
        all={[
          [
            "Health",
            <HealthLabel key="" health={health} text={isPaused(resource) ? "Paused" : undefined} />,
            <>
              {withCode(readableReason(resource))}{" "}
              {plainFault && <AdjustButton isPlain fault={{ id, code: plainFault.code }} />}
              {about !== id && (
                <span className="with-icon">
                  Caused by {about === upstream && "its upstream"} <ResourceLink id={about} />
                </span>
              )}
            </>,
          ],
          ["Duration", <Age key="" since={since} />, `since ${timeOfDay(since, now())}`],
          [
            isDiscovered ? "Last updated" : `Last checked (${Object.keys(resource.check)[0]})`,
            resource.never_observed ? (
              "Never"
            ) : (
              <>
                <Age since={resource.last_updated} /> ago
              </>
            ),
            isDiscovered ? <Source key="" id={resource.managed_by} /> : <CoverageNote key="" resource={resource} />,
          ],
          notifications,
        ]}
      />
      {resource.pending?.map(({ health_status, at, reason }) => (
        <p key={reason + health_status}>
          Pending: becomes <b>{health_status.toLowerCase()}</b> at {timeOfDay(at, now())} if this condition persists:{" "}
          {withCode(reason)}
        </p>
      ))}
      {resource.not_monitored && (
        <div>
          <b>Not monitored</b>
          <ul aria-label="Not monitored">
            {resource.not_monitored.map((part) => (
              <li key={part}>{withCode(part)}</li>
            ))}
          </ul>
        </div>
      )}
    </section>
  );
}

/** Renders nothing unless another resource would be affected. */
function ImpactCard({ id }: { id: string }) {
  const { data } = useQuery<ImpactData>(buildUrl("/api/v1/analysis/impact", { resource_id: id }), 300);
  if (!data || !impactText(data)) return null;
  return (
    <Card title="If this were down">
      <Impact ids={[id]} />
    </Card>
  );
}

function NotFound() {
  return (
    <Empty
      title="This resource was not found"
      action={
        <Link className="button" href="/resources">
          View all resources
        </Link>
      }
    >
      It may have been deleted, or belong to another team.
    </Empty>
  );
}

function detailsTitle({ check }: ResourceData): string {
  if ("source" in check) return "Details";
  return "path" in check ? "Path" : "Server";
}

function Details({ resource }: { resource: ResourceData }) {
  const { resource_id: id, name, namespace, region, cluster_id, labels, description } = resource;
  const pairs = Object.entries({
    ...labels,
    ...Object.fromEntries(Object.entries({ namespace, region, cluster_id }).filter(([, value]) => value)),
  });
  const limits = useLimits(id);
  const checkDetails = useQuery<ResourceDetails>(
    `${INFRASTRUCTURE}/resources/${encodeSegment(id)}/details?consistency=stale`,
    5,
    { refetchOn: resource.last_updated },
  );
  return (
    <>
      <div className="resource-facts">
        <CheckTarget resource={resource} />
        <p className="tools">
          <span className="muted">
            {capitalize(typeName(resource.resource_type))} <code>{id}</code>
            {resource.probe_agent && `, checked by agent ${resource.probe_agent}`}
          </span>
          {pairs.map(([key, value]) => (
            <Link key={key} className="chip" href={labelFilterUrl(`${key}=${value}`)}>
              {key}={value}
            </Link>
          ))}
          <Ownership resource={resource} />
        </p>
        {resource.machine_name && (
          <p>
            One view of the machine{" "}
            <Link className="text-link" href={machinePage(id)}>
              {resource.machine_name}
            </Link>
          </p>
        )}
        {description && <Hint>{description}</Hint>}
        <ProfileDashboardLink resource={resource} />
        <ResourceLinks id={id} />
      </div>
      {resource.stale_since && (
        <Warning>
          This data is stale: the cluster has not processed updates of this {nounOf(resource)} since{" "}
          {timeOfDay(resource.stale_since, now())}.
        </Warning>
      )}
      {resource.problems.map(({ pointer, detail }) => (
        <Warning key={pointer + detail}>
          {pointer}: {detail}
        </Warning>
      ))}
      <Mutes ids={[id]} isInMaintenance={resource.health_status === "MAINTENANCE"} />
      <Summary resource={resource} upstream={checkDetails.data?.replication?.upstream?.resource_id} />
      <OpenFaults resource={resource} />
      {resource.ping_url && <Heartbeat resource={resource} url={resource.ping_url} />}
      {"log" in resource.check && <CheckDetails query={checkDetails} title="Log" />}
      <History resource={resource} tables={checkDetails.data?.tables} limits={limits.data} />
      <Limits id={id} query={limits} />
      <ResourceLogs id={id} />
      <ActionsCard targets={[id]} filter={{ resource: id }} />
      {!("log" in resource.check) && <CheckDetails query={checkDetails} title={detailsTitle(resource)} />}
      {"ports" in resource.check && <OpenPorts resource={resource} />}
      {resource.resource_type === "NETWORK_DEVICE" && "source" in resource.check && <Ports device={id} name={name} />}
      <ResourceFindings id={id} />
      <Relations resource={resource} />
      <ResourceCapacity id={id} />
      <ImpactCard id={id} />
      <EndedFaults resource={resource} />
      <Events resource={resource} />
    </>
  );
}

export default function Resource({ id }: { id: string }) {
  const query = useQuery<ResourceData>(`${INFRASTRUCTURE}/resources/${encodeSegment(id)}?consistency=stale`, 2);
  const health = query.failure ? undefined : query.data?.health_status;
  return (
    <>
      <Heading title={query.data?.name ?? nameLookup.get()(id)} mark={health && <HealthIcon health={health} />}>
        <TimeRangePicker />
        {query.data && <CheckActions resource={query.data} />}
      </Heading>
      {query.failure?.status === 404 ? (
        <NotFound />
      ) : (
        <QueryView query={query}>{(resource) => <Details resource={resource} />}</QueryView>
      )}
    </>
  );
}
