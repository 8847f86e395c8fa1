import { useEffect, useState } from "react";
import { createPortal } from "react-dom";
import type Plot from "uplot";
import type { Exemplar } from "../../api/promql";
import { count, formatTimestamp, formatValue } from "../../base/format";
import { type LinkTemplate, linksOf } from "./exemplars";

export interface Exemplars {
  /** Undefined if they could not be read. */
  all?: Exemplar[];
  links: LinkTemplate[];
}

/** Marks exemplars in a plot, and is their entry in its legend. That names the last one pointed at, or the highest. */
export function ExemplarMarkers({ plot, all, links, unit }: Exemplars & { plot: Plot; unit?: string }) {
  const [markers, setMarkers] = useState<{ exemplar: Exemplar; left: number; top: number }[]>([]);
  const [chosenTime, setChosenTime] = useState<number>();
  useEffect(() => {
    const locate = (exemplar: Exemplar) => ({
      exemplar,
      left: plot.valToPos(exemplar.time, "x"),
      top: Math.max(0, Math.min(plot.bbox.height / devicePixelRatio, plot.valToPos(exemplar.value, "y") || 0)),
    });
    const place = () => setMarkers(all?.map(locate) ?? []);
    plot.hooks.draw = [...(plot.hooks.draw ?? []), place];
    plot.redraw(false);
    return () => {
      plot.hooks.draw = plot.hooks.draw?.filter((hook) => hook !== place);
    };
  }, [plot, all]);
  if (!all) return <span className="muted">exemplars unavailable</span>;
  const chosen = all.find(({ time }) => time === chosenTime) ?? all.toSorted((a, b) => b.value - a.value)[0];
  if (!chosen) return <span className="muted">No exemplars are stored for this time range.</span>;

  const describe = ({ value, labels }: Exemplar) =>
    [formatValue(value, unit), ...Object.entries(labels).map((pair) => pair.join(" "))].join(", ");
  const open = (exemplar: Exemplar) => {
    const [first] = linksOf(exemplar, links);
    if (first) window.open(first.url, "_blank", "noreferrer");
  };
  // The plot is an image to assistive technology. The keyboard reaches the links in the legend.
  const marks = markers.map(({ exemplar, left, top }) => (
    <span
      key={exemplar.time}
      className="exemplar"
      style={{ left, top }}
      aria-hidden="true"
      title={`${formatTimestamp(exemplar.time * 1000)} ${describe(exemplar)}`}
      onPointerEnter={() => setChosenTime(exemplar.time)}
      onClick={() => open(exemplar)}
    />
  ));
  return (
    <span>
      {createPortal(marks, plot.over)}
      <i className="exemplar" />
      {count(all.length, "exemplar")}
      <span className="muted">{describe(chosen)}</span>
      {linksOf(chosen, links).map(({ name, url }) => (
        <a key={name + url} href={url} target="_blank" rel="noreferrer">
          {name}
        </a>
      ))}
    </span>
  );
}
