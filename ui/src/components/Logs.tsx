// Lines from the log stores. They load separately, so that a slow store delays nothing else on a page.

import type { ReactNode } from "react";
import { get } from "../api/client";
import type { LogResult, LogStore, Logs } from "../api/schemas";
import { useQuery } from "../api/useQuery";
import { count, formatTimestamp } from "../base/format";
import { ShowMore } from "./analysis/parts";
import { Card, Hint, QueryView, Warning } from "./layout";
import "../styles/logs.css";

/** Longer than for metrics, because each refresh is a search in another system. */
export const LOG_REFRESH_SECONDS = 30;

export const useLogStores = (): LogStore[] | undefined => useQuery<LogStore[]>("/api/v1/log-stores", Infinity).data;

function Result({ result: { store, query, scope, lines, has_more, error }, logs }: { result: LogResult; logs: Logs }) {
  if (error)
    return (
      <Warning>
        Cannot read the log store {store}: {error}
      </Warning>
    );
  return (
    <>
      <Hint>
        {has_more && "The newest "}
        {count(lines.length, "line")} {scope && `with ${scope} `}for <code>{query}</code> in the store {store}, from{" "}
        {formatTimestamp(logs.from)} to {formatTimestamp(logs.to)}
      </Hint>
      <ShowMore all={lines.map((line, place) => ({ ...line, place }))} initial={8}>
        {(shown) => (
          <ul className="log-lines">
            {shown.map(({ at, text, fields, place }) => (
              <li key={place}>
                <time className="muted" dateTime={at} title={at}>
                  {formatTimestamp(at)}
                </time>
                <code>
                  {text} <span className="muted">{fields}</span>
                </code>
              </li>
            ))}
          </ul>
        )}
      </ShowMore>
    </>
  );
}

interface Props {
  title: string;
  /** Identifies the lines, while `url` may change with the time. */
  queryKey: string;
  url: () => string;
  tools?: ReactNode;
}

/** Renders nothing unless a store has a query for the resource or incident. */
export function LogsCard({ title, queryKey, url, tools }: Props) {
  const hasStores = Boolean(useLogStores()?.length);
  const load = (signal: AbortSignal) => get<Logs>(url(), signal);
  const query = useQuery(hasStores ? queryKey : null, LOG_REFRESH_SECONDS, { load });
  if (!hasStores || query.data?.results.length === 0) return null;
  return (
    <Card title={title} tools={tools}>
      <QueryView query={query}>
        {(logs) => logs.results.map((result) => <Result key={result.store} result={result} logs={logs} />)}
      </QueryView>
    </Card>
  );
}
