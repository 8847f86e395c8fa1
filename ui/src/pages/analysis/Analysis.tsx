import { Link } from "wouter";
import { usePermissions } from "../../api/session";
import { buildUrl, useQueryParams } from "../../base/url";
import { AnomalyTable, useAnomalies } from "../../components/analysis/Anomalies";
import { Progress } from "../../components/analysis/parts";
import { Card, Heading, Hint, QueryView } from "../../components/layout";
import { TimeRangePicker, timeParams, useTimeRange } from "../../components/timeRange";
import { Changes } from "./Changes";
import { Doctor } from "./Doctor";
import { Scorecard } from "./Scorecard";

const ANOMALY_RANGE = "1d";

function Anomalies() {
  const query = useAnomalies(useTimeRange(ANOMALY_RANGE));
  const emptyText = "No anomalies in this time range. Select a longer one; they are retained for 7 days.";
  return (
    <QueryView query={query}>
      {(found) => (
        <>
          <Progress progress={found.progress} />
          <Card title="Anomalies">
            <Hint>Values that are unusual for their series. They change no health and notify no one.</Hint>
            <AnomalyTable
              found={found}
              emptyText={found.progress.series ? emptyText : "No series to analyse. Add a check that reports metrics."}
            />
          </Card>
        </>
      )}
    </QueryView>
  );
}

/** `range` is the default time range of a tab that has one. */
const TABS = [
  { path: "anomalies", name: "Anomalies", Content: Anomalies, range: ANOMALY_RANGE, allowsSelector: true },
  { path: "changes", name: "What changed?", Content: Changes, range: "1h", allowsSelector: true },
  { path: "doctor", name: "Doctor", Content: Doctor, allowsSelector: true },
  { path: "scorecard", name: "Scorecard", Content: Scorecard },
];

export default function Analysis({ tab = "anomalies" }: { tab?: string }) {
  const [[parameters], { caller }] = [useQueryParams(), usePermissions()];
  const allowed = TABS.filter(({ allowsSelector }) => allowsSelector || !caller?.selector);
  const current = allowed.find(({ path }) => path === tab);
  const missing = TABS.some(({ path }) => path === tab)
    ? "This view covers all resources. It needs a user or a token that has no selector."
    : "There is no such view. Select one above.";
  return (
    <>
      <Heading title="Analysis">{current?.range && <TimeRangePicker initial={current.range} />}</Heading>
      <nav aria-label="Analysis" className="tabs">
        {allowed.map(({ path, name }) => (
          <Link
            key={path}
            href={buildUrl(`/analysis/${path}`, timeParams(parameters))}
            aria-current={path === tab ? "page" : undefined}
          >
            {name}
          </Link>
        ))}
      </nav>
      {!caller ? <p className="muted loading">Loading…</p> : current ? <current.Content /> : <Hint>{missing}</Hint>}
    </>
  );
}
