import { Link } from "wouter";
import type { Receivers } from "../api/schemas";
import { useQuery } from "../api/useQuery";
import { Warning } from "./layout";

/** Warns if no alert can reach anyone, or if every receiver failed its latest message. */
export function NotificationWarning() {
  const { data } = useQuery<Receivers>("/api/v1/receivers", 30);
  const active = data?.items.filter(({ routed, kinds }) => routed && kinds.length > 0) ?? [];
  if (data?.warning)
    return (
      <Warning>
        No one will be notified of outages: {data.warning}.{" "}
        <Link href="/receivers" className="text-link">
          Set up notifications
        </Link>
      </Warning>
    );
  if (active.length === 0 || active.some((one) => !one.last_error)) return null;
  return (
    <Warning>
      The latest message to every receiver failed.{" "}
      <Link href="/receivers" className="text-link">
        See the errors
      </Link>
    </Warning>
  );
}
