// An incident, in the order of a responder's questions. The buttons come first, so that a phone shows them at once.

import { lazy, Suspense, useState } from "react";
import { send } from "../../api/client";
import type { Causes as CausesData } from "../../api/schemas";
import type { Incident as IncidentData } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { download } from "../../base/download";
import { capitalize, count, formatDuration, formatTimestamp, number } from "../../base/format";
import { useShortcut } from "../../base/shortcuts";
import { buildUrl, encodeSegment } from "../../base/url";
import { ActionsCard } from "../../components/actions/ActionsCard";
import { Causes } from "../../components/analysis/Causes";
import { ShowMore } from "../../components/analysis/parts";
import { ExternalLinks } from "../../components/ExternalLinks";
import { Age, HealthIcon, ResourceLink } from "../../components/health";
import {
  ACKNOWLEDGEMENT_LENGTHS,
  AcknowledgeButton,
  type AcknowledgementLength,
  healthOf,
  useIncidentActions,
} from "../../components/incidentActions";
import { LogsCard } from "../../components/Logs";
import { Badge, Card, Heading, Hint, QueryView, Select, Table } from "../../components/layout";
import { Menu } from "../../components/Menu";
import { muting } from "../../components/mute/MuteButton";
import { Muted, withholding } from "../../components/mute/Muted";
import { incidentSubject } from "../../components/mute/subjects";
import { runAction } from "../../components/toasts";
import { withCode } from "../../components/withCode";
import { IncidentMuteButton } from "../mute/IncidentMuteButton";
import { AddNoteButton, Assignment, CloseIncidentButton, Notes } from "./handling";
import { IncidentFaults } from "./IncidentFaults";
import { AlertLabels } from "./labels";
import "../../styles/alerts.css";

// Acknowledging must not wait for the chart library and the PromQL parser.
const IncidentChart = lazy(() => import("./IncidentChart"));

interface Props {
  incident: IncidentData;
}

function Responders({ incident }: Props) {
  const { notified, not_notified, muted, acknowledged_by, assignee } = incident;
  const canAssign = useIncidentActions() && !incident.ended_at;
  const reason = not_notified ?? withholding(muted)?.text;
  return (
    <section aria-label="Responders" className="responders">
      <dl>
        <dt>Notified</dt>
        <dd>
          {notified.join(", ") || "No one"}
          {reason && <span className="muted"> · {withCode(reason)}</span>}
        </dd>
        <dt>Acknowledged by</dt>
        <dd>{acknowledged_by ?? "No one"}</dd>
        <dt>Assignee</dt>
        <dd className="tools">
          {assignee ?? "No one"}
          {canAssign && <Assignment incident={incident} />}
        </dd>
      </dl>
    </section>
  );
}

function WhatIsBroken({ incident }: Props) {
  const { started_at: start, ended_at: end, runbook, severity, acknowledged_by } = incident;
  const muted = withholding(incident.muted);
  return (
    <Card title="What is broken?">
      <p className="incident-title">{withCode(incident.title)}</p>
      <p className="tools">
        <Badge>{!end && acknowledged_by ? `Acknowledged by ${acknowledged_by}` : capitalize(incident.state)}</Badge>
        {severity && <Badge title="Severity">{capitalize(severity)}</Badge>}
        {muted && (
          <Badge>
            <Muted muted={muted} />
          </Badge>
        )}
        <span className="muted">
          Started {formatTimestamp(start)} ·{" "}
          {end ? `lasted ${formatDuration(Date.parse(end) - Date.parse(start))}` : <Age since={start} />}
          {!end && " ago"}
        </span>
      </p>
      <Responders incident={incident} />
      {incident.outside_cause && <p>{incident.outside_cause}</p>}
      {/* The runbook comes from a label and can be any text, so only HTTP(S) URLs become links. */}
      {runbook && (
        <p>
          Runbook:{" "}
          {/^https?:\/\//i.test(runbook) ? (
            <a href={runbook} className="text-link">
              {runbook}
            </a>
          ) : (
            runbook
          )}
        </p>
      )}
      <IncidentFaults incident={incident} />
      <Suspense fallback={<p className="muted loading">Loading…</p>}>
        <IncidentChart incident={incident} />
      </Suspense>
      <ExternalLinks links={incident.links} />
    </Card>
  );
}

