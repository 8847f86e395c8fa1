import { usePermissions } from "../api/session";
import { Empty, Heading } from "./layout";

/** Replaces a page that the user may not open, and says which permission it needs. */
export function Restricted({ title, needs }: { title: string; needs: string }) {
  const { caller } = usePermissions();
  return (
    <>
      <Heading title={title} />
      {caller ? (
        <div className="card">
          <Empty title="You cannot open this page">It needs {needs}.</Empty>
        </div>
      ) : (
        <p className="muted loading">Loading…</p>
      )}
    </>
  );
}
