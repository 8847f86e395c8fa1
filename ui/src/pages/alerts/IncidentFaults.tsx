import { resourcePath } from "../../api/checks";
import { get } from "../../api/client";
import { sharedMachine } from "../../api/machines";
import type { ResourceDetails } from "../../api/schemas";
import type { Incident, Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { MachineLink } from "../../components/health";
import { HEALTH_ALERT } from "../../components/mute/subjects";
import { FaultTable } from "../resource/FaultCards";
import { faultsOf } from "../resource/faults";

async function load(id: string, signal: AbortSignal) {
  const resource = await get<Resource>(`${resourcePath(id)}?consistency=stale`, signal);
  const machine = resource.machine_name ? await sharedMachine(id, signal) : null;
  return { machine, isHttp: "http" in resource.check, faults: machine?.faults ?? faultsOf(resource) };
}

/** The start of the body with which the server has rejected an HTTP check's last request. */
function ErrorResponse({ id }: { id: string }) {
  const { data } = useQuery<ResourceDetails>(`${resourcePath(id)}/details?consistency=stale`, 15);
  const [status, body] = data?.tables.find(({ name }) => name === "error_response")?.rows[0] ?? [];
  if (!body) return null;
  return (
    <section className="error-response" aria-label="Error response">
      <p className="muted">The server responded with {String(status)}:</p>
      <pre>{String(body)}</pre>
    </section>
  );
}

/** The open faults of the resource or machine that has caused an incident. The chart below reports a failed request. */
export function IncidentFaults({ incident: { alerts, cause, ended_at } }: { incident: Incident }) {
  const ids = alerts.flatMap(({ labels }) => (labels.alertname === HEALTH_ALERT && labels.resource_id) || []);
  const id = ids.find((one) => one === cause) ?? ids[0] ?? "";
  const { data } = useQuery(id && !ended_at ? `faults ${id}` : null, 5, { load: (signal) => load(id, signal) });
  if (!data) return null;
  const { machine, isHttp, faults } = data;
  return (
    <>
      {machine && (
        <p className="tools">
          <span className="muted">Machine</span> <MachineLink machine={machine} health={machine.health_status} />
          {machine.diagnosis}
        </p>
      )}
      {isHttp && <ErrorResponse id={id} />}
      {faults.length > 0 && <FaultTable faults={faults} showsViews={!!machine} />}
    </>
  );
}
