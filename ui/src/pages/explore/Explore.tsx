import { BellPlus, LayoutDashboard, Play } from "lucide-react";
import { useEffect, useState } from "react";
import { Link } from "wouter";
import { evaluate, expandVariables, stepOf } from "../../api/promql";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { unitOf } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { isHistogram } from "../../components/buckets";
import { HealthTimeline, useTimeline } from "../../components/HealthTimeline";
import { ResourceLink } from "../../components/health";
import { Card, Heading, QueryView, Select } from "../../components/layout";
import { PromqlEditor } from "../../components/PromqlEditor";
import { LastValues, type Results } from "../../components/Result";
import { TimeRangePicker, timeParams, useTimeRange } from "../../components/timeRange";
import { AddToDashboard } from "../dashboards/AddToDashboard";
import type { Panel } from "../dashboards/model";
import { Distribution } from "./Distribution";
import { Graph } from "./Graph";

const EXAMPLES = {
  "Resources by health": "count by (health_status) (bellwether_resource_health)",
  "Highest CPU usage": "topk(5, bellwether_resource_cpu_usage_percent)",
  "Slowest checks": "topk(5, bellwether_resource_duration_ms)",
};
const MAX_TIMELINES = 6;
const POINTS = 400;
const VIEWS = { "": "Heatmap", lines: "One line per bucket" };

/** Returns the unit of the metrics, if they all have the same. */
function commonUnit(metrics: string[]): string | undefined {
  const units = new Set(metrics.map(unitOf));
  return units.size === 1 ? [...units][0] : undefined;
}

/** Functions drop a histogram's name from the result but keep its bounds, so their unit is read from the query. */
function bucketUnit(expr: string): string | undefined {
  const words = expr.split(/\W+/).map((word) => word.replace(/_bucket$/, ""));
  return commonUnit(words.filter(unitOf));
}

function Examples() {
  const [parameters] = useQueryParams();
  return (
    <Card title="Example queries">
      <ul className="example-queries">
        {Object.entries(EXAMPLES).map(([name, expr]) => (
          <li key={name}>
            <Link href={buildUrl("/explore", { ...timeParams(parameters), expr })}>{name}</Link>
            <code className="muted">{expr}</code>
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** A resource's health timeline, shown below the graph. */
function Health({ id }: { id: string }) {
  const { data } = useTimeline(id, useTimeRange());
  return (
    data && (
      <div className="timeline-row">
        <ResourceLink id={id} />
        <HealthTimeline {...data} />
      </div>
    )
  );
}

function Lines({ expr, results, unit }: { expr: string; results: Results; unit?: string }) {
  const series = results.flatMap((result) => result.series);
  const ids = [...new Set(series.flatMap(({ labels }) => labels.resource_id ?? []))].slice(0, MAX_TIMELINES);
  return (
    <>
      <Graph key={expr} expr={expr} results={results} unit={unit}>
        {ids.map((id) => (
          <Health key={id} id={id} />
        ))}
      </Graph>
      {series.length > 0 && (
        <Card title="Latest values">
          <LastValues results={results} unit={unit} />
        </Card>
      )}
    </>
  );
}

export default function Explore() {
  const [parameters, change] = useQueryParams();
  const time = useTimeRange();
  const { canWrite } = usePermissions();
  const expr = parameters.get("expr") ?? "";
  const [text, setText] = useState(expr);
  useEffect(() => setText(expr), [expr]);
  const [runs, setRuns] = useState(0);
  const [newPanel, setNewPanel] = useState<Panel>();
  const load = async (signal: AbortSignal): Promise<Results> => [await evaluate(expr, time.period(), POINTS, signal)];
  const query = useQuery(expr ? `${expr} ${time.key}` : null, time.refreshSeconds, { load, refetchOn: runs });
  const entered = text.trim();
  const run = () => {
    change({ expr: entered }, entered !== expr);
    setRuns(runs + 1);
  };

  const series = query.data?.[0]?.series ?? [];
  const hasBucketSeries = isHistogram(series) && !series.some(({ histograms }) => histograms);
  const view = hasBucketSeries && parameters.get("view") === "lines" ? "lines" : "";
  const isHeatmap = isHistogram(series) && view !== "lines";
  const unit = isHeatmap ? bucketUnit(expr) : commonUnit(series.map(({ labels }) => labels.__name__ ?? ""));
  const View = isHeatmap ? Distribution : Lines;
  const addPanel = () => {
    const panel: Panel = { title: "", kind: "line", width: 6, queries: [{ expr: entered }] };
    // The result says nothing about a query that has been edited since.
    setNewPanel(entered === expr ? { ...panel, kind: isHeatmap ? "heatmap" : "line", unit } : panel);
  };
  // A rule has no time range from which to derive variables such as `$__rate_interval`.
  const ruleExpr = expandVariables(entered, time.period(), stepOf(time.period(), POINTS));
  return (
    <>
      <Heading title="Explore">
        <TimeRangePicker />
      </Heading>
      <div className="card">
        <div className="tools explore-query">
          <PromqlEditor label="PromQL" value={text} onChange={setText} onRun={run} />
          <button type="button" className="primary" onClick={run}>
            <Play /> Run query
          </button>
        </div>
        <div className="tools">
          <span className="form-hint explore-keys">Enter runs the query. Shift+Enter starts a new line.</span>
          {hasBucketSeries && (
            <Select label="Show as" value={view} options={VIEWS} onChange={(chosen) => change({ view: chosen })} />
          )}
          {canWrite && entered && (
            <>
              <button type="button" onClick={addPanel}>
                <LayoutDashboard /> Add to dashboard
              </button>
              <Link className="button" href={buildUrl("/rules/edit", { expr: ruleExpr })}>
                <BellPlus /> Create alert
              </Link>
            </>
          )}
        </div>
      </div>
      {expr ? (
        <QueryView query={query}>{(results) => <View expr={expr} results={results} unit={unit} />}</QueryView>
      ) : (
        <Examples />
      )}
      {newPanel && <AddToDashboard panel={newPanel} close={() => setNewPanel(undefined)} />}
    </>
  );
}
