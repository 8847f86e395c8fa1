// Counts of findings by rule and by resource. Each row links to its findings.

import type { ReactNode } from "react";
import { Link } from "wouter";
import type { FindingCounts, FindingRule, SecurityFinding } from "../../api/schemas";
import { count, number } from "../../base/format";
import { buildUrl, type QueryParams } from "../../base/url";
import { Result, STATE_NAMES } from "../../components/findings/FindingTable";
import { type Column, Hint, Table } from "../../components/layout";
import { ResourceName } from "../../components/ResourceName";

type FindingState = SecurityFinding["state"];
type FindingSeverity = SecurityFinding["severity"];

/** In the order of the API's lists. */
export const STATES: FindingState[] = ["fail", "not_assessed", "excepted", "pass"];
const SEVERITIES: FindingSeverity[] = ["critical", "high", "medium", "low"];

/** A rule or resource, with the state and severity of its most urgent finding. */
interface Group {
  id: string;
  title: ReactNode;
  href: string;
  state: FindingState;
  severity: FindingSeverity;
  counts: FindingCounts;
}

function GroupTable({ name, groups, states }: { name: string; groups: Group[]; states: FindingState[] }) {
  const countOf = (state: FindingState): Column<Group> => ({
    name: STATE_NAMES[state],
    kind: "number",
    cell: ({ counts }) => (counts[state] ? number(counts[state]) : "–"),
  });
  const link = ({ id, title, href }: Group) => (
    <div className="finding">
      <Link href={href}>{title}</Link> <code className="muted">{id}</code>
    </div>
  );
  return (
    <Table
      rows={groups}
      id={({ id }) => id}
      emptyText="No findings match."
      columns={[
        { name: "Result", cell: (group) => <Result {...group} /> },
        { name, kind: "wide", cell: link },
        ...states.map(countOf),
      ]}
    />
  );
}

export function ByRule({ rules, filter }: { rules: FindingRule[]; filter: QueryParams }) {
  const groups = rules.flatMap((rule): Group[] => {
    const state = STATES.find((one) => rule.counts[one] > 0);
    return state ? [{ ...rule, state, href: buildUrl("/findings", { ...filter, rule: rule.id }) }] : [];
  });
  groups.sort(
    (a, b) =>
      STATES.indexOf(a.state) - STATES.indexOf(b.state) ||
      SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity),
  );
  const unused = rules.filter((rule) => !groups.some(({ id }) => id === rule.id));
  return (
    <>
      <GroupTable name="Rule" groups={groups} states={STATES} />
      {unused.length > 0 && (
        <details>
          <summary>{count(unused.length, "rule")} without results here</summary>
          <Hint>{unused.map(({ id }) => id).join(", ")}</Hint>
        </details>
      )}
    </>
  );
}

export function ByResource({ items, filter }: { items: SecurityFinding[]; filter: QueryParams }) {
  const groups = new Map<string, Group>();
  for (const { resource_id: id, state, severity } of items) {
    const group = groups.get(id) ?? {
      id,
      title: <ResourceName id={id} />,
      href: buildUrl("/findings", { ...filter, resource_id: id }),
      state,
      severity,
      counts: { fail: 0, not_assessed: 0, excepted: 0, pass: 0 },
    };
    group.counts[state] += 1;
    groups.set(id, group);
  }
  return <GroupTable name="Resource" groups={[...groups.values()]} states={STATES.filter((one) => one !== "pass")} />;
}