function WhoIsAffected({ incident: { impact, affected, alerts, firing, names } }: Props) {
  return (
    <Card title="Who is affected?">
      {impact > 0 ? (
        <div className="tools spaced">
          <b>{count(impact, "dependent resource")}</b>
          {affected.map((id) => (
            <ResourceLink key={id} id={id} name={names?.[id]} />
          ))}
          {impact > affected.length && <span className="muted">and {number(impact - affected.length)} more</span>}
        </div>
      ) : (
        <Hint>No dependent resource is known to be affected.</Hint>
      )}
      <ShowMore all={alerts} initial={5} total={Math.max(firing, alerts.length)}>
        {(rows) => (
          <Table
            rows={rows}
            id={({ fingerprint }) => fingerprint}
            emptyText="No alerts."
            columns={[
              { name: "Alert", kind: "wide", cell: ({ labels }) => <AlertLabels labels={labels} /> },
              { name: "Fired at", cell: ({ fired_at }) => formatTimestamp(fired_at) },
            ]}
          />
        )}
      </ShowMore>
    </Card>
  );
}

function WhatChanged({ incident: { id, started_at, ended_at } }: Props) {
  // The evidence grows with each sample in the first minutes.
  const seconds = now() - Date.parse(started_at) < 300_000 ? 15 : 60;
  const query = useQuery<CausesData>(
    `/api/v1/analysis/causes?incident=${id}`,
    ended_at ? Number.POSITIVE_INFINITY : seconds,
  );
  return (
    <Card title="What changed before?">
      <QueryView query={query}>{(causes) => <Causes causes={causes} began={started_at} />}</QueryView>
    </Card>
  );
}

function WhatWasLogged({ incident: { id, started_at, ended_at } }: Props) {
  // The latest lines of a resolved incident show only its recovery.
  const [until, setUntil] = useState(ended_at ? "start" : "latest");
  const url = buildUrl(`/api/v1/incidents/${id}/logs`, { to: until === "start" ? started_at : null });
  const options = { latest: "Latest", start: "When it started" };
  const tools = <Select label="Lines to show" value={until} options={options} onChange={setUntil} />;
  return <LogsCard title="What was logged?" queryKey={url} url={() => url} tools={tools} />;
}

function NotesCard({ incident }: Props) {
  return (
    <Card title="Notes" tools={useIncidentActions() && <AddNoteButton incident={incident} />}>
      {incident.notes.length === 0 && <Hint>No notes yet.</Hint>}
      <Notes incident={incident} />
    </Card>
  );
}

function Details({ incident }: Props) {
  const { id, ended_at: end } = incident;
  const actions = useIncidentActions();
  const alerting = incident.alerts.flatMap(({ labels }) => labels.resource_id ?? []);
  const targets = [...alerting.filter((one) => one === incident.cause), ...alerting, ...incident.affected];
  useShortcut("a", () => end ?? incident.acknowledged_by ?? actions?.acknowledge([id]));
  useShortcut("m", () => end ?? (actions && muting.set(incidentSubject(incident))));
  return (
    <>
      <WhatIsBroken incident={incident} />
      <WhatChanged incident={incident} />
      <WhatWasLogged incident={incident} />
      <WhoIsAffected incident={incident} />
      <NotesCard incident={incident} />
      <ActionsCard targets={[...new Set(targets)]} filter={{ incident: String(id) }} />
      <Card title="Timeline">
        <Table
          rows={incident.timeline.map((line, place) => ({ ...line, place }))}
          id={({ place }) => place}
          emptyText="No events yet."
          columns={[
            { name: "Time", cell: ({ at }) => formatTimestamp(at) },
            {
              name: "Event",
              kind: "wide",
              cell: ({ text, times }) => withCode(times > 1 ? `${text} (${times} times)` : text),
            },
          ]}
        />
      </Card>
    </>
  );
}

function Buttons({ incident }: Props) {
  const actions = useIncidentActions();
  const acknowledgeItem = (length: AcknowledgementLength) =>
    actions &&
    !incident.ended_at && { name: `Acknowledge ${length}`, select: () => actions.acknowledge([incident.id], length) };
  const lengths = Object.keys(ACKNOWLEDGEMENT_LENGTHS) as AcknowledgementLength[];
  const downloadReport = async () => {
    const response = await send(`/api/v1/incidents/${incident.id}/report`);
    download(`incident-${incident.id}.md`, await response.text(), "text/markdown");
    return { text: "Downloaded the report." };
  };
  return (
    <>
      <AcknowledgeButton incident={incident} isPrimary />
      <IncidentMuteButton incident={incident} />
      <CloseIncidentButton incident={incident} />
      <Menu
        label="More actions for this incident"
        items={[...lengths.map(acknowledgeItem), { name: "Download report", select: () => runAction(downloadReport) }]}
      />
    </>
  );
}

export default function Incident({ id }: { id: string }) {
  const query = useQuery<IncidentData>(`/api/v1/incidents/${encodeSegment(id)}`, 3);
  return (
    <>
      <Heading title={`Incident ${id}`} mark={query.data && <HealthIcon health={healthOf(query.data)} />}>
        {query.data && <Buttons incident={query.data} />}
      </Heading>
      <QueryView query={query}>{(incident) => <Details incident={incident} />}</QueryView>
    </>
  );
}
