import { useState } from "react";
import type { MissedChecks as Missed } from "../../api/schemas";
import type { Coverage } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { count, number, percent } from "../../base/format";
import { ResourceLink } from "../../components/health";
import { Card, QueryView, Table } from "../../components/layout";

/** Check coverage, with the resources that missed checks for each reason. */
export function CheckCoverage() {
  const [reason, setReason] = useState<string>();
  const coverage = useQuery<Coverage>("/api/v1/coverage?since=1h", 60);
  const missed = useQuery<Missed[]>(reason ? "/api/v1/coverage/missed?since=1h&limit=1000" : null, 60);
  return (
    <Card title="Check coverage in the last hour">
      <QueryView query={coverage}>
        {({ expected, uptime_ratio, missed }) => (
          <p className="tools">
            <span>
              <b>{percent(uptime_ratio * 100)}</b> of {count(expected, "scheduled check")} ran.
            </span>
            {Object.entries(missed).map(([name, checks]) => (
              <button
                key={name}
                type="button"
                aria-pressed={name === reason}
                onClick={() => setReason(name === reason ? undefined : name)}
              >
                {number(checks)} missed: {name.replaceAll("_", " ")}
              </button>
            ))}
          </p>
        )}
      </QueryView>
      {reason && (
        <QueryView query={missed}>
          {(all) => (
            <Table
              rows={all.filter((one) => one.missed[reason]).slice(0, 50)}
              id={({ resource_id }) => resource_id}
              emptyText="The resources with the most missed checks have none with this reason."
              columns={[
                { name: "Resource", kind: "wide", cell: ({ resource_id }) => <ResourceLink id={resource_id} /> },
                {
                  name: "Missed checks",
                  kind: "number",
                  cell: (one) => `${number(one.missed[reason] ?? 0)} of ${number(one.expected)}`,
                },
              ]}
            />
          )}
        </QueryView>
      )}
    </Card>
  );
}
