import { Link } from "wouter";
import { type Situation, total } from "../../api/types";
import { number, typeName } from "../../base/format";
import { buildUrl } from "../../base/url";
import { AddCheckLink } from "../../components/AddCheckLink";
import { HealthBar, HealthTiles, ResourceLink, UnhealthyCounts } from "../../components/health";
import { Card, Empty } from "../../components/layout";

/** This many names fit on the first screen. */
const MAX_NAMED = 40;

/** One name per resource in a small fleet, one tile in a larger one, and a stacked bar in a large one. */
function Marks({ cell: { resources, counts }, situation }: { cell: Situation["cells"][0]; situation: Situation }) {
  if (resources.length === 0) return <HealthBar counts={counts} />;
  if (total(situation.counts) > MAX_NAMED) return <HealthTiles resources={resources} />;
  return (
    <span className="named-tiles">
      {resources.map(({ resource_id: id, health_status: health }) => (
        <ResourceLink key={id} id={id} name={situation.names?.[id]} health={health} />
      ))}
    </span>
  );
}

/** All resources by region and type. */
export function FleetMap({ situation }: { situation: Situation }) {
  const { cells } = situation;
  const isUnhealthy = ({ counts }: (typeof cells)[0]) => counts.CRITICAL + counts.WARNING + counts.UNKNOWN > 0;
  const regions = [...new Set([...cells.filter(isUnhealthy), ...cells].map((cell) => cell.region))];
  return (
    <Card
      title={regions.length > 1 ? "Resources by region" : "Resources by type"}
      tools={cells.length > 0 && <AddCheckLink />}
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
              .map((cell) => (
                <li key={cell.resource_type}>
                  <Link href={buildUrl("/resources", { region, resource_type: cell.resource_type })}>
                    {number(total(cell.counts))} {typeName(cell.resource_type, total(cell.counts))}
                  </Link>
                  <Marks cell={cell} situation={situation} />
                  <UnhealthyCounts counts={cell.counts} />
                </li>
              ))}
          </ul>
        </div>
      ))}
    </Card>
  );
}
