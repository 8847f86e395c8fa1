import { lazy, Suspense, useState } from "react";
import { usePermissions } from "../../api/session";
import { AddCheckLink } from "../../components/AddCheckLink";
import { Heading } from "../../components/layout";
import { ResourceList } from "./ResourceList";

const AddSeveral = lazy(() => import("./AddSeveral"));

export default function Resources() {
  const [isAdding, setAdding] = useState(false);
  const { canWrite } = usePermissions();
  return (
    <>
      <Heading title="Resources">
        {canWrite && (
          <button type="button" onClick={() => setAdding(true)}>
            Add several
          </button>
        )}
        <AddCheckLink />
      </Heading>
      <ResourceList />
      <Suspense>{isAdding && <AddSeveral close={() => setAdding(false)} />}</Suspense>
    </>
  );
}
