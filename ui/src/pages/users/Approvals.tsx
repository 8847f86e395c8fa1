import { write } from "../../api/client";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { formatTimestamp } from "../../base/format";
import { Card, QueryView, Table } from "../../components/layout";
import { runAction } from "../../components/toasts";

interface Approval {
  id: string;
  summary: string;
  details: string[];
  requested_by: string;
  expires_at: string;
  state: "pending" | "approved";
  approved_by: string | null;
}

const APPROVALS = "/api/v1/approvals";

function Change({ approval: { summary, details } }: { approval: Approval }) {
  return (
    <div>
      <b>{summary}</b>
      {details.length > 0 && <p className="multiline muted">{details.join("\n")}</p>}
    </div>
  );
}

function Decision({ approval: { id, state, requested_by } }: { approval: Approval }) {
  const isOwn = usePermissions().caller?.name === requested_by;
  const approve = async () => {
    await write("POST", `${APPROVALS}/${id}/approve`);
    return { text: `Approved. ${requested_by} can now repeat the change.` };
  };
  const reject = async () => {
    await write("DELETE", `${APPROVALS}/${id}`);
    return { text: isOwn ? "Withdrawn." : "Rejected." };
  };
  return (
    <span className="tools">
      {state === "pending" && !isOwn && (
        <button type="button" onClick={() => runAction(approve)}>
          Approve
        </button>
      )}
      <button type="button" onClick={() => runAction(reject)}>
        {isOwn ? "Withdraw" : "Reject"}
      </button>
    </span>
  );
}

/** The changes that wait for a second admin, or for their requester to repeat them. */
export function Approvals() {
  const query = useQuery<{ items: Approval[] }>(APPROVALS, 10);
  return (
    <Card title="Approvals">
      <QueryView query={query}>
        {({ items }) => (
          <Table
            rows={items}
            id={({ id }) => id}
            emptyText="No change is waiting for approval."
            columns={[
              { name: "ID", cell: ({ id }) => id },
              { name: "Change", kind: "wide", cell: (one) => <Change approval={one} /> },
              { name: "Requested by", cell: ({ requested_by }) => requested_by },
              {
                name: "State",
                cell: (one) => (one.state === "pending" ? "Pending" : `Approved by ${one.approved_by}`),
              },
              { name: "Expires", cell: ({ expires_at }) => formatTimestamp(expires_at) },
              { name: "Actions", cell: (one) => <Decision approval={one} /> },
            ]}
          />
        )}
      </QueryView>
    </Card>
  );
}
