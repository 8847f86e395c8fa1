// Health indicators. Each status has its own shape, so that none relies on colour alone.

import { Link } from "wouter";
import { type Brief, type Counts, HEALTHS, type Health, total } from "../api/types";
import { resourcePage } from "../base/address";
import { now, second } from "../base/clock";
import { useStore } from "../base/store";
import { capital, duration, moment, number } from "../base/words";

export function Mark({ health }: { health: Health }) {
  return <span className={`mark ${health}`} role="img" aria-label={capital(health)} title={capital(health)} />;
}

/** A health icon with its label. */
export function State({ health }: { health: Health }) {
  return (
    <span className="state">
      <span className={`mark ${health}`} />
      {capital(health)}
    </span>
  );
}

export function ResourceLink({ id, health }: { id: string; health?: Health }) {
  return (
    <span className="named">
      {health && <Mark health={health} />}
      <Link href={resourcePage(id)}>{id}</Link>
    </span>
  );
}

/** Time elapsed since a timestamp, by the node's clock. */
export function Age({ since }: { since: string }) {
  useStore(second);
  return (
    <time dateTime={since} title={moment(since)}>
      {duration(now() - Date.parse(since))}
    </time>
  );
}

export function inWords(counts: Counts, show: (amount: number) => string = number): string {
  const some = HEALTHS.filter((health) => counts[health] > 0);
  return some.map((health) => `${show(counts[health])} ${health.toLowerCase()}`).join(", ");
}

/** Stacked bar of health counts. Segments have a minimum width, so that a few unhealthy resources stay visible. */
export function Bar({ counts, show }: { counts: Counts; show?: (amount: number) => string }) {
  const [words, all] = [inWords(counts, show) || "No data", total(counts)];
  return (
    <span className="bar" role="img" aria-label={words} title={words}>
      {HEALTHS.filter((health) => counts[health] > 0).map((health) => (
        <span key={health} className={`fill ${health}`} style={{ flexGrow: (1000 * counts[health]) / all }} />
      ))}
    </span>
  );
}

/** One tile per resource, for pointer users only. Keyboard users follow the adjacent link to the resource list. */
export function Tiles({ resources }: { resources: Brief[] }) {
  return (
    <span className="tiles" aria-hidden>
      {resources.map(({ resource_id: id, health_status: health }) => (
        <Link key={id} href={resourcePage(id)} title={`${id}: ${capital(health)}`} tabIndex={-1}>
          <span className={`mark ${health}`} />
        </Link>
      ))}
    </span>
  );
}

/** An icon and a count for each health status other than healthy. */
export function Tally({ counts }: { counts: Counts }) {
  return (
    <span className="tally">
      {HEALTHS.filter((health) => health !== "HEALTHY" && counts[health] > 0).map((health) => (
        <span key={health} className="named">
          <Mark health={health} />
          {number(counts[health])}
        </span>
      ))}
    </span>
  );
}
