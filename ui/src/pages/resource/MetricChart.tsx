import { type ComponentProps, useEffect, useMemo, useRef, useState } from "react";
import type { Anomaly } from "../../api/schemas";
import { useBaseline } from "../../components/analysis/useBaseline";
import { Chart } from "../../components/Chart";
import { useTimeRange } from "../../components/timeRange";

interface Props extends ComponentProps<typeof Chart> {
  id: string;
  metric: string;
  /** The anomalies of all metrics of the resource. */
  anomalies: Anomaly[] | undefined;
}

/** A metric's chart with its anomalies. The usual range loads once the chart is on screen; a failure only omits it. */
export function MetricChart({ id, metric, anomalies, ...chart }: Props) {
  const [place, time] = [useRef<HTMLDivElement>(null), useTimeRange()];
  const [wasSeen, setSeen] = useState(false);
  useEffect(() => {
    const observer = new IntersectionObserver((all) => all.some((one) => one.isIntersecting) && setSeen(true));
    if (place.current) observer.observe(place.current);
    return () => observer.disconnect();
  }, [place]);
  const bands = useBaseline(wasSeen ? { resource_id: id, metric } : null, time).data?.bands;
  const overlay = useMemo(() => {
    const own = anomalies?.filter(({ series }) => series.metric === metric);
    return { bands, markers: own?.map(({ started_at }) => Date.parse(started_at) / 1000) };
  }, [bands, anomalies, metric]);
  return (
    <div ref={place}>
      <Chart {...chart} overlay={overlay} resourceId={id} zoom={time.setAbsolute} />
    </div>
  );
}
