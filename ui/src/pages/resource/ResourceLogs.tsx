import { INFRASTRUCTURE } from "../../api/client";
import { buildUrl, encodeSegment } from "../../base/url";
import { LogsCard } from "../../components/Logs";
import { periodParams, useTimeRange } from "../../components/timeRange";

/** The longest time range that the API searches. */
const MAX_RANGE = 30 * 86_400_000;

/** The resource's newest lines in the page's time range. */
export function ResourceLogs({ id }: { id: string }) {
  const time = useTimeRange();
  const path = `${INFRASTRUCTURE}/resources/${encodeSegment(id)}/logs`;
  const url = () => {
    const { from, to } = time.period();
    return buildUrl(path, { consistency: "stale", ...periodParams({ from: Math.max(from, to - MAX_RANGE), to }) });
  };
  return <LogsCard title="Logs" queryKey={`${path} ${time.key}`} url={url} />;
}
