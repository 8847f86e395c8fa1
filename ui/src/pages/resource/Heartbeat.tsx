import { useState } from "react";
import { INFRASTRUCTURE, write } from "../../api/client";
import type { Ping } from "../../api/schemas";
import type { Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { timeOfDay } from "../../base/format";
import { encodeSegment } from "../../base/url";
import { Card, Dialog } from "../../components/layout";
import { Snippet } from "../../components/Snippet";
import { Form, showToast } from "../../components/toasts";

/** Shows how a job reports to its push check. The node sends the URL only to users who may report. */
export function Heartbeat({ resource, url }: { resource: Resource; url: string }) {
  const path = `${INFRASTRUCTURE}/resources/${encodeSegment(resource.resource_id)}/ping`;
  const { data: job } = useQuery<Ping>(path, 30, { refetchOn: resource.revision });
  const [isRotating, setRotating] = useState(false);
  const { push } = resource.check as { push?: { schedule?: string; time_zone?: string; ttl?: string } };
  const command = `your-command; curl -fsS -m 10 --retry 5 -o /dev/null ${url}/$?`;
  const rotate = async () => {
    await write("POST", `${path}/rotate`);
    setRotating(false);
    showToast({ text: "The ping URL was replaced." });
  };
  return (
    <Card
      title="Heartbeat"
      tools={
        <button type="button" onClick={() => setRotating(true)}>
          Replace URL
        </button>
      }
    >
      {job && (
        <p>
          {job.started_at && `Running since ${timeOfDay(job.started_at, now())}. `}
          {job.reported_at ? `Last report: ${timeOfDay(job.reported_at, now())}.` : "No report yet."} The next report{" "}
          {Date.parse(job.deadline) < now() ? "was" : "is"} due by {timeOfDay(job.deadline, now())}.
        </p>
      )}
      <Snippet name="Ping URL" text={url} />
      <Snippet name="Crontab line" text={`${push?.schedule ?? "0 * * * *"} ${command}`} />
      <p className="muted">
        {push?.schedule
          ? `The schedule is in ${push.time_zone ?? "UTC"}, which must be the time zone of cron.`
          : `Adjust the schedule so that the job reports at least every ${push?.ttl}.`}{" "}
        Request the URL on success, or append <code>/start</code>, <code>/fail</code> or an exit code. Anyone who has it
        can report for this job.
      </p>
      {isRotating && (
        <Dialog title="Replace the ping URL" close={() => setRotating(false)}>
          <Form action="Replace URL" submit={rotate}>
            <p>The current URL stops working immediately. Give the new one to the job before its next run.</p>
          </Form>
        </Dialog>
      )}
    </Card>
  );
}
