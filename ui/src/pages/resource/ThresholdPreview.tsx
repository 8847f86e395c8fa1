// The last seven days as a threshold would have seen them.
//
// Invariant: missing data is stated, and never reads as "would not have fired".

import { type ComponentProps, useMemo } from "react";
import { evaluateSteps, type QueryResult } from "../../api/promql";
import type { Threshold } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { count, formatDuration, formatTimestamp, parseDuration, unitOf } from "../../base/format";
import { useDebounced } from "../../base/useDebounced";
import { ShowMore } from "../../components/analysis/parts";
import { Chart } from "../../components/Chart";
import { HealthLabel } from "../../components/health";
import { Hint, QueryView, Table } from "../../components/layout";
import type { Line } from "../../components/lines";
import { MAX_ROUTED, RoutingSummary, recipients, useRouting, WhoIsNotified } from "../../components/WhoIsNotified";
import { type Firing, historyQuery, replay } from "./firings";
import { fitPeriod } from "./periods";

const WEEK = 7 * 86_400_000;
/** A week of these steps stays below the 11,000 points that a query may return. */
const STEP_SECONDS = 60;
/** Shorter gaps in the data, such as restarts, are not worth a warning. */
const TOLERATED_GAP = 3_600_000;

interface Props {
  resource: ComponentProps<typeof WhoIsNotified>["resource"] & { id: string };
  metric: string;
  limit: Threshold;
  /** The time for which the node keeps a value without a new result. */
  staleAfter: string;
}

function Notifications({ resource, firings, end }: Pick<Props, "resource"> & { firings: Firing[]; end: number }) {
  const latest = firings.slice(0, MAX_ROUTED);
  const routing = useRouting(
    latest.map(({ from, health }) => ({ resource, health_status: health, at: new Date(from) })),
  );
  const rows = latest.map((firing, index) => ({ ...firing, routed: routing.data?.[index] }));
  return (
    <>
      <RoutingSummary query={routing} isPast />
      {firings.length > MAX_ROUTED && <Hint>Only the latest {MAX_ROUTED} alerts were routed.</Hint>}
      <ShowMore all={rows} initial={3} total={firings.length}>
        {(shown) => (
          <Table
            rows={shown}
            id={({ from }) => from}
            columns={[
              { name: "Fired", cell: ({ from }) => formatTimestamp(from) },
              { name: "Level", cell: ({ health }) => <HealthLabel health={health} /> },
              { name: "Duration", cell: ({ from, to }) => (to >= end ? "Until now" : formatDuration(to - from)) },
              {
                name: "Notified",
                kind: "wide",
                cell: ({ routed }) => routed && (recipients(routed).join(", ") || "No one"),
              },
            ]}
          />
        )}
      </ShowMore>
    </>
  );
}

/** Returns the milliseconds for which a line has data. */
function coveredTime({ points, maxGap }: Line): number {
  const spans = points.map(([at], index) => at - (points[index - 1]?.[0] ?? Number.NEGATIVE_INFINITY));
  return 1000 * spans.reduce((sum, span) => sum + (span > maxGap ? STEP_SECONDS : span), 0);
}

function verdict(firings: Firing[], { points }: Line, limit: Threshold): string {
  if (points.length === 0) return "No data, so it is unknown whether it would have fired";
  if (typeof (limit.warning ?? limit.critical) !== "number") return "Enter a level to see when it would have fired";
  return `${firings.length > 0 ? `Would have fired ${count(firings.length, "time")}` : "Would not have fired"} in the last 7 days`;
}

function Replay({ resource, metric, limit, staleAfter, history }: Props & { history: QueryResult }) {
  const maxGap = Math.max(STEP_SECONDS * 1.5, (parseDuration(staleAfter) ?? 0) / 1000);
  const lines: [Line] = useMemo(
    () => [{ name: metric, labels: history.series[0]?.labels, points: history.series[0]?.points ?? [], maxGap }],
    [metric, history, maxGap],
  );
  const [line] = lines;
  const overlay = useMemo(() => ({ firing: replay(line, limit) }), [line, limit]);
  const covered = coveredTime(line);
  const period = fitPeriod(
    history.period,
    line.points.slice(0, 1).map(([at]) => at * 1000),
  );
  return (
    <>
      <p className="large-value" role="status">
        {verdict(overlay.firing, line, limit)}
      </p>
      {covered > 0 && covered < WEEK - TOLERATED_GAP && (
        <p className="caution">There is data for only {formatDuration(covered)} of these 7 days.</p>
      )}
      {history.warnings.map((warning) => (
        <p key={warning} className="caution">
          {warning}
        </p>
      ))}
      {covered > 0 && (
        <Chart
          title="Preview"
          lines={lines}
          period={period}
          unit={unitOf(metric)}
          height={130}
          limits={{ WARNING: limit.warning, CRITICAL: limit.critical }}
          overlay={overlay}
        />
      )}
      {overlay.firing.length > 0 ? (
        <Notifications resource={resource} firings={overlay.firing} end={period.to} />
      ) : (
        <WhoIsNotified resource={resource} health={typeof limit.critical === "number" ? "CRITICAL" : "WARNING"} />
      )}
      <p className="form-hint">
        An estimate from one value per minute, with today's routes and schedules. It ignores past maintenance, forecasts
        and adaptive limits.
      </p>
    </>
  );
}

export default function ThresholdPreview(props: Props) {
  const { resource, metric, limit } = props;
  const expr = historyQuery(resource.id, metric, limit);
  const isSettled = useDebounced(expr) === expr;
  const load = (signal: AbortSignal) => {
    const to = Math.ceil(now() / 1000) * 1000;
    return evaluateSteps(expr, { from: to - WEEK, to }, STEP_SECONDS, signal);
  };
  const query = useQuery(isSettled ? expr : null, Number.POSITIVE_INFINITY, { load });
  const hasValidLevels = [limit.warning, limit.critical].every((level) => typeof (level ?? 0) === "number");
  if (!hasValidLevels || parseDuration(limit.for ?? "0s") === undefined)
    return <Hint>Correct the levels and the duration to see the preview.</Hint>;
  return (
    <section className="form-field" aria-label={`Preview of ${metric}`}>
      <QueryView query={query}>{(history) => <Replay {...props} history={history} />}</QueryView>
    </section>
  );
}
