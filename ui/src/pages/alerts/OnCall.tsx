import { useState } from "react";
import { write } from "../../api/client";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { count, formatDuration, formatTimestamp } from "../../base/format";
import { encodeSegment } from "../../base/url";
import { ConfigurationLink } from "../../components/ConfigurationLink";
import { Card, type Column, Heading, Hint, QueryView, Table, Warning } from "../../components/layout";
import { Snippet } from "../../components/Snippet";
import { runAction } from "../../components/toasts";
import { OverrideDialog, type Period } from "./OverrideDialog";

type Shift = Period & { receiver: string | null; is_override: boolean };
type Override = Period & { id: string; receiver: string; by: string };

interface Shifts {
  items: Shift[];
  uncovered: Period[];
  rotation: string[];
  calendar_url: string | null;
}

const SCHEDULES = "/api/v1/schedules";
const DAYS = 14;
const PERIOD_COLUMNS: Column<Period>[] = [
  { name: "From", cell: ({ from }) => formatTimestamp(from) },
  { name: "To", cell: ({ to }) => formatTimestamp(to) },
];

function Uncovered({ periods }: { periods: Period[] }) {
  const [first] = periods;
  if (!first) return null;
  const total = periods.reduce((sum, { from, to }) => sum + Date.parse(to) - Date.parse(from), 0);
  return (
    <Warning>
      No one is on call for {formatDuration(total)} of the next {DAYS} days, in {count(periods.length, "gap")}. The
      first starts on {formatTimestamp(first.from)}.
    </Warning>
  );
}

function Overrides({ path, canOverride }: { path: string; canOverride: boolean }) {
  const query = useQuery<{ items: Override[] }>(path, 60);

  const cancel = ({ id }: Override) => (
    <button
      type="button"
      onClick={() => runAction(() => write("DELETE", `${path}/${id}`).then(() => ({ text: "Override cancelled." })))}
    >
      Cancel override
    </button>
  );
  return (
    <QueryView query={query}>
      {({ items }) =>
        items.length > 0 && (
          <Table<Override>
            rows={items}
            id={({ id }) => id}
            emptyText=""
            columns={[
              ...PERIOD_COLUMNS,
              { name: "Override", kind: "wide", cell: ({ receiver }) => receiver },
              { name: "Created by", cell: ({ by }) => by || "–" },
              ...(canOverride ? [{ name: "Actions", cell: cancel }] : []),
            ]}
          />
        )
      }
    </QueryView>
  );
}

function Schedule({ name, canOverride }: { name: string; canOverride: boolean }) {
  const path = `${SCHEDULES}/${encodeSegment(name)}`;
  const query = useQuery<Shifts>(`${path}/shifts?days=${DAYS}`, 60);
  const [taking, setTaking] = useState<Period>();

  const take = (shift: Shift) => (
    <button type="button" onClick={() => setTaking(shift)}>
      Take a shift…
    </button>
  );
  const onCall = ({ receiver, is_override }: Shift) =>
    receiver === null ? <b>No one</b> : `${receiver}${is_override ? " (override)" : ""}`;
  return (
    <Card title={name}>
      <QueryView query={query}>
        {({ items, uncovered, rotation, calendar_url }) => (
          <div className="form">
            <Uncovered periods={uncovered} />
            <Table<Shift>
              rows={items}
              id={({ from }) => from}
              emptyText={`No shifts in the next ${DAYS} days.`}
              columns={[
                ...PERIOD_COLUMNS,
                { name: "On call", kind: "wide", cell: onCall },
                ...(canOverride ? [{ name: "Actions", cell: take }] : []),
              ]}
            />
            <Overrides path={`${path}/overrides`} canOverride={canOverride} />
            {calendar_url && (
              <>
                <Snippet name="Calendar link" text={calendar_url} />
                <Hint>
                  Subscribe to it in your calendar; it needs no sign-in. Append <code>&receiver=NAME</code> for one
                  person's shifts.
                </Hint>
              </>
            )}
            {taking && (
              <OverrideDialog
                path={`${path}/overrides`}
                rotation={rotation}
                shift={taking}
                close={() => setTaking(undefined)}
              />
            )}
          </div>
        )}
      </QueryView>
    </Card>
  );
}

export default function OnCall() {
  const query = useQuery<{ schedule: string }[]>("/api/v1/on-call", 60);
  const { canWrite } = usePermissions();
  return (
    <>
      <Heading title="On-call" />
      <QueryView query={query}>
        {(all) =>
          all.length > 0 ? (
            all.map(({ schedule }) => <Schedule key={schedule} name={schedule} canOverride={canWrite} />)
          ) : (
            <Hint>
              No schedule is defined. An operator can add one under <ConfigurationLink />.
            </Hint>
          )
        }
      </QueryView>
    </>
  );
}
