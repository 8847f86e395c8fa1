import { Link } from "wouter";
import { type Situation, total } from "../../api/types";
import { number, typeName } from "../../base/format";
import { buildUrl } from "../../base/url";
import { AddCheckLink } from "../../components/AddCheckLink";
import { HealthBar, HealthTiles, UnhealthyCounts } from "../../components/health";
import { Card, Empty } from "../../components/layout";

/** All resources by region and type: one tile per resource in a small fleet, stacked bars in a large one. */
export function FleetMap({ cells }: Pick<Situation, "cells">) {
  const isUnhealthy = ({ counts }: (typeof cells)[0]) => counts.CRITICAL + counts.WARNING + counts.UNKNOWN > 0;
  const regions = [...new Set([...cells.filter(isUnhealthy), ...cells].map((cell) => cell.region))];
  return (
    <Card
      title={regions.length > 1 ? "Resources by region" : "Resources by type"}
      tools={cells.length > 0 && <Link href="/resources">View all</Link>}
    >
      {cells.length === 0 && (
        <Empty title="Nothing is monitored yet" action={<AddCheckLink />}>
          Add a check, or run <code>bellwether config init</code> to generate a configuration for the services listening
          on this host.
        </Empty>
      )}
      {regions.map((region) => (
        <div key={region} className="region">
          {regions.length > 1 && <h3>{region || "No region"}</h3>}
          <ul className="map">
            {cells
              .filter((cell) => cell.region === region)
              .map(({ resource_type, counts, resources }) => (
                <li key={resource_type}>
                  <Link href={buildUrl("/resources", { region, resource_type })}>
                    {number(total(counts))} {typeName(resource_type, total(counts))}
                  </Link>
                  {resources.length > 0 ? <HealthTiles resources={resources} /> : <HealthBar counts={counts} />}
                  <UnhealthyCounts counts={counts} />
                </li>
              ))}
          </ul>
        </div>
      ))}
    </Card>
  );
}
