import type { NotInForceList } from "../../api/schemas";
import { useQuery } from "../../api/useQuery";
import { Hint, QueryView, Table } from "../../components/layout";
import { withCode } from "../../components/withCode";

function List({ list }: { list: NotInForceList }) {
  return (
    <div className="card">
      <Hint>Declarations that have no effect, such as rejected Kubernetes objects and dropped series.</Hint>
      <Table
        rows={list.items}
        id={({ kind, name, owner }) => JSON.stringify([kind, name, owner])}
        emptyText="Nothing was found that is declared but not in force."
        columns={[
          { name: "Name", cell: ({ name }) => name },
          { name: "Kind", cell: ({ kind }) => kind.replaceAll("_", " ") },
          { name: "Team", cell: ({ owner }) => owner.team ?? "" },
          {
            name: "Reason",
            kind: "wide",
            cell: ({ reason, has_previous }) =>
              withCode(has_previous ? `${reason}; its last valid version applies` : reason),
          },
        ]}
      />
      {list.is_partial && <Hint>A node did not respond, so the list may be incomplete.</Hint>}
      {list.is_truncated && <Hint>There are more entries than are listed.</Hint>}
    </div>
  );
}

/** The things that are declared but not in force. */
export function NotInForce() {
  const query = useQuery<NotInForceList>("/api/v1/analysis/not-in-force", 30);
  return <QueryView query={query}>{(list) => <List list={list} />}</QueryView>;
}
