// The query and the preview of a rule on a log store. Only the store can validate such a query.

import type { LogCount } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { count } from "../../base/format";
import { buildUrl, encodeSegment } from "../../base/url";
import { useDebounced } from "../../base/useDebounced";
import { ShowMore } from "../../components/analysis/parts";
import { TextAreaField } from "../../components/fields";
import { useLogStores } from "../../components/Logs";
import { Card, Empty, Hint, QueryView, Table } from "../../components/layout";
import { MAX_ROUTED, RoutingSummary, useRouting } from "../../components/WhoIsNotified";
import { AlertLabels } from "../alerts/labels";
import { groupLabels, type Rule, type RuleGroup } from "./model";
import { alertLabels } from "./replay";

/** Longer than usual, because each preview is a search in another system. */
const TYPING_PAUSE = 1000;

const EXAMPLES: Record<string, string> = {
  vlogs: "_time:5m error | stats by (service) count() as errors | filter errors:>10",
  loki: 'sum by (service) (count_over_time({env="prod"} |= "error" [5m])) > 10',
  elasticsearch: "level:error | count by (service) over 5m > 10",
};

export function LogQueryField({
  type,
  value,
  onChange,
}: {
  type: string;
  value: string;
  onChange: (expr: string) => void;
}) {
  return (
    <TextAreaField
      label="Query"
      hint={`For example: ${EXAMPLES[type]}`}
      rows={3}
      required
      value={value}
      onChange={({ target }) => onChange(target.value)}
    />
  );
}

interface Props {
  rule: Rule;
  group: Partial<RuleGroup>;
}

function Receivers({ rule, group, counts }: Props & { counts: LogCount[] }) {
  const added = { ...groupLabels(group), ...rule.labels };
  const results = counts.length > 0 ? counts.slice(0, MAX_ROUTED) : [{ labels: {} }];
  const routing = useRouting(
    results.map(({ labels }) => ({ labels: alertLabels(rule.alert ?? "NewRule", added, labels) })),
  );
  return <RoutingSummary query={routing} isPast={false} />;
}

function Counts({ counts, ...props }: Props & { counts: LogCount[] }) {
  const isAlert = props.rule.record === undefined;
  return (
    <>
      <p className="large-value" role="status">
        {count(counts.length, isAlert ? "alert" : "result")} now
      </p>
      {counts.length === 0 ? (
        <Hint>To check that the query finds lines, try it without its threshold.</Hint>
      ) : (
        <ShowMore all={counts} initial={10}>
          {(rows) => (
            <Table
              rows={rows}
              id={({ labels }) => JSON.stringify(labels)}
              columns={[
                { name: "Labels", kind: "wide", cell: ({ labels }) => <AlertLabels labels={labels} /> },
                { name: "Value", cell: ({ value }) => value },
              ]}
            />
          )}
        </ShowMore>
      )}
      {isAlert && <Receivers counts={counts} {...props} />}
    </>
  );
}

export function LogRulePreview({ rule, group }: Props) {
  const { canWrite } = usePermissions();
  const stores = useLogStores()?.filter(({ type }) => type === group.type);
  const store = group.log_store ?? (stores?.length === 1 ? stores[0]?.name : undefined);
  const expr = rule.expr.trim();
  const parameters = {
    query: expr,
    selector: group.scope || null,
    interval: group.interval ? `${group.interval}` : null,
  };
  const url =
    canWrite && store && expr ? buildUrl(`/api/v1/log-stores/${encodeSegment(store)}/counts`, parameters) : null;
  // No result is shown for an earlier version of the query.
  const isSettled = useDebounced(url, TYPING_PAUSE) === url;
  const query = useQuery<LogCount[]>(isSettled ? url : null, Infinity);
  if (!canWrite || !store) return null;
  return (
    <Card title="Preview">
      {expr ? (
        <QueryView query={query}>{(counts) => <Counts rule={rule} group={group} counts={counts} />}</QueryView>
      ) : (
        <Empty title="Enter a query">You then see what the log store returns for it, and who would be notified.</Empty>
      )}
    </Card>
  );
}
