import { useState } from "react";
import { write } from "../../api/client";
import type { ChangeList, ChangeRecord } from "../../api/schemas";
import { formatTimestamp, number } from "../../base/format";
import { ShowMore } from "../analysis/parts";
import { ConfirmDialog } from "../ConfirmDialog";
import { ResourceLink } from "../health";
import { type Column, Hint, Table, Warning } from "../layout";
import { withCode } from "../withCode";

export function ChangeTitle({ text, url }: { text: string; url?: string | null }) {
  return url ? (
    <a href={url} target="_blank" rel="noreferrer">
      {withCode(text)}
    </a>
  ) : (
    withCode(text)
  );
}

const COLUMNS: Column<ChangeRecord>[] = [
  { name: "Time", cell: ({ at }) => formatTimestamp(at) },
  { name: "Kind", cell: ({ kind }) => kind },
  { name: "For", cell: ({ resource_id: id, selector }) => (id ? <ResourceLink id={id} /> : selector || "everything") },
  {
    name: "Change",
    kind: "wide",
    cell: ({ title, url, by, description }) => (
      <div>
        <ChangeTitle text={title} url={url} /> {by && <span className="muted">by {by}</span>}
        {description && <p className="muted change-description">{description}</p>}
      </div>
    ),
  },
];

export function ChangeTable({ list, emptyText }: { list: ChangeList; emptyText?: string }) {
  const [deleting, setDeleting] = useState<ChangeRecord>();
  const actions: Column<ChangeRecord> = {
    name: "Actions",
    cell: (change) =>
      change.can_delete && (
        <button type="button" aria-label={`Delete ${change.title}`} onClick={() => setDeleting(change)}>
          Delete
        </button>
      ),
  };
  return (
    <>
      {list.warning && <Warning>Note: {list.warning}.</Warning>}
      <ShowMore all={list.items} initial={10}>
        {(rows) => <Table rows={rows} id={({ id }) => id} columns={[...COLUMNS, actions]} emptyText={emptyText} />}
      </ShowMore>
      {list.next && (
        <Hint>These are the newest {number(list.items.length)}. Select an earlier time range for more.</Hint>
      )}
      {deleting && (
        <ConfirmDialog
          title={`Delete “${deleting.title}”?`}
          confirm={() => write("DELETE", `/api/v1/changes/${deleting.id}`)}
          close={() => setDeleting(undefined)}
        />
      )}
    </>
  );
}
