import { Link } from "wouter";
import type { Forecasts as ForecastsData } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { number } from "../../base/format";
import { buildUrl, useQueryParams } from "../../base/url";
import { AddCheckLink } from "../../components/AddCheckLink";
import { Forecasts } from "../../components/analysis/Forecasts";
import { Progress } from "../../components/analysis/parts";
import { Card, Empty, Heading, Hint, QueryView, Select, Warning } from "../../components/layout";
import { Headroom } from "./Headroom";
import { Recommendations } from "./Recommendations";

const KINDS = {
  "": "All kinds",
  disk: "Disks",
  volume: "Volumes",
  inodes: "Inodes",
  memory: "Memory",
  connections: "Database connections",
  size: "Database size",
  ports: "Switch ports",
  quota: "Kubernetes quotas",
  requests: "Kubernetes requests",
  other: "Other",
};

const SCENARIOS = {
  "": "Current load",
  ...Object.fromEntries([10, 20, 30, 50, 100, 200].map((percent) => [`${percent}%`, `${percent} % more load`])),
};

function FirstToRunOut({ data: { forecasts, total }, kind }: { data: ForecastsData; kind: string }) {
  if (total === 0 && kind) {
    const showAll = (
      <Link className="button" href="/capacity">
        Show all kinds
      </Link>
    );
    return <Empty title="No capacity of this kind is monitored" action={showAll} />;
  }
  if (total === 0) {
    return (
      <Empty title="No capacity is monitored" action={<AddCheckLink />}>
        Add a host, database, switch or Kubernetes cluster, or scrape node_exporter. Forecasts then need no set-up.
      </Empty>
    );
  }
  return (
    <>
      <Forecasts all={forecasts} />
      {total > forecasts.length && (
        <Hint>
          Only the {number(forecasts.length)} most urgent of {number(total)} are listed.
        </Hint>
      )}
    </>
  );
}

export default function Capacity() {
  const [parameters, change] = useQueryParams();
  const kind = parameters.get("kind") ?? "";
  const growth = parameters.get("growth") ?? "";
  const query = useQuery<ForecastsData>(buildUrl("/api/v1/analysis/forecasts", { kind, growth, limit: "500" }), 30);
  return (
    <>
      <Heading title="Capacity">
        <Select label="Kind of capacity" value={kind} options={KINDS} onChange={(kind) => change({ kind })} />
        <Select label="Growth scenario" value={growth} options={SCENARIOS} onChange={(growth) => change({ growth })} />
      </Heading>
      <QueryView query={query}>
        {(data) => (
          <>
            <Progress progress={data.progress} />
            {data.growth_percent > 0 && (
              <Warning>This is a scenario: all values include {data.growth_percent} % more load.</Warning>
            )}
            <Card title="What runs out first">
              <FirstToRunOut data={data} kind={kind} />
            </Card>
            {!kind && data.headroom.length > 0 && <Headroom all={data.headroom} />}
            {!kind && !growth && <Recommendations />}
          </>
        )}
      </QueryView>
    </>
  );
}
