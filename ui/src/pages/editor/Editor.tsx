import { useState } from "react";
import { Link } from "wouter";
import { declaringPlace, getDeclaration, resourcePath } from "../../api/checks";
import { get } from "../../api/client";
import type { CheckForms } from "../../api/schemas";
import type { Resource } from "../../api/types";
import { useQuery } from "../../api/useQuery";
import { resourcePage, useQueryParams } from "../../base/url";
import { Empty, Heading, QueryView } from "../../components/layout";
import { CheckEditor } from "./CheckEditor";
import { type Draft, initialCheck, toDraft } from "./draft";
import "../../styles/editor.css";

function cloneOf({ resource: { id: _, ...resource }, ...check }: Draft): Draft {
  return { ...check, resource: { ...resource, name: `${resource.name}-copy` } };
}

function emptyDraft({ kinds, labels }: CheckForms, kind: string | null): Draft {
  const form = kinds.find(({ name }) => name === kind);
  if (!form) return toDraft({ type: "ENDPOINT", labels });
  return { resource: { type: form.resource_type, labels }, kind: form.name, check: initialCheck(form) };
}

async function readOnlyPlace(id: string): Promise<string | undefined> {
  const resource = await get<Resource>(resourcePath(id));
  return resource.managed_by === "api" ? undefined : declaringPlace(resource);
}

/** Edits the resource `id`. Without one, adds a check of the query's `kind`, or clones the resource in `clone`. */
export default function Editor({ id }: { id?: string }) {
  const [parameters] = useQueryParams();
  const source = id ?? parameters.get("clone");
  const query = useQuery(`editor ${source}`, Number.POSITIVE_INFINITY, {
    load: async (signal) => {
      const [forms, saved, place] = await Promise.all([
        get<CheckForms>("/api/v1/checks/forms", signal),
        source ? getDeclaration(source) : undefined,
        id && readOnlyPlace(id),
      ]);
      return { forms, saved, place };
    },
  });
  // Only the first response counts: a refetch must neither discard the input nor advance the ETag.
  const [first, setFirst] = useState(query.data);
  if (query.data && !first) setFirst(query.data);
  const name = first?.saved?.declaration.name ?? "a check";
  return (
    <div className="check-editor stack">
      <Heading title={`${id ? "Edit" : source ? "Clone" : "Add"} ${name}`} />
      <QueryView query={first ? { data: first } : query}>
        {({ forms, saved, place }) => {
          if (!saved) return <CheckEditor isNew forms={forms} initial={emptyDraft(forms, parameters.get("kind"))} />;
          const draft = toDraft(saved.declaration);
          if (!id) return <CheckEditor forms={forms} initial={cloneOf(draft)} original={saved.id} />;
          if (!place) return <CheckEditor forms={forms} initial={draft} saved={saved} />;
          return (
            <Empty
              title="This check is read-only"
              action={
                <Link className="button" href={resourcePage(id)}>
                  View it
                </Link>
              }
            >
              Change it in {place}.
            </Empty>
          );
        }}
      </QueryView>
    </div>
  );
}
