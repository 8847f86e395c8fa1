import { usePermissions } from "../api/session";
import { Heading, Hint } from "./layout";

/** Replaces a page that the user may not open, and says which permission it needs. */
export function Restricted({ title, needs }: { title: string; needs: string }) {
  const { caller } = usePermissions();
  return (
    <>
      <Heading title={title} />
      {caller ? <Hint>This page needs {needs}.</Hint> : <p className="muted loading">Loading…</p>}
    </>
  );
}
