// How health looks: each has a shape of its own, so that colour is never all there is.

import { Link } from "wouter";
import { type Brief, type Counts, HEALTHS, type Health, total } from "../api/types";
import { resourcePage } from "../base/address";
import { now, second } from "../base/clock";
import { useStore } from "../base/store";
import { capital, duration, moment, number } from "../base/words";

export function Mark({ health }: { health: Health }) {
  return <span className={`mark ${health}`} role="img" aria-label={capital(health)} title={capital(health)} />;
}

/** The mark and the word. */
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

/** How long ago, by the node's clock. */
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

/** The shares of each health. What is not healthy is never too thin to be seen. */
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

/** A mark for each resource. They are for the pointer: the keyboard takes the link beside them to their list. */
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

/** How many are not healthy, as marks with numbers. */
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
