import { useState } from "react";
import { createPortal } from "react-dom";
import { Link } from "wouter";
import { get, writeCount } from "../../api/client";
import type { TimeRange } from "../../api/promql";
import type { ChangeList, ChangeRecord } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { count, formatTimestamp } from "../../base/format";
import { buildUrl } from "../../base/url";
import { periodParams } from "../timeRange";
import { concerns, type Labels } from "./markers";

const MAX_MARKERS = 500;
const REFRESH_SECONDS = 15;
/** Periods are rounded outwards to this, so that the charts of a page ask for the same one. */
const ROUNDING = 600_000;
/** Time for which those charts share a response. */
const SHARED_FOR = 3000;

const requests = new Map<string, Promise<ChangeList>>();

function sharedGet(path: string): Promise<ChangeList> {
  const key = `${writeCount.get()} ${path}`;
  const known = requests.get(key);
  if (known) return known;
  const request = get<ChangeList>(path);
  requests.set(key, request);
  setTimeout(() => requests.delete(key), SHARED_FOR);
  return request;
}

const describe = ({ resource_id: id, title }: ChangeRecord) => (id ? `${id.split(":").at(-1)}: ${title}` : title);

interface Props {
  /** The plot area, whose width is `period`. */
  area: HTMLElement | undefined;
  period: TimeRange;
  /** The resource whose metric the chart shows. Otherwise the labels of `series` choose the changes. */
  resourceId?: string;
  series: { labels?: Labels }[];
}

/** Marks the recorded changes in a plot, and is their entry in its legend. */
export function ChangeMarkers({ area, period, resourceId, series }: Props) {
  const [hovered, setHovered] = useState<string>();
  const { from, to } = period;
  const rounded = { from: Math.max(0, from - (from % ROUNDING)), to: to - (to % ROUNDING) + ROUNDING };
  const filter = { ...periodParams(rounded), resource_id: resourceId };
  const path = buildUrl("/api/v1/changes", { ...filter, limit: `${MAX_MARKERS}` });
  const { data, failure } = useQuery(path, REFRESH_SECONDS, { load: () => sharedGet(path) });
  if (!data) return failure && <span className="muted">changes unavailable</span>;

  const share = ({ at }: ChangeRecord) => (Date.parse(at) - from) / (to - from);
  const shown = data.items
    .filter((change) => share(change) >= 0 && share(change) <= 1)
    .filter((change) => resourceId || series.some(({ labels = {} }) => concerns(change, labels)));
  const named = shown.find(({ id }) => id === hovered) ?? shown[0];
  if (!named && !data.next) return null;
  const markers = shown.map((change) => (
    <span
      key={change.id}
      className="change-marker"
      style={{ left: `${100 * share(change)}%` }}
      title={`${formatTimestamp(change.at)} ${describe(change)}`}
      onPointerEnter={() => setHovered(change.id)}
    />
  ));
  return (
    <span className="change-legend">
      {area && createPortal(markers, area)}
      <i />
      <Link href={buildUrl("/analysis/changes", filter)}>
        {count(shown.length, "change")}
        {data.next && ", older ones not shown"}
      </Link>
      {named && <span className="muted">{describe(named)}</span>}
    </span>
  );
}
