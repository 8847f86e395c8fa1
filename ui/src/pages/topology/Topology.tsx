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
  // The page comes first, and then what takes long in a large fleet.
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
          ? `${about} is needed by ${count(falling, "resource")}, directly or not.`
          : "Each box needs those to its left. Point at one to see what falls with it."}
      </p>
      {fleet.trouble && <Trouble>This may be out of date. {fleet.trouble}</Trouble>}
      {!fleet.isWhole && <p className="quiet loading">Loading…</p>}
      {all.length >= MOST && <Trouble>Only {MOST} boxes are drawn. Choose one to see what is around it.</Trouble>}
      {fleet.isWhole && all.length === 0 && (
        <Quiet>{root ? `There is no resource ${root}.` : "No resource names another in depends_on."}</Quiet>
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
