import { Link } from "wouter";
import { graphql } from "../../api/client";
import type { Health, Resource } from "../../api/types";
import { useAsk } from "../../api/useAsk";
import { address } from "../../base/address";
import { number } from "../../base/words";
import { ResourceLink } from "../../parts/health";
import { Answer, Card } from "../../parts/layout";

type Related = { id: string; healthStatus: Health }[];
interface Found {
  resource: { dependsOn: Related; dependents: Related; dependentCount: number } | null;
}

const QUERY = `query ($id: String!) { resource(id: $id, stale: true) {
  dependsOn(first: 100) { id healthStatus } dependents(first: 12) { id healthStatus } dependentCount
} }`;

function Links({ all }: { all: Related }) {
  if (all.length === 0) return <span className="quiet">None</span>;
  return all.map(({ id, healthStatus }) => <ResourceLink key={id} id={id} health={healthStatus} />);
}

export function Relations({ resource: { resource_id: id, sequence } }: { resource: Resource }) {
  const asked = useAsk(`relations ${id}`, 5, {
    news: sequence,
    load: (signal) => graphql<Found>(QUERY, { id }, signal),
  });
  return (
    <Card title="Dependencies" tools={<Link href={address("/topology", { root: id })}>Topology</Link>}>
      <Answer to={asked}>
        {({ resource }) =>
          resource && (
            <dl className="relations">
              <dt>Depends on</dt>
              <dd>
                <Links all={resource.dependsOn} />
              </dd>
              <dt>Required by</dt>
              <dd>
                <Links all={resource.dependents} />
                {resource.dependentCount > resource.dependents.length && (
                  <Link href={address("/resources", { depends_on: id })}>
                    View all {number(resource.dependentCount)}
                  </Link>
                )}
              </dd>
            </dl>
          )
        }
      </Answer>
    </Card>
  );
}
