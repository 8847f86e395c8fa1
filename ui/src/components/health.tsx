// Health indicators. Each status has its own shape, so that none relies on colour alone.

import { useState } from "react";
import { Link } from "wouter";
import { machineKey } from "../api/machines";
import { type Counts, HEALTH_STATUSES, type Health, type Machine, type ResourceHealth, total } from "../api/types";
import { clockTick, now } from "../base/clock";
import { capitalize, distinctName, formatDuration, formatTimestamp, number } from "../base/format";
import { useStore } from "../base/store";
import { machinePage, resourcePage } from "../base/url";
import { useResourceNames } from "./ResourceName";

export function HealthIcon({ health }: { health: Health }) {
  return (
    <span className={`health-icon ${health}`} role="img" aria-label={capitalize(health)} title={capitalize(health)} />
  );
}

/** A health icon with its label. */
export function HealthLabel({ health, text }: { health: Health; text?: string }) {
  return (
    <span className="state">
      <span className={`health-icon ${health}`} />
      {text ?? capitalize(health)}
    </span>
  );
}

export function ResourceLink({ id, name, health }: { id: string; name?: string; health?: Health }) {
  const nameOf = useResourceNames(name === undefined ? [id] : []);
  return (
    <span className="with-icon">
      {health && <HealthIcon health={health} />}
      <Link href={resourcePage(id)} title={id}>
        {distinctName(id, name ?? nameOf(id))}
      </Link>
    </span>
  );
}

export function MachineLink({ machine, health }: { machine: Machine; health?: Health }) {
  return (
    <span className="with-icon">
      {health && <HealthIcon health={health} />}
      <Link href={machinePage(machineKey(machine))}>{machine.name}</Link>
    </span>
  );
}

/** Time elapsed since a timestamp, by the node's clock. */
export function Age({ since }: { since: string }) {
  useStore(clockTick);
  return (
    <time dateTime={since} title={formatTimestamp(since)}>
      {formatDuration(now() - Date.parse(since))}
    </time>
  );
}

export function describeCounts(counts: Counts, show: (amount: number) => string = number): string {
  const some = HEALTH_STATUSES.filter((health) => counts[health] > 0);
  return some.map((health) => `${show(counts[health])} ${health.toLowerCase()}`).join(", ");
}

/** Stacked bar of health counts. Segments have a minimum width, so that a few unhealthy resources stay visible. */
export function HealthBar({ counts, show }: { counts: Counts; show?: (amount: number) => string }) {
  const [words, all] = [describeCounts(counts, show) || "No data", total(counts)];
  return (
    <span className="bar" role="img" aria-label={words} title={words}>
      {HEALTH_STATUSES.filter((health) => counts[health] > 0).map((health) => (
        <span key={health} className={`fill ${health}`} style={{ flexGrow: (1000 * counts[health]) / all }} />
      ))}
    </span>
  );
}

/** One tile per resource, for pointer users only. Keyboard users follow the adjacent link to the resource list. */
export function HealthTiles({ resources }: { resources: ResourceHealth[] }) {
  // Only tooltips show the names, so they load when the pointer arrives.
  const [wasHovered, setHovered] = useState(false);
  const nameOf = useResourceNames(wasHovered ? resources.map((one) => one.resource_id) : []);
  return (
    <span className="tiles" aria-hidden onPointerEnter={() => setHovered(true)}>
      {resources.map(({ resource_id: id, health_status: health }) => (
        <Link key={id} href={resourcePage(id)} title={`${nameOf(id)}: ${capitalize(health)}`} tabIndex={-1}>
          <span className={`health-icon ${health}`} />
        </Link>
      ))}
    </span>
  );
}

/** An icon and a count for each health status other than healthy. */
export function UnhealthyCounts({ counts }: { counts: Counts }) {
  return (
    <span className="counts">
      {HEALTH_STATUSES.filter((health) => health !== "HEALTHY" && counts[health] > 0).map((health) => (
        <span key={health} className="with-icon">
          <HealthIcon health={health} />
          {number(counts[health])}
        </span>
      ))}
    </span>
  );
}
