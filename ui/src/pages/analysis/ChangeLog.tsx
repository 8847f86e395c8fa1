import { lazy, Suspense, useState } from "react";
import type { ChangeList } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { buildUrl, useQueryParams } from "../../base/url";
import { ChangeTable } from "../../components/changes/ChangeTable";
import { Card, QueryView, Select } from "../../components/layout";
import { periodParams, useTimeRange } from "../../components/timeRange";

const ChangeDialog = lazy(() => import("../../components/changes/ChangeDialog"));

const KINDS = {
  "": "All kinds",
  deployment: "Deployments",
  rollout: "Rollouts",
  failover: "Failovers",
  inventory: "Daily inventory",
};

/** The recorded changes, newest first. Only an absolute time range limits them, because they are rare. */
export function ChangeLog() {
  const [parameters, change] = useQueryParams();
  const time = useTimeRange();
  const { canWrite } = usePermissions();
  const [isRecording, setRecording] = useState(false);
  const id = parameters.get("resource_id");
  const kind = parameters.get("kind") ?? "";
  const period = time.isAbsolute ? periodParams(time.period()) : {};
  const query = useQuery<ChangeList>(
    buildUrl("/api/v1/changes", { ...period, resource_id: id, kind, limit: "500" }),
    15,
  );
  const tools = (
    <>
      <Select label="Kind of change" value={kind} options={KINDS} onChange={(kind) => change({ kind }, true)} />
      {canWrite && (
        <button type="button" className="primary" onClick={() => setRecording(true)}>
          Record change
        </button>
      )}
    </>
  );
  const emptyText = "None recorded. A pipeline records its deployments with “bellwether change create”.";
  return (
    <Card title={time.isAbsolute ? "Changes in this time range" : "Latest changes"} tools={tools}>
      <QueryView query={query}>{(list) => <ChangeTable list={list} emptyText={emptyText} />}</QueryView>
      <Suspense>{isRecording && <ChangeDialog resourceId={id} close={() => setRecording(false)} />}</Suspense>
    </Card>
  );
}
