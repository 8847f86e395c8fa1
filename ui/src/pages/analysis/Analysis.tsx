import { usePermissions } from "../../api/session";
import { AddCheckLink } from "../../components/AddCheckLink";
import { AnomalyTable, useAnomalies } from "../../components/analysis/Anomalies";
import { Progress } from "../../components/analysis/parts";
import { Empty, Heading, Hint, QueryView } from "../../components/layout";
import { TimeRangePicker, useTimeRange } from "../../components/timeRange";
import { Changes } from "./Changes";
import { Doctor } from "./Doctor";
import { NotInForce } from "./NotInForce";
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
          <div className="card">
            <Hint>Values that are unusual for their series. They change no health and notify no one.</Hint>
            {found.total > 0 && <AnomalyTable found={found} emptyText={emptyText} />}
            {found.total === 0 && found.progress.series > 0 && <Empty title="Nothing unusual">{emptyText}</Empty>}
            {found.total === 0 && found.progress.series === 0 && (
              <Empty title="No series to analyse" action={<AddCheckLink />}>
                Add a check that reports metrics.
              </Empty>
            )}
          </div>
        </>
      )}
    </QueryView>
  );
}

/** `range` is the default time range of a tab that has one. */
const TABS = [
  { path: "anomalies", name: "Anomalies", Content: Anomalies, range: ANOMALY_RANGE, allowsSelector: true },
  { path: "changes", name: "Changes", Content: Changes, range: "1h", allowsSelector: true },
  { path: "doctor", name: "Doctor", Content: Doctor, allowsSelector: true },
  { path: "not-in-force", name: "Not in force", Content: NotInForce, allowsSelector: true },
  { path: "scorecard", name: "Scorecard", Content: Scorecard },
];

export default function Analysis({ tab = "anomalies" }: { tab?: string }) {
  const { caller } = usePermissions();
  const allowed = TABS.filter(({ allowsSelector }) => allowsSelector || !caller?.selector);
  const current = allowed.find(({ path }) => path === tab);
  const missing = TABS.some(({ path }) => path === tab)
    ? "This view covers all resources. It needs a user or a token that has no selector."
    : "There is no such view. Select one above.";
  return (
    <>
      <Heading title={current?.name ?? "Analysis"}>
        {current?.range && <TimeRangePicker initial={current.range} />}
      </Heading>
      {!caller ? <p className="muted loading">Loading…</p> : current ? <current.Content /> : <Hint>{missing}</Hint>}
    </>
  );
}
