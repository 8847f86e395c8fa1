import { useDeferredValue, useMemo, useState } from "react";
import { Link } from "wouter";
import { resourcePage, useParameters } from "../../base/address";
import { count } from "../../base/words";
import { useFleet } from "../../live/fleet";
import { Heading, Quiet, Trouble } from "../../parts/layout";
import { Drawing } from "./Drawing";
import { boxes, childrenOf, MOST, reached } from "./graph";

export default function Topology() {
  const [present, root] = [useFleet(), useParameters()[0].get("root")];
  // Render the page first, and defer the layout, which is slow for a large fleet.
  const fleet = useDeferredValue(present, { rows: [], byId: new Map(), isWhole: false });
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set());
  const [pointed, setPointed] = useState<string>();
  const isOutline = innerWidth < 1000;
  const children = useMemo(() => childrenOf(fleet.rows), [fleet]);
  const all = useMemo(
    () => boxes({ ...fleet, children }, root, opened, isOutline),
    [fleet, children, root, opened, isOutline],
  );
  const about = pointed && fleet.byId.has(pointed) ? pointed : root;
  const falling = useMemo(
    () => (about ? reached([about], (id) => children.get(id)?.map((row) => row.resource_id) ?? []).size - 1 : 0),
    [about, children],
  );
  return (
    <>
      <Heading title="Topology">
        {root && <Link href={resourcePage(root)}>Open {root}</Link>}
        {root && <Link href="/topology">Show all</Link>}
      </Heading>
      <p className="quiet caption" role="status">
        {about
          ? `${about} has ${count(falling, "direct or indirect dependent")}.`
          : "Each resource depends on those to its left. Hover over one to highlight its dependents."}
      </p>
      {fleet.trouble && <Trouble>This data may be out of date. {fleet.trouble}</Trouble>}
      {!fleet.isWhole && <p className="quiet loading">Loading…</p>}
      {all.length >= MOST && (
        <Trouble>
          The graph is limited to {MOST} boxes. Select a resource to see its dependencies and dependents.
        </Trouble>
      )}
      {fleet.isWhole && all.length === 0 && (
        <Quiet>
          {root
            ? `Resource ${root} was not found.`
            : "No dependencies are defined. Add depends_on to a resource to see them here."}
        </Quiet>
      )}
      {all.length > 0 && (
        <Drawing
          {...{ all, root, isOutline, pointed, opened }}
          point={setPointed}
          open={(key) => setOpened(new Set([...opened, key]))}
        />
      )}
    </>
  );
}
