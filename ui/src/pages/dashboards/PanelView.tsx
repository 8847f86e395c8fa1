import { type CSSProperties, type ReactNode, useEffect, useMemo, useRef, useState } from "react";
import { Link } from "wouter";
import { type Exemplar, queryExemplars } from "../../api/promql";
import { useQuery } from "../../api/useQuery";
import { buildUrl, useQueryParams } from "../../base/url";
import { thinOut } from "../../components/chart/exemplars";
import { type Appearance, compileRegex } from "../../components/chart/style";
import { ResultHeatmap } from "../../components/Heatmap";
import { Card, QueryView, Warning } from "../../components/layout";
import { QueryWarnings, ResultChart, type Results } from "../../components/Result";
import { timeParams, useTimeRange } from "../../components/timeRange";
import { interpolateQuery, interpolateText, type Scope } from "./interpolate";
import type { Panel, Position } from "./model";
import { PanelMarks } from "./PanelMarks";
import { appearanceOf, requestsOf, runRequest } from "./queries";
import { TablePanel } from "./TablePanel";
import { ValuePanel } from "./ValuePanel";
import "../../styles/dashboards.css";
import "../../styles/panels.css";

interface DataProps {
  panel: Panel;
  /** Set in the panel's editor, where a chart does not zoom, and explains why it has no exemplars. */
  isPreview?: boolean;
}

interface Loaded {
  results: Results;
  /** Undefined if they could not be read. */
  exemplars?: Exemplar[];
}

function Visualization({ panel, exemplars, isPreview, ...data }: DataProps & Loaded & { appearance: Appearance }) {
  const shared = { ...data, canZoom: !isPreview };
  const { kind, title, legend, links = [] } = panel;
  if (kind === "heatmap") return <ResultHeatmap title={title} unit={shared.appearance.style?.unit} {...shared} />;
  if (kind === "table") return <TablePanel panel={panel} {...shared} />;
  if (kind !== "line") return <ValuePanel panel={panel} {...shared} />;
  // Imported dashboards often request exemplars for series that have none.
  const showsExemplars = panel.queries.some((query) => query.exemplars) && (isPreview || exemplars?.length !== 0);
  const marked = showsExemplars ? { all: exemplars, links } : undefined;
  return <ResultChart title={title} legend={legend} exemplars={marked} {...shared} />;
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
export function PanelData({ panel, scope, isPreview, isDeferred }: DataProps & { scope: Scope; isDeferred?: boolean }) {
  const time = useTimeRange();
  const requests = requestsOf(panel, scope);
  // By value, because the panel and the scope are new objects in each render.
  const appearanceJson = JSON.stringify(appearanceOf(panel, scope));
  const appearance = useMemo((): Appearance => JSON.parse(appearanceJson), [appearanceJson]);
  const invalid = appearance.overrides?.find(({ regex }) => regex && !compileRegex(regex));
  const load = async (signal: AbortSignal): Promise<Loaded> => {
    const period = time.period();
    const results = Promise.all(requests.map((request) => runRequest(request, period, signal)));
    const marked = requests.filter(({ hasExemplars }) => hasExemplars);
    const exemplars = Promise.all(marked.map(({ expr }) => queryExemplars(expr, period, signal))).then(
      (all) => thinOut(all.flat(), period),
      () => undefined,
    );
    return { results: await results, exemplars: await exemplars };
  };
  const key = isDeferred ? null : JSON.stringify([requests, time.key]);
  const query = useQuery(key, time.refreshSeconds, { load });
  return (
    <QueryView query={query}>
      {(loaded) => (
        <>
          <Visualization panel={panel} appearance={appearance} isPreview={isPreview} {...loaded} />
          {invalid && <Warning>An override is ignored, because {invalid.regex} is not a regular expression.</Warning>}
          <QueryWarnings results={loaded.results} />
        </>
      )}
    </QueryView>
  );
}

interface Props {
  panel: Panel;
  scope: Scope;
  /** The place that the grid has given to the panel. */
  place?: Position;
  tools?: ReactNode;
}

export function PanelView({ panel, scope, place, tools }: Props) {
  const { kind } = panel;
  const title = interpolateText(panel.title, scope) || "Untitled";
  const [parameters] = useQueryParams();
  const [ref, wasSeen] = useNearViewport();
  const expr = interpolateQuery(panel.queries[0]?.expr ?? "", scope);
  const explore = (kind === "line" || kind === "heatmap") && (
    <Link href={buildUrl("/explore", { ...timeParams(parameters), expr })} aria-label={`Explore ${title}`}>
      Explore
    </Link>
  );
  const style = place
    ? { "--area": `${place.y + 1} / ${place.x + 1} / span ${place.h} / span ${place.w}`, "--rows": place.h }
    : { gridColumnEnd: `span ${panel.width}` };
  const allTools = (
    <>
      <PanelMarks panel={panel} title={title} scope={scope} />
      {tools ?? explore}
    </>
  );
  return (
    <div
      ref={ref}
      className={`is-${kind}`}
      style={style as CSSProperties}
      title={place && place.w < 4 ? title : undefined}
    >
      <Card title={title} tools={allTools}>
        {kind === "text" ? (
          <p className="text">{interpolateText(panel.text ?? "", scope)}</p>
        ) : (
          <PanelData panel={{ ...panel, title }} scope={scope} isDeferred={!wasSeen} />
        )}
      </Card>
    </div>
  );
}
