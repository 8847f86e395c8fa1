import { useFindings } from "../../api/findings";
import { number } from "../../base/format";
import { FindingTable, LoadMore } from "../../components/findings/FindingTable";
import { Card, Hint, QueryView, Warning } from "../../components/layout";

const PAGE_SIZE = 20;

/** Hidden while findings are disabled, or no rule applies to the resource. */
export function ResourceFindings({ id }: { id: string }) {
  const { query, loadMore } = useFindings({ resource_id: id }, PAGE_SIZE);
  if (!query.failure && !query.data?.total && !query.data?.counts.pass) return null;
  return (
    <Card title="Security findings">
      <QueryView query={query}>
        {(list) => (
          <>
            {list.warning && <Warning>Warning: {list.warning}</Warning>}
            {list.total > 0 && <FindingTable items={list.items} />}
            <LoadMore list={list} loadMore={loadMore} />
            {list.counts.pass > 0 && <Hint>{number(list.counts.pass)} passed.</Hint>}
          </>
        )}
      </QueryView>
    </Card>
  );
}
