import { type ReactNode, useEffect, useRef, useState } from "react";
import { Link } from "wouter";
import { evaluate } from "../../api/promql";
import { useQuery } from "../../api/useQuery";
import { formatValue } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { ResultHeatmap } from "../../components/Heatmap";
import { Card, QueryView } from "../../components/layout";
import { emptyText, LastValues, QueryWarnings, ResultChart, type Results } from "../../components/Result";
import { timeParams, useTimeRange } from "../../components/timeRange";
import { interpolateQuery, interpolateText, type Scope } from "./interpolate";
import type { Panel } from "./model";
import "../../styles/dashboards.css";

/** The number of steps in a chart. The other kinds show only the latest value. */
const POINTS: Partial<Record<Panel["kind"], number>> = { line: 240, heatmap: 120 };

interface DataProps {
  panel: Panel;
  canZoom?: boolean;
}

function Visualization({ panel: { kind, title, unit }, ...chart }: DataProps & { results: Results }) {
  if (kind === "line") return <ResultChart title={title} unit={unit} {...chart} />;
  if (kind === "heatmap") return <ResultHeatmap title={title} unit={unit} {...chart} />;
  const { results } = chart;
  const all = results.flatMap(({ series }) => series);
  if (kind === "table" || all.length > 1)
    return (
      // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be focusable
      <div className="scroll-box" tabIndex={0}>
        <LastValues results={results} unit={unit} />
      </div>
    );
  return all[0] ? (
    <p className="stat">{formatValue(all[0].points.at(-1)?.[1], unit)}</p>
  ) : (
    <p className="muted">{emptyText(results, "No data")}</p>
  );
}

/** Detects when an element first nears the viewport, so that large dashboards do not run all their queries at once. */
function useNearViewport() {
  const ref = useRef<HTMLDivElement>(null);
  const [wasSeen, setSeen] = useState(false);
  useEffect(() => {
    const observer = new IntersectionObserver((all) => all.some((one) => one.isIntersecting) && setSeen(true), {
      rootMargin: "1200px",
    });
    if (ref.current) observer.observe(ref.current);
    return () => observer.disconnect();
  }, []);
  return [ref, wasSeen] as const;
}

/** Runs a panel's queries, unless it is deferred, and shows the results. */
export function PanelData({ panel, scope, canZoom, isDeferred }: DataProps & { scope: Scope; isDeferred?: boolean }) {
  const time = useTimeRange();
  const points = POINTS[panel.kind] ?? 1;
  const queries = panel.queries.map(({ expr, legend = "" }) => ({
    expr: interpolateQuery(expr, scope),
    legend: interpolateText(legend, scope),
  }));
  const load = (signal: AbortSignal): Promise<Results> => {
    const period = time.period();
    return Promise.all(
      queries.map(async ({ expr, legend }) => ({ ...(await evaluate(expr, period, points, signal)), legend })),
    );
  };
  const key = isDeferred ? null : JSON.stringify([points, queries, time.key]);
  const query = useQuery(key, time.refreshSeconds, { load });
  return (
    <QueryView query={query}>
      {(results) => (
        <>
          <Visualization panel={panel} results={results} canZoom={canZoom} />
          <QueryWarnings results={results} />
        </>
      )}
    </QueryView>
  );
}

export function PanelView({ panel, scope, tools }: { panel: Panel; scope: Scope; tools?: ReactNode }) {
  const { kind } = panel;
  const title = interpolateText(panel.title, scope);
  const [parameters] = useQueryParams();
  const [ref, wasSeen] = useNearViewport();
  const expr = interpolateQuery(panel.queries[0]?.expr ?? "", scope);
  const explore = kind in POINTS && (
    <Link href={buildUrl("/explore", { ...timeParams(parameters), expr })} aria-label={`Explore ${title}`}>
      Explore
    </Link>
  );
  return (
    <div ref={ref} className={`is-${kind}`} style={{ gridColumnEnd: `span ${panel.width}` }}>
      <Card title={title || "Untitled"} tools={tools ?? explore}>
        {kind === "text" ? (
          <p className="text">{interpolateText(panel.text ?? "", scope)}</p>
        ) : (
          <PanelData panel={{ ...panel, title }} scope={scope} isDeferred={!wasSeen} />
        )}
      </Card>
    </div>
  );
}
