import { now } from "../../base/clock";
import { EXCEPTIONS, ExceptionDialog, type ExceptionSettings } from "../../components/findings/ExceptionDialog";
import { HealthLabel } from "../../components/health";
import { ObjectList } from "../../components/objects/ObjectList";

function covers({ rule, resource_id, subject, selector, owner, reason }: ExceptionSettings) {
  return (
    <div className="finding">
      {rule}: {[resource_id, subject, selector].filter(Boolean).join(", ") || "all resources"}
      <div className="muted">
        Accepted by {owner}: {reason}
      </div>
    </div>
  );
}

function expiry({ expires }: ExceptionSettings) {
  const day = expires.slice(0, "YYYY-MM-DD".length);
  return Date.parse(expires) <= now() ? <HealthLabel health="WARNING" text={`Expired ${day}`} /> : day;
}

export function Exceptions() {
  return (
    <ObjectList<ExceptionSettings>
      kind={EXCEPTIONS}
      Editor={ExceptionDialog}
      ownerHeading="Managed by"
      help="Accept findings that cannot be fixed yet. They fail again when the exception expires."
      columns={[
        { name: "Covers", kind: "wide", cell: covers },
        { name: "Expires", cell: expiry },
      ]}
    />
  );
}
