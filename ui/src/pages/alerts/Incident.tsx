import { ROOT } from "../../api/client";
import type { Causes as CausesData } from "../../api/schemas";
import type { Incident as IncidentData, Labels } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { capitalize, formatDuration, formatTimestamp, number } from "../../base/format";
import { useShortcut } from "../../base/shortcuts";
import { encodeSegment } from "../../base/url";
import { ActionsCard } from "../../components/actions/ActionsCard";
import { Causes } from "../../components/analysis/Causes";
import { ExternalLinks } from "../../components/ExternalLinks";
import { Age, HealthIcon, ResourceLink } from "../../components/health";
import { healthOf, IncidentActions, useIncidentActions } from "../../components/incidentActions";
import { Card, Heading, QueryView, StatList, Table } from "../../components/layout";
import { Assignment, CloseIncidentButton, type Handling, Notes } from "./handling";

function Chips({ labels }: { labels: Labels }) {
  const { resource_id: id, alertname, ...others } = labels;
  return (
    <span className="tools">
      {id ? <ResourceLink id={id} /> : <b>{alertname}</b>}
      {Object.entries(others).map(([key, value]) => (
        <span key={key} className="chip">
          {key}={value}
        </span>
      ))}
    </span>
  );
}

function WhatChanged({ incident: { id, started_at, ended_at } }: { incident: IncidentData }) {
  // The evidence grows with each sample in the first minutes.
  const seconds = now() - Date.parse(started_at) < 300_000 ? 15 : 60;
  const query = useQuery<CausesData>(
    `/api/v1/analysis/causes?incident=${id}`,
    ended_at ? Number.POSITIVE_INFINITY : seconds,
  );
  return (
    <Card title="What changed?">
      <QueryView query={query}>{(causes) => <Causes causes={causes} />}</QueryView>
    </Card>
  );
}

function Details({ incident }: { incident: IncidentData & Handling }) {
  const { id, started_at: start, ended_at: end, runbook, impact, affected } = incident;
  const actions = useIncidentActions();
  const alerting = incident.alerts.flatMap(({ labels }) => labels.resource_id ?? []);
  const targets = [...alerting.filter((one) => one === incident.cause), ...alerting, ...affected];
  useShortcut("a", () => end ?? incident.acknowledged_by ?? actions?.acknowledge([id]));
  useShortcut("m", () => end ?? actions?.silence(incident));
  return (
    <>
      <p className="large-value">{incident.title}</p>
      <ExternalLinks links={incident.links} />
      <section className="card" aria-label="Summary">
        <StatList
          all={[
            ["Status", capitalize(incident.state), incident.severity && `severity ${incident.severity}`],
            [
              "Duration",
              end ? formatDuration(Date.parse(end) - Date.parse(start)) : <Age key="" since={start} />,
              `started ${formatTimestamp(start)}`,
            ],
            ["Notified", incident.notified.join(", ") || "No one", incident.not_notified],
            ["Acknowledged by", incident.acknowledged_by ?? "No one"],
            ["Assignee", incident.assignee ?? "No one", actions && !end && <Assignment key="" incident={incident} />],
          ]}
        />
        {incident.outside_cause && <p>{incident.outside_cause}</p>}
        {/* The runbook comes from a label and can be any text, so only HTTP(S) URLs become links. */}
        {runbook && <p>Runbook: {/^https?:\/\//i.test(runbook) ? <a href={runbook}>{runbook}</a> : runbook}</p>}
      </section>
      <Notes incident={incident} />
      <ActionsCard targets={[...new Set(targets)]} filter={{ incident: String(id) }} />
      <WhatChanged incident={incident} />
      {impact > 0 && (
        <Card title={`Affected resources (${number(impact)})`}>
          <p className="tools spaced">
            {affected.map((other) => (
              <ResourceLink key={other} id={other} />
            ))}
            {impact > affected.length && <span className="muted">and {number(impact - affected.length)} more</span>}
          </p>
        </Card>
      )}
      <Card title="Timeline">
        <Table
          rows={incident.timeline.map((line, place) => ({ ...line, place }))}
          id={({ place }) => place}
          emptyText="No events yet."
          columns={[
            { name: "Time", cell: ({ at }) => formatTimestamp(at) },
            { name: "Event", kind: "wide", cell: ({ text, times }) => (times > 1 ? `${text} (${times} times)` : text) },
          ]}
        />
      </Card>
      <Card title="Alerts">
        <Table
          rows={incident.alerts}
          id={({ fingerprint }) => fingerprint}
          emptyText="No alerts."
          columns={[
            { name: "Fired at", cell: ({ fired_at }) => formatTimestamp(fired_at) },
            { name: "Alert", kind: "wide", cell: ({ labels }) => <Chips labels={labels} /> },
          ]}
        />
      </Card>
    </>
  );
}

export default function Incident({ id }: { id: string }) {
  const path = `/api/v1/incidents/${encodeSegment(id)}`;
  const query = useQuery<IncidentData & Handling>(path, 3);
  return (
    <>
      <Heading title={`Incident ${id}`} mark={query.data && <HealthIcon health={healthOf(query.data)} />}>
        {query.data && <IncidentActions incident={query.data} />}
        {query.data && <CloseIncidentButton incident={query.data} />}
        <a href={`${ROOT}${path}/report`} download={`incident-${id}.md`}>
          Download report
        </a>
      </Heading>
      <QueryView query={query}>{(incident) => <Details incident={incident} />}</QueryView>
    </>
  );
}
