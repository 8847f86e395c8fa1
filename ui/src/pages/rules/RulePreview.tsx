// The last seven days as a rule would have seen them.
//
// Invariant: missing data and a coarse resolution are stated, and never read as "would not have fired".

import { useMemo } from "react";
import { MAX_SERIES } from "../../api/promql";
import { usePermissions } from "../../api/session";
import type { Labels } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { now } from "../../base/clock";
import { count, formatDuration, formatTimestamp, parseDuration } from "../../base/format";
import { useDebounced } from "../../base/useDebounced";
import { ShowMore } from "../../components/analysis/parts";
import { Card, Empty, Hint, QueryView, Table, Warning } from "../../components/layout";
import { MAX_ROUTED, RoutingSummary, recipients, useRouting } from "../../components/WhoIsNotified";
import { AlertLabels } from "../alerts/labels";
import { ConditionChart } from "./ConditionChart";
import { withinScope } from "./expression";
import { loadHistory, type RuleHistory } from "./history";
import { groupLabels, type Rule, type RuleGroup } from "./model";
import { alertLabels, type Firing, replay, type Timing } from "./replay";

const WEEK = 7 * 86_400_000;
/** Shorter gaps in the data, such as restarts, are not worth a warning. */
const TOLERATED_GAP = 3_600_000;
/** Longer than usual, because each preview reads a week of samples. */
const TYPING_PAUSE = 700;

/** Parses an optional duration of a rule into milliseconds. Returns undefined if it is invalid. */
export const ruleDuration = (text = ""): number | undefined => (["", "0"].includes(text) ? 0 : parseDuration(text));

function verdict(firings: Firing[], { matches, covered }: RuleHistory): string {
  const isTruncated = matches.series.length >= MAX_SERIES;
  if (firings.length > 0) return `Would have fired ${isTruncated ? "at least " : ""}${count(firings.length, "time")}`;
  if (isTruncated) return `Would not have fired for the first ${MAX_SERIES} series`;
  if (matches.series.length > 0) return "Would not have fired: the condition never held for long enough";
  return covered > 0 ? "Would not have fired" : "No data, so it is unknown whether it would have fired";
}

interface AlertProps {
  history: RuleHistory;
  name: string;
  /** The labels of the rule and its group. */
  labels: Labels;
}

function Notifications({ history, name, labels, firings }: AlertProps & { firings: Firing[] }) {
  const latest = firings.slice(0, MAX_ROUTED);
  const past = latest.map((firing) => ({
    labels: alertLabels(name, labels, firing.labels),
    at: new Date(firing.from),
  }));
  const series = history.values.series.length > 0 ? history.values.series : [{ labels: {} }];
  const alerts = past.length > 0 ? past : series.map((one) => ({ labels: alertLabels(name, labels, one.labels) }));
  const routing = useRouting(alerts);
  const hasTemplates = Object.values(alertLabels(name, labels, {})).some((value) => value.includes("{{"));
  const rows = latest.map((firing, index) => ({ ...firing, index, routed: routing.data?.[index] }));
  return (
    <>
      <RoutingSummary query={routing} isPast={past.length > 0} />
      {firings.length > MAX_ROUTED && <Hint>Only the latest {MAX_ROUTED} alerts were routed.</Hint>}
      {hasTemplates && <Hint>A label has a template that the preview cannot expand, so the receivers may differ.</Hint>}
      {rows.length > 0 && (
        <ShowMore all={rows} initial={5} total={firings.length}>
          {(shown) => (
            <Table
              rows={shown}
              id={({ index }) => index}
              columns={[
                {
                  name: "Fired",
                  kind: "wide",
                  cell: ({ from, labels: { __name__, ...others } }) => (
                    <>
                      {formatTimestamp(from)}
                      <AlertLabels labels={others} />
                    </>
                  ),
                },
                {
                  name: "Duration",
                  cell: ({ from, to, isOngoing }) => (isOngoing ? "Still firing" : formatDuration(to - from)),
                },
                {
                  name: "Notified",
                  cell: ({ routed }) =>
                    routed?.not_notified ? "No one" : routed && recipients(routed).map((one) => <p key={one}>{one}</p>),
                },
              ]}
            />
          )}
        </ShowMore>
      )}
    </>
  );
}

function AlertPreview({ pendingFor, keepFiringFor, ...alert }: AlertProps & Timing) {
  const { history, labels } = alert;
  const { matches, values, covered, missing } = history;
  const firings = useMemo(() => replay(matches, { pendingFor, keepFiringFor }), [matches, pendingFor, keepFiringFor]);
  return (
    <>
      <p className="large-value" role="status">
        {verdict(firings, history)}
      </p>
      {missing.length > 0 && (
        <Warning>
          No series matches <code>{missing.join(", ")}</code>. Check the name and the labels.
        </Warning>
      )}
      {covered > 0 && covered < WEEK - TOLERATED_GAP && (
        <p className="caution">There is data for only {formatDuration(covered)} of these 7 days.</p>
      )}
      {values.series.length > 0 && (
        <ConditionChart title="Preview" condition={history} firing={firings} severity={labels.severity} />
      )}
      <Notifications {...alert} firings={firings} />
      <p className="form-hint">
        An estimate from one evaluation every {formatDuration(matches.step * 1000)}, which can miss shorter spikes and
        recoveries. It uses today's routes and schedules.
      </p>
    </>
  );
}

export function RulePreview({ rule, group }: { rule: Rule; group: Partial<RuleGroup> }) {
  const { caller } = usePermissions();
  const expr = useDebounced(rule.expr.trim(), TYPING_PAUSE);
  // The node already limits queries to the caller's own team.
  const scope = useDebounced(group.scope === caller?.selector ? "" : (group.scope ?? ""), TYPING_PAUSE);
  const interval = (parseDuration(`${group.interval}`) ?? 0) / 1000;
  const load = async (signal: AbortSignal) => {
    const to = now();
    return loadHistory(withinScope(expr, scope), { from: to - WEEK, to }, interval, signal);
  };
  // No result is shown for an earlier version of the query.
  const isSettled = expr !== "" && expr === rule.expr.trim();
  const query = useQuery(isSettled ? JSON.stringify({ expr, scope, interval }) : null, Infinity, { load });

  const content = (history: RuleHistory) => {
    if (rule.record !== undefined)
      return <ConditionChart title="Preview" condition={{ values: history.matches }} firing={[]} />;
    const pendingFor = ruleDuration(rule.for);
    const keepFiringFor = ruleDuration(rule.keep_firing_for);
    if (pendingFor === undefined || keepFiringFor === undefined)
      return <Hint>Correct the duration to see the preview.</Hint>;
    return (
      <AlertPreview
        history={history}
        name={rule.alert ?? "NewRule"}
        labels={{ ...groupLabels(group), ...rule.labels }}
        pendingFor={pendingFor}
        keepFiringFor={keepFiringFor}
      />
    );
  };
  return (
    <Card title="Preview of the last 7 days">
      {rule.expr.trim() ? (
        <QueryView query={query}>{content}</QueryView>
      ) : (
        <Empty title="Enter a query">
          You then see when the rule would have fired, and who would have been notified.
        </Empty>
      )}
    </Card>
  );
}
