// The receivers that alerts would reach. The node routes them, and sends nothing.

import { Bell, BellOff } from "lucide-react";
import { ROOT, send, withTimeout } from "../api/client";
import type { PreviewEscalation, RoutedAlert, RoutingPreview } from "../api/schemas";
import type { Labels } from "../api/types";
import { type QueryState, useQuery } from "../api/useQuery";
import { count, formatDuration } from "../base/format";
import { useDebounced } from "../base/useDebounced";
import { Hint } from "./layout";
import "../styles/alerts.css";

/** The node's limit for one request. */
export const MAX_ROUTED = 200;

interface DraftResource {
  id?: string;
  type: string;
  name: string;
  labels?: Labels;
  namespace?: string | null;
  cluster_id?: string | null;
  region?: string | null;
}

/** An alert with either `labels` or `resource`. */
interface DraftAlert {
  labels?: Labels;
  resource?: DraftResource;
  health_status?: "WARNING" | "CRITICAL";
  at?: Date;
}

/** Routes up to `MAX_ROUTED` alerts. The results are in the same order. */
export function useRouting(items: DraftAlert[]): QueryState<RoutedAlert[]> {
  const wanted = JSON.stringify({ items });
  const body = useDebounced(wanted);
  const load = async (signal: AbortSignal) => {
    // Not `write`, which would make every query refetch, including this one.
    const response = await send("/api/v1/routing/preview", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body,
      signal: withTimeout(signal),
    });
    const preview: RoutingPreview = await response.json();
    return preview.items;
  };
  return useQuery(body === wanted && items.length > 0 ? body : null, Infinity, { load });
}

const recipient = ({ receiver, schedule }: Pick<PreviewEscalation, "receiver" | "schedule">): string =>
  schedule ? `${receiver} (on call for ${schedule})` : receiver;

/** Returns those who get an alert's first notification. */
export function recipients({ notified, routes, hidden_receivers: hidden }: RoutedAlert): string[] {
  const named = notified.map((receiver) =>
    recipient(routes.find((route) => route.receiver === receiver) ?? { receiver, schedule: null }),
  );
  return hidden > 0 ? [...named, `${count(hidden, "receiver")} outside your team`] : named;
}

function escalations({ routes, muted }: RoutedAlert): string[] {
  return routes
    .filter((route) => !muted && route.muted_by.length === 0)
    .flatMap((route) => route.escalation)
    .map((step) => `${recipient(step)} after ${formatDuration(step.after_seconds * 1000)}`);
}

const listOnce = (texts: string[]): string => [...new Set(texts)].join(", ");

export function RoutingSummary({ query, isPast }: { query: QueryState<RoutedAlert[]>; isPast: boolean }) {
  const { data: alerts, failure } = query;
  if (failure) return <Hint>Cannot tell who would be notified: {failure.message}</Hint>;
  if (!alerts) return <p className="muted loading">Finding out who would be notified…</p>;
  const notified = listOnce(alerts.flatMap(recipients));
  const escalated = listOnce(alerts.flatMap(escalations));
  const reasons = alerts.flatMap(({ not_notified }) => not_notified ?? []);
  return (
    <div className="who-is-notified" role="status">
      {notified && (
        <p>
          <Bell /> Would {isPast ? "have notified" : "notify"} <b>{notified}</b>.
          {escalated && ` Unless acknowledged, also ${escalated}.`}
        </p>
      )}
      {reasons.length > 0 && (
        <p className="caution">
          <BellOff /> No one would {isPast ? "have been" : "be"} notified
          {notified && ` in ${reasons.length} of ${alerts.length} cases`}: {listOnce(reasons)}.{" "}
          {/* In a new tab, so that the form around it keeps its input. */}
          <a href={`${ROOT}/ui/receivers`} target="_blank" rel="noreferrer" className="text-link">
            Open receivers
          </a>
        </p>
      )}
    </div>
  );
}

interface Props extends Pick<DraftAlert, "labels" | "resource"> {
  /** The health of `resource`. Default: CRITICAL. */
  health?: DraftAlert["health_status"];
  /** Past times at which the alert would have fired, in Unix milliseconds, oldest first. Default: now. */
  times?: number[];
}

export function WhoIsNotified({ labels, resource, health, times = [] }: Props) {
  const alert: DraftAlert = { labels, resource, health_status: health };
  const past = times.slice(-MAX_ROUTED).map((time) => ({ ...alert, at: new Date(time) }));
  const query = useRouting(past.length > 0 ? past : [alert]);
  return (
    <>
      <RoutingSummary query={query} isPast={past.length > 0} />
      {times.length > MAX_ROUTED && <Hint>Only the latest {MAX_ROUTED} alerts were routed.</Hint>}
    </>
  );
}
