import { get } from "../../api/client";
import type { Causes as CausesData } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { buildUrl, useQueryParams } from "../../base/url";
import { Causes } from "../../components/analysis/Causes";
import { DAY } from "../../components/analysis/describe";
import { ResourceLink } from "../../components/health";
import { Card, Hint, QueryView } from "../../components/layout";
import { periodParams, useTimeRange } from "../../components/timeRange";
import { ChangeLog } from "./ChangeLog";

/** The longest range that the node examines. */
const MAX_RANGE = 7 * DAY;

/** "What changed?" for the page's time range, and optionally for the symptom of one resource. */
export function Changes() {
  const [[parameters, change], time] = [useQueryParams(), useTimeRange()];
  const id = parameters.get("resource_id");
  const load = (signal: AbortSignal) => {
    const { from, to } = time.period();
    const period = periodParams({ from: Math.max(from, to - MAX_RANGE), to });
    return get<CausesData>(buildUrl("/api/v1/analysis/causes", { ...period, resource_id: id }), signal);
  };
  const query = useQuery(`causes ${id} ${time.key}`, Math.max(60, time.refreshSeconds), { load });
  const { from, to } = time.period();
  const subject = id && (
    <>
      <span className="with-icon">
        For <ResourceLink id={id} />
      </span>
      <button type="button" onClick={() => change({ resource_id: null }, true)}>
        Show all resources
      </button>
    </>
  );
  return (
    <>
      <ChangeLog />
      <Card title="What changed?" tools={subject}>
        {to - from > MAX_RANGE + 1000 && <Hint>Only the last 7 days of this time range are examined.</Hint>}
        <QueryView query={query}>{(causes) => <Causes causes={causes} />}</QueryView>
      </Card>
    </>
  );
}
