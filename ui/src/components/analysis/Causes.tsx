import { Link } from "wouter";
import type { Causes as CausesData, RecordedChange, SimilarIncident, Suspect } from "../../api/schemas";
import { formatDuration, formatTimestamp } from "../../base/format";
import { buildUrl, resourcePage } from "../../base/url";
import { ChangeTitle } from "../changes/ChangeTable";
import { ResourceLink } from "../health";
import { Badge, type Column, Hint, Table } from "../layout";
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
    cell: ({ summary, related, is_likely_cause, url }) => (
      <>
        <ChangeTitle text={summary} url={url} />{" "}
        {related && <Badge>{is_likely_cause ? "likely cause" : "related"}</Badge>}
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

/** Shows recorded changes, then the suspects, then similar incidents. `began` is the start of an incident. */
export function Causes({ causes, began }: { causes: CausesData; began?: string }) {
  const { changes, total_changes: total, suspects, similar, notes } = causes;
  const period = `${formatTimestamp(causes.from)} and ${formatTimestamp(began ?? causes.to)}`;
  const time = ({ at }: RecordedChange) =>
    began ? (
      <time dateTime={at} title={formatTimestamp(at)}>
        {formatDuration(Math.abs(Date.parse(began) - Date.parse(at)))}{" "}
        {Date.parse(at) > Date.parse(began) ? "after" : "before"}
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
            emptyText={
              began
                ? `No change that could have caused it was recorded between ${period}.`
                : `No rollout, and no change of configuration, maintenance or health, between ${period}.`
            }
          />
        )}
      </ShowMore>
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
