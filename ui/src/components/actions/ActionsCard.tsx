// The actions and runs on the page of a resource or an incident.

import { useState } from "react";
import { Link } from "wouter";
import { useActions, useHasActions, useRuns } from "../../api/actions";
import type { ActionStop } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { formatTimestamp } from "../../base/format";
import { buildUrl } from "../../base/url";
import { Card, QueryView, Select, Warning } from "../layout";
import { useResourceNames } from "../ResourceName";
import { RunButton } from "./RunButton";
import { Runs } from "./Runs";

export function Stopped({ stop: { by, at, comment } }: { stop: ActionStop }) {
  return (
    <Warning>
      All actions were stopped by {by} at {formatTimestamp(at)}
      {comment && ` (${comment})`}. An administrator can resume them.
    </Warning>
  );
}

interface Props {
  /** The resources that the user can choose from, most relevant first. */
  targets: string[];
  filter: { resource: string } | { incident: string };
}

function Content({ targets, filter }: Props) {
  const [[chosen, choose], { canWrite }] = [useState(""), usePermissions()];
  const nameOf = useResourceNames(targets);
  const target = targets.includes(chosen) ? chosen : targets[0];
  const [list, runs] = [useActions(10, target).data, useRuns({ ...filter, limit: "10" })];
  const actions = (target && list?.items) || [];
  if (actions.length === 0 && targets.length < 2 && !runs.data?.items.length) return null;
  return (
    <Card title="Actions" tools={<Link href={buildUrl("/actions", filter)}>All runs</Link>}>
      {list?.stopped && <Stopped stop={list.stopped} />}
      {canWrite && target && !list?.stopped && (
        <div className="tools">
          {targets.length > 1 && (
            <Select
              label="Target"
              value={target}
              options={Object.fromEntries(targets.map((id) => [id, nameOf(id)]))}
              onChange={choose}
            />
          )}
          {actions.map((action) => (
            <RunButton key={`${action.name} ${target}`} action={action} target={target} />
          ))}
          {list && actions.length === 0 && <span className="muted">No action applies to {nameOf(target)}.</span>}
        </div>
      )}
      <QueryView query={runs}>{({ items }) => <Runs runs={items} emptyText="No runs yet." />}</QueryView>
    </Card>
  );
}

/** Renders nothing, and polls no runs, unless actions are configured. */
export const ActionsCard = (props: Props) => (useHasActions() ? <Content {...props} /> : null);
