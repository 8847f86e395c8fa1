import { type ReactNode, useEffect, useRef, useState } from "react";
import { Link } from "wouter";
import { evaluate } from "../../api/promql";
import { useAsk } from "../../api/useAsk";
import { address } from "../../base/address";
import { measure } from "../../base/words";
import { Answer, Card } from "../../parts/layout";
import { useTime } from "../../parts/period";
import { Curves, LastValues, named, Remarks, type Results } from "../../parts/Result";
import type { Panel } from "./board";

function Shown({ panel: { kind, title, unit }, results }: { panel: Panel; results: Results }) {
  if (kind === "line") return <Curves title={title} results={results} unit={unit} />;
  const all = named(results);
  if (kind === "table" || all.length > 1)
    return (
      // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrollable region must be focusable
      <div className="short" tabIndex={0}>
        <LastValues results={results} unit={unit} />
      </div>
    );
  return all[0] ? <p className="stat">{measure(all[0].points.at(-1)?.[1], unit)}</p> : <p className="quiet">No data</p>;
}

/** Detects when an element first nears the viewport, so that large dashboards do not run all their queries at once. */
function useSeen() {
  const place = useRef<HTMLDivElement>(null);
  const [wasSeen, setSeen] = useState(false);
  useEffect(() => {
    const watcher = new IntersectionObserver((all) => all.some((one) => one.isIntersecting) && setSeen(true), {
      rootMargin: "1200px",
    });
    if (place.current) watcher.observe(place.current);
    return () => watcher.disconnect();
  }, []);
  return [place, wasSeen] as const;
}

export function PanelView({ panel, tools }: { panel: Panel; tools?: ReactNode }) {
  const [time, { kind, queries, title }] = [useTime(), panel];
  const [place, wasSeen] = useSeen();
  const load = (signal: AbortSignal): Promise<Results> => {
    const [period, points] = [time.period(), kind === "line" ? 240 : 1];
    return Promise.all(
      queries.map(async ({ expr, legend }) => ({ ...(await evaluate(expr, period, points, signal)), legend })),
    );
  };
  const asked = useAsk(kind === "text" || !wasSeen ? null : JSON.stringify([kind, queries, time.key]), time.every, {
    load,
  });
  const present = Object.fromEntries(new URLSearchParams(location.search));
  const explore = kind === "line" && (
    <Link href={address("/explore", { ...present, expr: queries[0]?.expr })} aria-label={`Explore ${title}`}>
      Explore
    </Link>
  );
  return (
    <div ref={place} className={`is-${kind}`} style={{ gridColumnEnd: `span ${panel.width}` }}>
      <Card title={title || "Untitled"} tools={tools ?? explore}>
        {kind === "text" ? (
          <p className="text">{panel.text}</p>
        ) : (
          <Answer to={asked}>
            {(results) => (
              <>
                <Shown panel={panel} results={results} />
                <Remarks results={results} />
              </>
            )}
          </Answer>
        )}
      </Card>
    </div>
  );
}
