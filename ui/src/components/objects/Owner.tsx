import { Lock, Users } from "lucide-react";
import type { Ownership } from "../../api/objects";
import { Badge } from "../layout";

/** An object's team, and the file or custom resource that owns it. Empty if it has neither. */
export function Owner({ object: { managed_by, declared_in, scope } }: { object: Partial<Ownership> }) {
  const place = managed_by === "api" ? undefined : (declared_in ?? managed_by);
  if (!place && !scope) return null;
  return (
    <span className="badges">
      {scope && (
        <Badge title="The team that manages it">
          <Users /> {scope}
        </Badge>
      )}
      {place && (
        <Badge title={`Read-only here. Change it in ${place}`}>
          <Lock /> <span className="sr-only">Read-only, declared in </span>
          {managed_by === "config" ? place.replace(/^.*\//, "") : place}
        </Badge>
      )}
    </span>
  );
}
