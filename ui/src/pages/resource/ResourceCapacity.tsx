import { Link } from "wouter";
import type { Forecasts as ForecastsData } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { buildUrl } from "../../base/url";
import { needsAttention } from "../../components/analysis/describe";
import { Forecasts } from "../../components/analysis/Forecasts";
import { Card } from "../../components/layout";

/** The resource's capacity forecasts. Hidden if nothing grows or is nearly full, or if the analysis is unavailable. */
export function ResourceCapacity({ id }: { id: string }) {
  const { data } = useQuery<ForecastsData>(buildUrl("/api/v1/analysis/forecasts", { resource_id: id }), 60);
  if (!data?.forecasts.some(needsAttention)) return null;
  return (
    <Card title="Capacity" tools={<Link href="/capacity">All forecasts</Link>}>
      <Forecasts all={data.forecasts} ofOneResource />
    </Card>
  );
}
