import type { Headroom as HeadroomData, HeadroomLoss } from "../../api/schemas";
import { capitalize, formatValue } from "../../base/format";
import { UsageBar } from "../../components/analysis/parts";
import { Card, Table } from "../../components/layout";

const TIGHT_PERCENT = 90;

function Usage({ percent, lost }: { percent: number; lost?: string }) {
  const level = percent > 100 ? "CRITICAL" : percent >= TIGHT_PERCENT ? "WARNING" : undefined;
  return (
    <span className="with-icon wrapping">
      <UsageBar percent={percent} level={level} />
      {formatValue(percent, "percent")}
      {lost && <span className="muted">without {lost}</span>}
      {percent > 100 && <b>does not fit</b>}
    </span>
  );
}

const afterLoss = (loss: HeadroomLoss | null, unit: string) =>
  loss ? <Usage percent={loss.used_percent} lost={loss.name} /> : <span className="muted">only one known {unit}</span>;

/** The usage of each cluster without its largest node or zone. The node omits it for users with a selector. */
export function Headroom({ all }: { all: HeadroomData[] }) {
  return (
    <Card title="Headroom if a node or zone is lost">
      <Table
        rows={all.map((one, place) => ({ ...one, place }))}
        id={({ place }) => place}
        columns={[
          { name: "Cluster", cell: ({ cluster }) => cluster || "unnamed" },
          { name: "Nodes", kind: "number", cell: ({ nodes }) => nodes },
          {
            name: "Measure",
            cell: ({ resource, basis }) => `${resource === "cpu" ? "CPU" : capitalize(resource)} ${basis}`,
          },
          { name: "Now", cell: ({ used_percent }) => <Usage percent={used_percent} /> },
          { name: "Largest node lost", cell: ({ without_node }) => afterLoss(without_node, "node") },
          { name: "Largest zone lost", cell: ({ without_zone }) => afterLoss(without_zone, "zone") },
        ]}
      />
    </Card>
  );
}
