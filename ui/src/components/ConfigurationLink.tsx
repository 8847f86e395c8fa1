import { Link } from "wouter";
import { usePermissions } from "../api/session";

/** Names the configuration page in a sentence, as a link for those who may open it. */
export function ConfigurationLink() {
  const name = "Alerts › Configuration";
  if (!usePermissions().canWrite) return name;
  return (
    <Link href="/alerts/configuration" className="text-link">
      {name}
    </Link>
  );
}
