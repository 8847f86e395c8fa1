import { Link } from "wouter";
import { INFRASTRUCTURE, write } from "../../api/client";
import type { Shift } from "../../api/schemas";
import { useRights } from "../../api/session";
import type { Incident, Labels, Window } from "../../api/types";
import { useAsk } from "../../api/useAsk";
import { useLetter } from "../../base/keys";
import { count, duration, moment } from "../../base/words";
import { Age, Mark } from "../../parts/health";
import { Answer, Card, type Column, Heading, Quiet, Table } from "../../parts/layout";
import { act } from "../../parts/notices";
import { healthOf, IncidentActions, usePaging } from "../../parts/paging";
import { useHold } from "../../parts/useHold";
import { Windows } from "../../parts/Windows";

const SHOWN = 100;

interface Silence {
  id: string;
  matchers: { name: string; value: string; isRegex: boolean; isEqual?: boolean }[];
  endsAt: string;
  createdBy: string;
  comment: string;
  status: { state: string };
}

const WHAT: Column<Incident> = {
  name: "Incident",
  kind: "wide",
  cell: (incident) => (
    <span className="named wraps">
      <Mark health={healthOf(incident)} />
      <Link href={`/incidents/${incident.id}`}>{incident.title}</Link>
    </span>
  ),
};
const TOLD: Column<Incident> = { name: "Notified", cell: ({ notified }) => notified.join(", ") || "–" };
const TAKEN: Column<Incident> = { name: "Acknowledged by", cell: ({ acknowledged_by }) => acknowledged_by ?? "–" };

function Open({ all, muted }: { all: Incident[]; muted: (labels: Labels) => boolean }) {
  const [paging, { shown, release, pointer }] = [usePaging(), useHold(all)];
  const present = (id: number) => all.find((one) => one.id === id);
  const focused = () => present(Number(document.activeElement?.closest("tr")?.dataset.id));
  useLetter("a", () =>
    [focused() ?? []].flat().map(({ id, acknowledged_by }) => acknowledged_by ?? paging?.take([id])),
  );
  useLetter("m", () => [focused() ?? []].flat().map((incident) => paging?.mute(incident)));
  const isMuted = ({ alerts, firing }: Incident) =>
    alerts.length >= Math.max(1, firing) && alerts.every(({ labels }) => muted(labels));
  return (
    <div {...pointer}>
      {`${shown.map(({ id }) => id)}` !== `${all.map(({ id }) => id)}` && (
        <button type="button" className="primary news" onClick={release}>
          Show changes
        </button>
      )}
      <Table
        rows={shown.map((held) => present(held.id) ?? held)}
        id={({ id }) => id}
        none="No open incidents."
        columns={[
          WHAT,
          { name: "Duration", kind: "number", cell: ({ started_at }) => <Age since={started_at} /> },
          { name: "Alerts", kind: "number", cell: (one) => `${one.firing}${isMuted(one) ? ", silenced" : ""}` },
          TOLD,
          TAKEN,
          ...(paging ? [{ name: "Actions", cell: (one: Incident) => <IncidentActions incident={one} /> }] : []),
        ]}
      />
      {all.length >= SHOWN && (
        <Quiet>Showing the latest {SHOWN} incidents. The overview groups all of them by root cause.</Quiet>
      )}
    </div>
  );
}

function Silences({ all }: { all: Silence[] }) {
  const { mayChangeAll } = useRights();
  const sign = ({ isEqual = true, isRegex }: Silence["matchers"][0]) =>
    isRegex ? (isEqual ? "=~" : "!~") : isEqual ? "=" : "!=";
  const end = ({ id }: Silence) => (
    <button
      type="button"
      onClick={() => act(() => write("DELETE", `/api/v2/silence/${id}`).then(() => ({ text: "Silence expired." })))}
    >
      Expire
    </button>
  );
  return (
    <Table
      rows={all}
      id={({ id }) => id}
      none="No active or pending silences."
      columns={[
        {
          name: "Matchers",
          kind: "wide",
          cell: ({ matchers }) => matchers.map((one) => one.name + sign(one) + one.value).join(", "),
        },
        { name: "Created by", cell: ({ createdBy, comment }) => `${createdBy}: ${comment}` },
        { name: "Ends", cell: ({ endsAt }) => moment(endsAt) },
        ...(mayChangeAll ? [{ name: "Actions", cell: end }] : []),
      ]}
    />
  );
}

export default function Alerts() {
  const open = useAsk<Incident[]>(`/api/v1/incidents?open=true&limit=${SHOWN}`, 3);
  const past = useAsk<Incident[]>(`/api/v1/incidents?limit=${SHOWN}`, 30, { news: open.data?.length });
  const silences = useAsk<Silence[]>("/api/v2/silences", 15);
  const windows = useAsk<Window[]>(`${INFRASTRUCTURE}/maintenance`, 30);
  const shifts = useAsk<Shift[]>("/api/v1/on-call", 60).data ?? [];
  const plain = silences.data?.filter(
    ({ status, matchers }) => status.state === "active" && matchers.every((one) => !one.isRegex),
  );
  const muted = (labels: Labels) =>
    plain?.some(({ matchers }) =>
      matchers.every(({ name, value, isEqual = true }) => ((labels[name] ?? "") === value) === isEqual),
    ) ?? false;
  const lasted = ({ started_at, ended_at }: Incident) => duration(Date.parse(ended_at ?? "") - Date.parse(started_at));
  return (
    <>
      <Heading title="Alerts">
        {shifts.map(({ schedule, receiver, until_local, next }) => (
          <span key={schedule} className="chip" title={`Until ${until_local}, then ${next}`}>
            On call for {schedule}: <b>{receiver}</b>
          </span>
        ))}
      </Heading>
      <Card title={open.data?.length ? count(open.data.length, "open incident") : "Open incidents"}>
        <Answer to={open}>{(all) => <Open all={all} muted={muted} />}</Answer>
      </Card>
      <Card title="Silences">
        <Answer to={silences}>
          {(all) => <Silences all={all.filter(({ status }) => status.state !== "expired")} />}
        </Answer>
      </Card>
      <Card title="Maintenance windows">
        <Answer to={windows}>{(all) => <Windows all={all} />}</Answer>
      </Card>
      <Card title="Recently resolved">
        <Answer to={past}>
          {(all) => (
            <Table
              rows={all.filter(({ state }) => state === "resolved").slice(0, 30)}
              id={({ id }) => id}
              none="No recently resolved incidents."
              columns={[
                WHAT,
                { name: "Started", cell: ({ started_at }) => moment(started_at) },
                { name: "Duration", kind: "number", cell: lasted },
                TOLD,
                TAKEN,
              ]}
            />
          )}
        </Answer>
      </Card>
    </>
  );
}
