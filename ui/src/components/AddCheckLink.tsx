import { Plus } from "lucide-react";
import { Link } from "wouter";
import { usePermissions } from "../api/session";
import { buildUrl } from "../base/url";

/** Opens the check form, optionally for one kind of check or source. */
export function AddCheckLink({ kind, children = "Add check" }: { kind?: string; children?: string }) {
  if (!usePermissions().canWrite) return null;
  return (
    <Link href={buildUrl("/add", { kind })} className="button primary">
      <Plus />
      {children}
    </Link>
  );
}
