import { useDeferredValue, useMemo, useState } from "react";
import { Link } from "wouter";
import type { DiscoveredDependencies } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { count } from "../../base/format";
import { buildUrl, resourcePage, useQueryParams } from "../../base/url";
import { Empty, Heading, Warning } from "../../components/layout";
import { useFleet } from "../../live/fleet";
import { Discovered } from "./Discovered";
import { GraphView } from "./GraphView";
import { childrenOf, type GraphRow, layoutGraph, MAX_BOXES, reachable, withDiscovered } from "./graph";
import "../../styles/network.css";

export default function Topology() {
  const [present, root] = [useFleet(), useQueryParams()[0].get("root")];
  // Render the page first, and defer the layout, which is slow for a large fleet.
  const fleet = useDeferredValue(present, { rows: [], byId: new Map(), isComplete: false });
  const [opened, setOpened] = useState<ReadonlySet<string>>(new Set());
  const [hovered, setHovered] = useState<string>();
  const isOutline = innerWidth < 1000;
  const children = useMemo(() => childrenOf(fleet.rows), [fleet]);
  const discovered = useQuery<DiscoveredDependencies>(buildUrl("/api/v1/dependencies", { resource: root }), 60);
  const links = discovered.data?.dependencies;
  const drawn = useMemo(
    () => (links?.length ? withDiscovered(fleet.rows, links) : { ...fleet, children }),
    [fleet, children, links],
  );
  const all = useMemo(() => layoutGraph(drawn, root, opened, isOutline), [drawn, root, opened, isOutline]);
  const about = hovered && fleet.byId.has(hovered) ? hovered : root;
  const dependentCount = useMemo(
    () => (about ? reachable([about], (id) => children.get(id)?.map((row) => row.resource_id) ?? []).size - 1 : 0),
    [about, children],
  );
  const clientCount = about && drawn.rows.filter((row: GraphRow) => row.discovered?.includes(about)).length;
  const nameOf = (id: string) => fleet.byId.get(id)?.name ?? id;
  return (
    <>
      <Heading title="Topology">
        {root && (
          <Link className="button" href={resourcePage(root)}>
            Open {nameOf(root)}
          </Link>
        )}
        {root && (
          <Link className="button" href="/topology">
            Show all
          </Link>
        )}
      </Heading>
      <p className="muted caption" role="status">
        {about
          ? `${nameOf(about)} has ${count(dependentCount, "direct or indirect dependent")}.${clientCount ? ` Undeclared connections come from ${count(clientCount, "resource")}.` : ""}`
          : "Each resource depends on those to its left. Hover over one to highlight its dependents."}
      </p>
      {fleet.staleReason && <Warning>This data may be out of date. {fleet.staleReason}</Warning>}
      {!fleet.isComplete && <p className="muted loading">Loading…</p>}
      {all.length >= MAX_BOXES && (
        <Warning>
          The graph is limited to {MAX_BOXES} boxes. Select a resource to see its dependencies and dependents.
        </Warning>
      )}
      {fleet.isComplete && all.length === 0 && (
        <div className="card">
          <Empty
            title={root ? `Resource ${root} was not found` : "No dependencies yet"}
            action={
              <Link className="button primary" href="/resources">
                Choose a resource
              </Link>
            }
          >
            Edit a check and choose what it depends on. An outage then notifies only about its root cause.
          </Empty>
        </div>
      )}
      {all.length > 0 && (
        <GraphView
          {...{ all, root, isOutline, hovered, opened }}
          onHover={setHovered}
          open={(key) => setOpened(new Set([...opened, key]))}
        />
      )}
      <Discovered query={discovered} />
    </>
  );
}
