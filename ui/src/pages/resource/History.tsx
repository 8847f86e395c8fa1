import { useMemo, useState } from "react";
import { Link } from "wouter";
import { get } from "../../api/client";
import type { TimeRange } from "../../api/promql";
import type { Anomaly, DetailsTable } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import type { Limit, Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { formatDuration, parseDuration, percent, unitOf } from "../../base/format";
import { hasPathItem, metricTitle } from "../../base/titles";
import { buildUrl, encodeSegment, useQueryParams } from "../../base/url";
import { adjusting } from "../../components/adjustments/AdjustButton";
import { chartLimits, limitFor } from "../../components/adjustments/values";
import { AnomalyTable, useAnomalies } from "../../components/analysis/Anomalies";
import { Axis, HealthTimeline, useTimeline } from "../../components/HealthTimeline";
import { describeCounts } from "../../components/health";
import { Card, QueryView } from "../../components/layout";
import type { Line } from "../../components/lines";
import { MissingSamples } from "../../components/Result";
import { timeParams, useTimeRange } from "../../components/timeRange";
import { Codes } from "./Codes";
import { MetricChart } from "./MetricChart";
import { fitPeriod } from "./periods";
import { ThresholdDialog } from "./ThresholdDialog";

/** Number of charts shown until the user expands the list. */
const INITIAL_CHARTS = 6;
const PRIMARY_METRICS =
  /^((cpu|memory|disk)_usage_percent|network_io_bytes_per_sec|load1|duration_ms|rtt_avg_ms|status_code|matches)$/;
const USAGE_METRICS = /^(cpu_[a-z]+|[a-z]+_usage)_percent(:|$)/;
const CODE_METRICS = /^[^:]*(status|exit)_code(:|$)/;

interface MetricHistory {
  warnings?: string[];
  series: Record<string, [number, number][]>;
  period: TimeRange;
  step: number;
}

interface MetricProps {
  name: string;
  title: string;
  resource: Resource;
  measured: MetricHistory;
  period: TimeRange;
  anomalies: Anomaly[] | undefined;
  limits: Limit[];
}

/** Rounds a usage to hundredths of a percent, so that the chart of an idle resource does not magnify noise. */
function pointsOf(name: string, { series }: MetricHistory): [number, number][] {
  const points = series[name] ?? [];
  return USAGE_METRICS.test(name) ? points.map(([time, value]) => [time, Math.round(value * 100) / 100]) : points;
}

function Metric({ name, title, resource, measured, period, anomalies, limits }: MetricProps) {
  const [{ canWrite }, [isOpen, setOpen]] = [usePermissions(), useState(false)];
  const interval = (parseDuration(resource.interval) ?? 0) / 1000;
  // An unchanged value is stored only every three minutes, so shorter intervals are not gaps. HTTP timings always
  // change, so there a missing status code means that no response arrived.
  const isEveryCheck = name === "status_code" && "http" in resource.check;
  const maxGap = Math.max(isEveryCheck ? 1.9 * interval : Math.max(200, 3 * interval), 1.5 * measured.step);
  // The legend has the metric's name, which thresholds and queries need. The title has the path of a file system.
  const legend = hasPathItem(name) ? name.slice(0, name.indexOf(":")) : name;
  const lines: [Line] = useMemo(
    () => [{ name: legend, points: pointsOf(name, measured), maxGap, style: { fill: 12 } }],
    [name, legend, measured, maxGap],
  );
  // A check that gets no response has no code, so the last code does not extend to the present.
  const codesEnd = name in resource.metrics.extra ? period.to : (lines[0].points.at(-1)?.[0] ?? 0) * 1000;
  // A change to the declaration would have no effect beneath an adjustment.
  const ownsThreshold = resource.managed_by === "api" && !limitFor(limits, name)?.adjustments.length;
  const edit = () => (ownsThreshold ? setOpen(true) : adjusting.set({ id: resource.resource_id, code: name }));
  const chart = { title, lines, period, unit: unitOf(name) };
  const button = (
    <button type="button" className="plain" aria-label={`Thresholds for ${name}`} onClick={edit}>
      Thresholds
    </button>
  );
  return (
    <Card title={title} tools={canWrite && button}>
      {CODE_METRICS.test(name) ? (
        <Codes line={lines[0]} period={period} end={codesEnd} />
      ) : (
        <MetricChart
          {...chart}
          height={200}
          limits={chartLimits(limits, name)}
          {...{ id: resource.resource_id, metric: name, anomalies }}
        />
      )}
      {isOpen && <ThresholdDialog resource={resource} metric={name} chart={chart} close={() => setOpen(false)} />}
    </Card>
  );
}

/** Links to the changes around the resource in the page's time range. */
function ChangesLink({ id }: { id: string }) {
  const [parameters] = useQueryParams();
  const href = buildUrl("/analysis/changes", { resource_id: id, ...timeParams(parameters) });
  return <Link href={href}>What changed?</Link>;
}

interface Props {
  resource: Resource;
  tables: DetailsTable[] | undefined;
  limits: Limit[] | undefined;
}

/** Health timeline and metric charts for the same time range. */
export function History({ resource, tables, limits = [] }: Props) {
  const [id, time, [showsAll, setShowsAll]] = [resource.resource_id, useTimeRange(), useState(false)];
  const timeline = useTimeline(id, time, resource.sequence);
  const unusual = useAnomalies(time, id).data;
  const metrics = useQuery<MetricHistory>(`metrics ${id} ${time.key}`, time.refreshSeconds, {
    refetchOn: resource.sequence,
    load: async (signal) => {
      const period = time.period();
      const [from, to] = [Math.floor(period.from / 1000), Math.ceil(period.to / 1000)];
      const step = to - from > 7200 ? Math.ceil((to - from) / 720) : 0;
      const path = buildUrl(`/api/v1/dashboard/metrics/${encodeSegment(id)}`, {
        from: `${from}`,
        to: `${to}`,
        step: step ? `${step}` : null,
      });
      return { ...(await get<MetricHistory>(path, signal)), period, step };
    },
  });
  const starts = [
    ...(timeline.data?.timeline.slice(0, 1).map(({ from }) => Date.parse(from)) ?? []),
    ...Object.values(metrics.data?.series ?? {}).flatMap(([first]) => (first ? first[0] * 1000 : [])),
  ];
  const fitted = (period: TimeRange) => (time.isAbsolute ? period : fitPeriod(period, starts));
  const kind = Object.keys(resource.check)[0];
  const weight = (name: string) =>
    name in resource.thresholds || PRIMARY_METRICS.test(name) ? 0 : name.includes(":") ? 3 : unitOf(name) ? 1 : 2;
  const uptime = timeline.data && !time.isAbsolute && (
    <span>
      Uptime <b>{percent(timeline.data.uptime_percent)}</b>{" "}
      <span className="muted">
        ({describeCounts(timeline.data.seconds, (seconds) => formatDuration(seconds * 1000))})
      </span>
    </span>
  );
  return (
    <>
      <Card
        title="Health history"
        tools={
          <>
            {uptime}
            <ChangesLink id={id} />
          </>
        }
      >
        <QueryView query={timeline}>
          {(data) => (
            <>
              <HealthTimeline timeline={data.timeline} period={fitted(data.period)} />
              <Axis period={fitted(data.period)} />
            </>
          )}
        </QueryView>
      </Card>
      <MissingSamples reasons={metrics.data?.warnings} />
      <QueryView query={metrics}>
        {(measured) => {
          const names = Object.keys(measured.series).sort((a, b) => weight(a) - weight(b));
          if (names.length === 0) return null;
          return (
            <>
              <div className="charts">
                {names.slice(0, showsAll ? undefined : INITIAL_CHARTS).map((name) => (
                  <Metric
                    key={name}
                    name={name}
                    title={metricTitle(name, tables, kind)}
                    period={fitted(measured.period)}
                    anomalies={unusual?.anomalies}
                    {...{ resource, measured, limits }}
                  />
                ))}
              </div>
              {names.length > INITIAL_CHARTS && (
                <button type="button" className="align-start" onClick={() => setShowsAll(!showsAll)}>
                  {showsAll ? "Show fewer metrics" : `Show all ${names.length} metrics`}
                </button>
              )}
            </>
          );
        }}
      </QueryView>
      {unusual && unusual.total > 0 && (
        <Card title="Anomalies">
          <AnomalyTable found={unusual} ofOneResource />
        </Card>
      )}
    </>
  );
}
