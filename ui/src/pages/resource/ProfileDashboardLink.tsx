import { Link } from "wouter";
import type { ListedDashboard } from "../../api/schemas";
import type { Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { buildUrl, encodeSegment } from "../../base/url";

/** Opens the dashboard of the resource's profile, if any. The resource's labels select the values of its variables. */
export function ProfileDashboardLink({ resource: { labels, managed_by } }: { resource: Resource }) {
  const { data } = useQuery<ListedDashboard[]>(managed_by === "source:profiles" ? "/api/v1/dashboards" : null, 300);
  const dashboard = data?.find(({ name }) => name === `profile-${labels.profile}`);
  if (!dashboard) return null;
  const variables = Object.fromEntries(Object.entries(labels).map(([name, value]) => [`var-${name}`, value]));
  return (
    <p className="spaced">
      <Link href={buildUrl(`/dashboards/${encodeSegment(dashboard.name)}`, variables)}>
        {dashboard.title} dashboard
      </Link>
    </p>
  );
}
