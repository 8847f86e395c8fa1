import { Plus } from "lucide-react";
import { type ReactNode, useState } from "react";
import { write } from "../../api/client";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { formatTimestamp } from "../../base/format";
import { ShowMore } from "../../components/analysis/parts";
import { Card, type Column, Empty, Heading, QueryView, Table } from "../../components/layout";
import { runAction } from "../../components/toasts";
import { MatcherBadges } from "./labels";
import { formatMatchers } from "./matchers";
import { type Silence, SilenceDialog } from "./SilenceDialog";

const STATES = { active: "Active", pending: "Scheduled", expired: "Ended" };

const COLUMNS: Column<Silence>[] = [
  {
    name: "Silence",
    kind: "wide",
    cell: ({ matchers, comment }) => (
      <>
        <MatcherBadges matchers={matchers} />
        <span className="muted">{comment}</span>
      </>
    ),
  },
  { name: "State", cell: ({ status }) => STATES[status.state] },
  { name: "Created by", cell: ({ createdBy }) => createdBy },
  { name: "Start", cell: ({ startsAt }) => formatTimestamp(startsAt) },
  { name: "End", cell: ({ endsAt }) => formatTimestamp(endsAt) },
];

async function endSilence({ id, matchers, startsAt, endsAt, createdBy, comment }: Silence) {
  await write("DELETE", `/api/v2/silence/${id}`);
  const undo = () => write("POST", "/api/v2/silences", { matchers, startsAt, endsAt, createdBy, comment });
  return { text: "Ended the silence.", undo };
}

const hasEnded = ({ status }: Silence): boolean => status.state === "expired";

export default function Silences() {
  const { canWrite } = usePermissions();
  const query = useQuery<Silence[]>("/api/v2/silences", 15);
  const [editing, setEditing] = useState<Partial<Silence>>();
  const current = query.data?.filter((silence) => !hasEnded(silence)) ?? [];
  const ended = query.data?.filter(hasEnded) ?? [];

  const actions = (silence: Silence) => {
    const { matchers, comment } = silence;
    const button = (verb: string, act: () => void) => (
      <button type="button" aria-label={`${verb} silence ${formatMatchers(matchers)}`} onClick={act}>
        {verb}
      </button>
    );
    if (hasEnded(silence)) return button("Repeat", () => setEditing({ matchers, comment }));
    return (
      <span className="tools row-actions">
        {button("Edit", () => setEditing(silence))}
        {button("End", () => runAction(() => endSilence(silence)))}
      </span>
    );
  };
  const columns = canWrite ? [...COLUMNS, { name: "Actions", cell: actions }] : COLUMNS;
  const table = (all: Silence[], empty?: ReactNode) => (
    <ShowMore all={all} initial={25}>
      {(rows) => <Table rows={rows} id={({ id }) => id} columns={columns} empty={empty} />}
    </ShowMore>
  );
  const addButton = canWrite && (
    <button type="button" className="primary" onClick={() => setEditing({})}>
      <Plus /> Add silence
    </button>
  );
  const empty = (
    <Empty title="Nothing is silenced" action={addButton}>
      A silence stops the notifications of matching alerts for a while. Checks continue, and outages still count against
      uptime.
    </Empty>
  );
  return (
    <>
      <Heading title="Silences">{current.length > 0 && addButton}</Heading>
      <div className="card">
        <QueryView query={query}>{() => table(current, empty)}</QueryView>
      </div>
      {ended.length > 0 && <Card title="Recently ended">{table(ended)}</Card>}
      {editing && <SilenceDialog silence={editing} close={() => setEditing(undefined)} />}
    </>
  );
}
