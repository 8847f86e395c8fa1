import { Lock } from "lucide-react";
import { declaringPlace } from "../../api/checks";
import type { Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { ResourceName } from "../../components/ResourceName";

/** Names the file or source that owns a resource. Renders nothing for one that can be changed here. */
export function Ownership({ resource }: { resource: Resource }) {
  const { resource_id: id, managed_by: owner } = resource;
  const { data: place } = useQuery(owner === "config" ? `place ${id}` : null, 60, {
    load: () => declaringPlace(resource),
  });
  if (owner === "api") return null;
  return (
    <span className="muted">
      <Lock /> Read-only,{" "}
      {owner === "config" ? (
        `declared in ${place ?? "the configuration"}`
      ) : (
        <>
          discovered by <ResourceName id={owner} />
        </>
      )}
    </span>
  );
}
