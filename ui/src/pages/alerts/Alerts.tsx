import { Link } from "wouter";
import type { Shift } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import type { Incident } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { count, formatDuration, formatTimestamp } from "../../base/format";
import { useShortcut } from "../../base/shortcuts";
import { Age, HealthIcon } from "../../components/health";
import { AcknowledgeButton, healthOf, useIncidentActions } from "../../components/incidentActions";
import { Card, type Column, Empty, Heading, Hint, QueryView, Table } from "../../components/layout";
import { muting } from "../../components/mute/MuteButton";
import { Muted, withholding } from "../../components/mute/Muted";
import { incidentSubject } from "../../components/mute/subjects";
import { NotificationWarning } from "../../components/NotificationWarning";
import { useFreezeOnHover } from "../../components/useFreezeOnHover";
import { withCode } from "../../components/withCode";
import { IncidentMuteButton } from "../mute/IncidentMuteButton";
import { OpenIncidentButton } from "./handling";

const MAX_INCIDENTS = 100;

const TITLE_COLUMN: Column<Incident> = {
  name: "Incident",
  kind: "wide",
  cell: (incident) => (
    <span className="with-icon wraps">
      <HealthIcon health={healthOf(incident)} />
      <Link href={`/incidents/${incident.id}`}>{withCode(incident.title)}</Link>
    </span>
  ),
};
const NOTIFIED_COLUMN: Column<Incident> = { name: "Notified", cell: ({ notified }) => notified.join(", ") || "–" };
const ACKNOWLEDGED_COLUMN: Column<Incident> = {
  name: "Acknowledged by",
  cell: ({ acknowledged_by }) => acknowledged_by ?? "–",
};

function Title(incident: Incident) {
  const muted = withholding(incident.muted);
  return (
    <>
      {TITLE_COLUMN.cell(incident)}
      {muted && (
        <p className="muted">
          <Muted muted={muted} />
        </p>
      )}
    </>
  );
}

function Actions(incident: Incident) {
  return (
    <span className="tools row-actions">
      <AcknowledgeButton incident={incident} />
      <IncidentMuteButton incident={incident} />
    </span>
  );
}

function OpenIncidents({ all }: { all: Incident[] }) {
  const [actions, { shown, release, pointer }] = [useIncidentActions(), useFreezeOnHover(all)];
  const present = (id: number) => all.find((one) => one.id === id);
  const focused = () => present(Number(document.activeElement?.closest("tr")?.dataset.id));
  useShortcut("a", () =>
    [focused() ?? []].flat().map(({ id, acknowledged_by }) => acknowledged_by ?? actions?.acknowledge([id])),
  );
  useShortcut("m", () => {
    const incident = focused();
    if (incident && actions) muting.set(incidentSubject(incident));
  });
  return (
    <div {...pointer}>
      {`${shown.map(({ id }) => id)}` !== `${all.map(({ id }) => id)}` && (
        <button type="button" className="primary pending-changes" onClick={release}>
          Show changes
        </button>
      )}
      <Table
        rows={shown.map((held) => present(held.id) ?? held)}
        id={({ id }) => id}
        empty={<Empty title="No open incidents">An incident opens when a resource is unhealthy or a rule fires.</Empty>}
        columns={[
          { ...TITLE_COLUMN, cell: Title },
          { name: "Duration", kind: "number", cell: ({ started_at }) => <Age since={started_at} /> },
          { name: "Alerts", kind: "number", cell: ({ firing }) => firing },
          NOTIFIED_COLUMN,
          ACKNOWLEDGED_COLUMN,
          { name: "Assignee", cell: ({ assignee }) => assignee ?? "–" },
          ...(actions ? [{ name: "Actions", cell: Actions }] : []),
        ]}
      />
      {all.length >= MAX_INCIDENTS && (
        <Hint>Showing the latest {MAX_INCIDENTS} incidents. The overview groups all of them by root cause.</Hint>
      )}
    </div>
  );
}

export default function Alerts() {
  const { canWrite } = usePermissions();
  const open = useQuery<Incident[]>(`/api/v1/incidents?open=true&limit=${MAX_INCIDENTS}`, 3);
  const past = useQuery<Incident[]>(`/api/v1/incidents?limit=${MAX_INCIDENTS}`, 30, { refetchOn: open.data?.length });
  const shifts = useQuery<Shift[]>("/api/v1/on-call", 60).data ?? [];
  const lasted = ({ started_at, ended_at }: Incident) =>
    formatDuration(Date.parse(ended_at ?? "") - Date.parse(started_at));
  return (
    <>
      <Heading title="Incidents">
        {shifts.map(({ schedule, receiver, until_local, next }) => (
          <span key={schedule} className="badge" title={`Until ${until_local}, then ${next || "no one"}`}>
            On call for {schedule}: <b>{receiver || "no one"}</b>
          </span>
        ))}
        {canWrite && <OpenIncidentButton />}
      </Heading>
      <NotificationWarning />
      <Card title={open.data?.length ? count(open.data.length, "open incident") : "Open incidents"}>
        <QueryView query={open}>{(all) => <OpenIncidents all={all} />}</QueryView>
      </Card>
      <Card title="Recently resolved">
        <QueryView query={past}>
          {(all) => (
            <Table
              rows={all.filter(({ state }) => state === "resolved").slice(0, 30)}
              id={({ id }) => id}
              emptyText="No recently resolved incidents."
              columns={[
                TITLE_COLUMN,
                { name: "Started", cell: ({ started_at }) => formatTimestamp(started_at) },
                { name: "Duration", kind: "number", cell: lasted },
                NOTIFIED_COLUMN,
                ACKNOWLEDGED_COLUMN,
              ]}
            />
          )}
        </QueryView>
      </Card>
    </>
  );
}
