import { useState } from "react";
import { RUNS, useActions } from "../../api/actions";
import type { ActionRunList, Recommendation, RecommendationList } from "../../api/schemas";
import { usePermissions } from "../../api/session";
import { useQuery } from "../../api/useQuery";
import { count, money, number } from "../../base/format";
import { buildUrl } from "../../base/url";
import { RunButton } from "../../components/actions/RunButton";
import { Runs } from "../../components/actions/Runs";
import { ShowMore } from "../../components/analysis/parts";
import { HealthIcon, ResourceLink } from "../../components/health";
import { Badge, Card, Hint, QueryView, Warning } from "../../components/layout";
import { Snippet } from "../../components/Snippet";
import { withCode } from "../../components/withCode";

/** The actions that apply a resource's recommendation, and the latest run with its plan and approval. */
function Apply({ target }: { target: string }) {
  const { canWrite } = usePermissions();
  const actions = useActions(60, target).data?.items.filter((action) => action.applies_recommendation) ?? [];
  // Polls rarely, because the page can have hundreds of these. A request or an approval refetches at once.
  const [isBusy, setBusy] = useState(false);
  const runs = useQuery<ActionRunList>(buildUrl(RUNS, { resource: target, limit: "10" }), isBusy ? 3 : 60).data?.items;
  const latest = runs?.find((run) => actions.some(({ name }) => name === run.action));
  if (isBusy !== (latest?.finished === false)) setBusy(!isBusy);
  return (
    <>
      {canWrite && actions.length > 0 && (
        <div className="tools">
          {actions.map((action) => (
            <RunButton key={action.name} action={action} target={target} />
          ))}
        </div>
      )}
      {latest && <Runs runs={[latest]} emptyText="" />}
    </>
  );
}

/** A negative saving is an added cost. */
function Saving({ perMonth }: { perMonth: Recommendation["saving_per_month"] }) {
  const parts = Object.entries(perMonth).map(
    ([currency, amount]) => `${amount < 0 ? "Adds" : "Saves"} ${money(Math.abs(amount), currency)} per month`,
  );
  return parts.length > 0 ? <b>{parts.join(". ")}</b> : null;
}

function Item({ one, canApply }: { one: Recommendation; canApply?: boolean }) {
  const place = [one.cluster, one.namespace].filter(Boolean).join("/");
  return (
    <li>
      <p className="tools">
        {one.severity === "warning" && <HealthIcon health="WARNING" />}
        <b>
          {one.resource_id ? (
            <ResourceLink id={one.resource_id} name={one.subject === one.resource_id ? undefined : one.subject} />
          ) : (
            one.subject
          )}
        </b>
        {place && <Badge>{place}</Badge>}
        <span>{one.summary}</span>
        <Saving perMonth={one.saving_per_month} />
      </p>
      {one.evidence.length > 0 && <Hint>{one.evidence.join(" ")}</Hint>}
      {one.changes.length > 0 && (
        <p className="tools">
          {one.changes.map(({ container, field, current, recommended }) => (
            <Badge key={`${container} ${field}`}>
              {container} {field}: {current ?? "not set"} → <b>{recommended}</b>
            </Badge>
          ))}
        </p>
      )}
      <p>{withCode(one.action)}</p>
      {one.command && <Snippet name={`Patch command for ${one.subject}`} text={one.command} hidesName />}
      {canApply && one.resource_id && one.changes.length > 0 && (
        <Apply key={one.resource_id} target={one.resource_id} />
      )}
    </li>
  );
}

function Items({ all, canApply }: { all: Recommendation[]; canApply?: boolean }) {
  return (
    <ShowMore all={all} initial={5}>
      {(shown) => (
        <ul className="findings">
          {shown.map((one, place) => (
            // biome-ignore lint/suspicious/noArrayIndexKey: items have no id, and `Apply` has its own key
            <Item key={place} one={one} canApply={canApply} />
          ))}
        </ul>
      )}
    </ShowMore>
  );
}

function Lists({ list }: { list: RecommendationList }) {
  const { recommendations: all, total, warnings, computed_at, applied } = list;
  const canApply = useActions(60).data?.items.some((action) => action.applies_recommendation);
  const failures = all.filter(({ kind }) => kind === "failure");
  const waiting = all.filter(({ finding }) => finding === "not_enough_data");
  const advice = all.filter((one) => !failures.includes(one) && !waiting.includes(one));
  const empty = (text: string) => <Hint>{computed_at ? text : "The history has not been examined yet."}</Hint>;
  return (
    <>
      <Card title="Signs of coming failure">
        {failures.length > 0 ? (
          <Items all={failures} />
        ) : (
          empty("None found. The signs are memory that climbs to its limit, quickening restarts and SMART errors.")
        )}
      </Card>
      <Card title="Recommendations">
        {[...new Set(warnings)].map((text) => (
          <Warning key={text}>{withCode(text)}</Warning>
        ))}
        {applied && (
          <p>
            Applied by {count(applied.runs, "run")}. <Saving perMonth={applied.saving_per_month} />
          </p>
        )}
        {advice.length > 0 ? (
          <Items all={advice} canApply={canApply} />
        ) : (
          empty("Nothing to resize. Recommendations cover hosts, containers, Kubernetes workloads and cloud resources.")
        )}
        {waiting.length > 0 && (
          <details className="folded">
            <summary>{count(waiting.length, "resource")} without enough data</summary>
            <Items all={waiting} />
          </details>
        )}
        {total > all.length && (
          <Hint>
            Only the first {number(all.length)} of {number(total)} are listed. Run{" "}
            <code>bellwether report recommend</code> to filter them.
          </Hint>
        )}
      </Card>
    </>
  );
}

export function Recommendations() {
  const query = useQuery<RecommendationList>("/api/v1/analysis/recommendations?limit=500", 60);
  return <QueryView query={query}>{(list) => <Lists list={list} />}</QueryView>;
}
