// The service level objectives, with their results in the report's period.

import type { Objective } from "../../api/schemas";
import { count, formatDuration, percent } from "../../base/format";
import { HealthIcon } from "../../components/health";
import { Badge, Warning } from "../../components/layout";
import { ObjectList } from "../../components/objects/ObjectList";
import { OBJECTIVES, ObjectiveDialog, type ObjectiveSettings } from "./ObjectiveDialog";

function ErrorBudget({ objective }: { objective: Objective }) {
  const { budget_seconds: all, budget_left_seconds: left, uptime } = objective;
  // Unchecked time consumes no error budget, so low coverage must not look like success.
  const isKnown = (uptime.coverage_percent ?? 0) >= 90 && all > 0;
  return (
    <span className="with-icon">
      <HealthIcon health={left < 0 ? "CRITICAL" : !isKnown ? "UNKNOWN" : left < all / 4 ? "WARNING" : "HEALTHY"} />
      {left < 0
        ? `exceeded by ${formatDuration(-left * 1000)}`
        : isKnown
          ? `${percent((100 * left) / all, 0)} remaining`
          : "insufficient data"}
    </span>
  );
}

/** `results` is undefined until the report has loaded. It omits the objectives that cover none of its resources. */
export function Objectives({ results }: { results?: Objective[] }) {
  const resultOf = ({ name }: ObjectiveSettings) => results?.find((result) => result.name === name);
  const measure = (objective: ObjectiveSettings) => {
    const result = resultOf(objective);
    const resources = result ? count(result.resources, "resource") : "No resources in this report";
    return (
      <>
        {objective.total ? "PromQL ratio" : results && resources}{" "}
        {objective.selector && <Badge>{objective.selector}</Badge>}
        {result?.error && <Warning>Its queries failed: {result.error}</Warning>}
      </>
    );
  };
  const budget = (objective: ObjectiveSettings) => {
    const result = resultOf(objective);
    return result ? <ErrorBudget objective={result} /> : "unknown";
  };
  return (
    <ObjectList<ObjectiveSettings>
      kind={OBJECTIVES}
      Editor={ObjectiveDialog}
      help="Set a target such as 99.9 %, and get an alert when its error budget is consumed too fast."
      columns={[
        { name: "Measure", kind: "wide", cell: measure },
        { name: "Target", kind: "number", cell: ({ target_percent }) => `${target_percent} %` },
        { name: "Uptime", kind: "number", cell: (objective) => percent(resultOf(objective)?.uptime.uptime_percent, 3) },
        { name: "Error budget", cell: budget },
      ]}
    />
  );
}
