import { Link } from "wouter";
import type { Causes as CausesData, ChangeList, RecordedChange, SimilarIncident, Suspect } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { formatDuration, formatTimestamp } from "../../base/format";
import { buildUrl, resourcePage } from "../../base/url";
import { ChangeTable, ChangeTitle } from "../changes/ChangeTable";
import { ResourceLink } from "../health";
import { Badge, type Column, Hint, QueryView, Table } from "../layout";
import { periodParams } from "../timeRange";
import { withCode } from "../withCode";
import { ShowMore } from "./parts";

/** Time before the examined period that a suspect's charts also show, for comparison. */
const CHART_LEAD = 3_600_000;

const CHANGE_COLUMNS: Column<RecordedChange>[] = [
  { name: "Kind", cell: ({ kind }) => kind },
  { name: "Resource", cell: ({ resource_id }) => resource_id && <ResourceLink id={resource_id} /> },
  {
    name: "Change",
    kind: "wide",
    cell: ({ summary, related, url }) => (
      <>
        <ChangeTitle text={summary} url={url} /> {related && <Badge>related</Badge>}
      </>
    ),
  },
];

const SIMILAR_COLUMNS: Column<SimilarIncident>[] = [
  { name: "Started", cell: ({ started_at }) => formatTimestamp(started_at) },
  {
    name: "Incident",
    cell: ({ id, title }) => (
      <Link href={`/incidents/${id}`}>
        Incident {id}: {title}
      </Link>
    ),
  },
  { name: "Similarity", kind: "wide", cell: ({ reason }) => reason },
  {
    name: "Duration",
    kind: "number",
    cell: ({ duration_seconds: seconds }) => (seconds === null ? "still open" : formatDuration(seconds * 1000)),
  },
];

function SuspectItem({
  suspect: { resource_id: id, summary, since, path },
  causes,
}: {
  suspect: Suspect;
  causes: CausesData;
}) {
  const nameOf = (resource: string) => causes.names?.[resource] ?? resource;
  const period = periodParams({ from: Date.parse(causes.from) - CHART_LEAD, to: Date.parse(causes.to) });
  return (
    <li>
      <p className="tools">
        <Link href={buildUrl(resourcePage(id), period)}>
          <b>{nameOf(id)}</b>
        </Link>
        {summary}
      </p>
      <Hint>
        Since {formatTimestamp(since)}
        {path.length > 2 && ` · ${path.map(nameOf).join(" → ")}`}
      </Hint>
    </li>
  );
}

interface Props {
  causes: CausesData;
  /** The start and end of an incident. */
  began?: string;
  ended?: string | null;
}

/** A rollback, for example, or a deployment that its pipeline recorded only when it had finished. */
function LaterChanges({ causes, began, ended }: Props) {
  const path = buildUrl("/api/v1/changes", { from: began, to: ended, resource_id: causes.resources });
  const query = useQuery<ChangeList>(path, 15);
  if (!query.failure && !query.data?.items.length) return null;
  return (
    <>
      <h3>Changes during the incident</h3>
      <QueryView query={query}>{(list) => <ChangeTable list={list} />}</QueryView>
    </>
  );
}

/** Shows recorded changes, then the suspects, then similar incidents. */
export function Causes({ causes, began, ended }: Props) {
  const { changes, total_changes: total, suspects, similar, notes } = causes;
  const period = `${formatTimestamp(causes.from)} and ${formatTimestamp(began ?? causes.to)}`;
  const time = ({ at }: RecordedChange) =>
    began ? (
      <time dateTime={at} title={formatTimestamp(at)}>
        {formatDuration(Date.parse(began) - Date.parse(at))} before
      </time>
    ) : (
      formatTimestamp(at)
    );
  return (
    <>
      <h3>Recorded changes</h3>
      <ShowMore all={changes.map((one, place) => ({ ...one, place }))} initial={5} total={total}>
        {(rows) => (
          <Table<(typeof rows)[number]>
            rows={rows}
            id={({ place }) => place}
            columns={[{ name: "Time", cell: time }, ...CHANGE_COLUMNS]}
            emptyText={`No rollout, and no change of configuration, maintenance or health, between ${period}.`}
          />
        )}
      </ShowMore>
      {began && <LaterChanges causes={causes} began={began} ended={ended} />}
      {suspects.length > 0 && <h3>Suspects</h3>}
      {suspects.length > 0 && (
        <ol className="suspects">
          {suspects.map((suspect) => (
            <SuspectItem key={suspect.resource_id} {...{ suspect, causes }} />
          ))}
        </ol>
      )}
      {[...new Set(notes)].map((text) => (
        <Hint key={text}>{withCode(text)}</Hint>
      ))}
      {similar.length > 0 && (
        <>
          <h3>Similar past incidents</h3>
          <Table rows={similar} id={({ id }) => id} columns={SIMILAR_COLUMNS} />
        </>
      )}
    </>
  );
}
