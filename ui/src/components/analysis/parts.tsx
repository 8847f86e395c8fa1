// Small components that the results of the analysis share.

import { type ReactNode, useState } from "react";
import { Link } from "wouter";
import { resourcePath } from "../../api/checks";
import type { AnalysedSeries, AnalysisProgress, ResourceDetails } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { count, number } from "../../base/format";
import { hasPathItem } from "../../base/titles";
import { buildUrl, type QueryParams, resourcePage } from "../../base/url";
import { Hint, Warning } from "../layout";
import { ResourceName } from "../ResourceName";
import { withCode } from "../withCode";
import { labelsText, seriesTitle } from "./describe";

/** Explains why results may be missing. Renders nothing if they are complete. */
export function Progress({ progress: { computed_at, pending, skipped, warnings } }: { progress: AnalysisProgress }) {
  return (
    <>
      {computed_at === null && <Warning>The analysis is starting. Results appear after its first run.</Warning>}
      {pending > 0 && (
        <Warning>Warming up: the history of {count(pending, "series", "series")} is still being read.</Warning>
      )}
      {skipped > 0 && (
        <Warning>
          Skipped {count(skipped, "series", "series")} for lack of memory. Raise <code>analysis.memory</code> to include
          them.
        </Warning>
      )}
      {[...new Set(warnings)].map((text) => (
        <Warning key={text}>{withCode(text)}</Warning>
      ))}
    </>
  );
}

/** Only the details of a resource have the real paths of its file systems. */
export function SeriesTitle({ series }: { series: AnalysedSeries }) {
  const { resource_id: id, metric } = series;
  const path = id && hasPathItem(metric) ? `${resourcePath(id)}/details?consistency=stale` : null;
  return seriesTitle(series, useQuery<ResourceDetails>(path, Infinity).data?.tables);
}

/** A link to the resource of a series, whose charts then show the time range `time`; or the labels of a PromQL series. */
export const SeriesOwner = ({ series, time }: { series: AnalysedSeries; time: QueryParams }) =>
  series.resource_id ? (
    <Link href={buildUrl(resourcePage(series.resource_id), time)}>
      <ResourceName id={series.resource_id} />
    </Link>
  ) : (
    <span title={labelsText(series)}>{labelsText(series) || "–"}</span>
  );

/** A bar for a percentage that is also written next to it. */
export function UsageBar({ percent, level }: { percent: number; level?: "WARNING" | "CRITICAL" }) {
  return (
    <span className={`usage-bar ${level ?? ""}`}>
      <span style={{ width: `${Math.max(0, Math.min(100, percent))}%` }} />
    </span>
  );
}

interface ShowMoreProps<T> {
  all: T[];
  /** Number of items shown at first. */
  initial: number;
  /** Number of items on the node, which may have returned only some. */
  total?: number;
  children: (shown: T[]) => ReactNode;
}

/** Shows the start of a list, with a button for the rest. */
export function ShowMore<T>({ all, initial, total = all.length, children }: ShowMoreProps<T>) {
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? all : all.slice(0, initial);
  return (
    <>
      {(shown.length > 0 || all.length === 0) && children(shown)}
      {shown.length === all.length && total > all.length && (
        <Hint>
          Showing the first {number(all.length)} of {number(total)}.
        </Hint>
      )}
      {all.length > initial && (
        <button type="button" className="plain align-start" onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? "Show fewer" : `Show ${number(all.length - initial)} more`}
        </button>
      )}
    </>
  );
}
