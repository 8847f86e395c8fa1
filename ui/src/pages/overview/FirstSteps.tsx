import { Link } from "wouter";
import { INFRASTRUCTURE } from "../../api/client";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { persistedStore, useStore } from "../../base/store";
import { buildUrl } from "../../base/url";
import { Card } from "../../components/layout";

/** An installation with more resources is no longer new. */
const MAX_RESOURCES = 25;
/** Finds a resource other than those with which the quick start monitors itself. */
const OWN_CHECK = buildUrl(`${INFRASTRUCTURE}/resources`, {
  labels: "app notin (bellwether,system)",
  fields: "resource_id",
  consistency: "stale",
  limit: "1",
});

const visibility = persistedStore("first-steps", "shown");

/** The steps from a new installation to its first notification. Hidden once all of them are done. */
export function FirstSteps({ resources }: { resources: number }) {
  const [{ canWriteAll }, isHidden] = [usePermissions(), useStore(visibility) === "hidden"];
  const isWanted = canWriteAll && !isHidden && resources <= MAX_RESOURCES;
  const checks = useQuery<unknown[]>(isWanted ? OWN_CHECK : null, 60, { refetchOn: resources }).data;
  const { data, failure } = useQuery<{ items: { last_success: string | null }[] }>(
    isWanted ? "/api/v1/receivers" : null,
    30,
  );
  if (!checks || !(data || (failure && checks.length === 0))) return null;
  const receivers = data?.items ?? [];
  const steps = [
    ["Add a check", "/add", "Paste the address of a site, a server or a database.", checks.length > 0],
    ["Add a receiver", "/receivers", "Choose where alerts go: chat, email or a webhook.", receivers.length > 0],
    ["Send a test", "/receivers", "Confirm that a message reaches you.", receivers.some((one) => one.last_success)],
  ] as const;
  const next = steps.findIndex(([, , , isDone]) => !isDone);
  if (next < 0) return null;
  const hide = (
    <button type="button" className="plain" onClick={() => visibility.set("hidden")}>
      Hide
    </button>
  );
  return (
    <Card title="Get your first alert" tools={hide}>
      <ol className="first-steps">
        {steps.map(([name, path, about, isDone], n) => (
          <li key={name} aria-current={n === next ? "step" : undefined}>
            <span className="step-number" aria-hidden>
              {isDone ? "✓" : n + 1}
            </span>
            <Link href={path} className={n === next ? "button primary" : undefined}>
              {name}
            </Link>
            <p className="muted">{isDone ? "Done." : about}</p>
          </li>
        ))}
      </ol>
    </Card>
  );
}
