import { Link } from "wouter";
import { graphql } from "../../api/client";
import type { Health, Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { number } from "../../base/format";
import { buildUrl } from "../../base/url";
import { ResourceLink } from "../../components/health";
import { Card, QueryView } from "../../components/layout";

type Related = { id: string; name: string; healthStatus: Health }[];
interface RelationsResponse {
  resource: { dependsOn: Related; dependsOnAny: Related; dependents: Related; dependentCount: number } | null;
}

const FIELDS = "{ id name healthStatus }";
const QUERY = `query ($id: String!) { resource(id: $id, stale: true) {
  dependsOn(first: 100) ${FIELDS} dependsOnAny(first: 100) ${FIELDS} dependents(first: 12) ${FIELDS} dependentCount
} }`;

function Links({ all }: { all: Related }) {
  if (all.length === 0) return <span className="muted">None</span>;
  return all.map(({ id, name, healthStatus }) => <ResourceLink key={id} id={id} name={name} health={healthStatus} />);
}

/** The dependencies in both directions. Renders nothing for a resource without any. */
export function Relations({ resource: { resource_id: id, sequence } }: { resource: Resource }) {
  const query = useQuery(`relations ${id}`, 5, {
    refetchOn: sequence,
    load: (signal) => graphql<RelationsResponse>(QUERY, { id }, signal),
  });
  const found = query.data?.resource;
  const isRelated = found && found.dependsOn.length + found.dependsOnAny.length + found.dependentCount > 0;
  if (!isRelated && !query.failure) return null;
  return (
    <Card title="Dependencies" tools={<Link href={buildUrl("/topology", { root: id })}>Topology</Link>}>
      <QueryView query={query}>
        {({ resource }) =>
          resource && (
            <dl className="relations">
              {(resource.dependsOn.length > 0 || resource.dependsOnAny.length === 0) && (
                <>
                  <dt>Depends on</dt>
                  <dd>
                    <Links all={resource.dependsOn} />
                  </dd>
                </>
              )}
              {resource.dependsOnAny.length > 0 && (
                <>
                  <dt>Depends on any of</dt>
                  <dd>
                    <Links all={resource.dependsOnAny} />
                  </dd>
                </>
              )}
              <dt>Required by</dt>
              <dd>
                <Links all={resource.dependents} />
                {resource.dependentCount > resource.dependents.length && (
                  <Link href={buildUrl("/resources", { depends_on: id })}>
                    View all {number(resource.dependentCount)}
                  </Link>
                )}
              </dd>
            </dl>
          )
        }
      </QueryView>
    </Card>
  );
}
