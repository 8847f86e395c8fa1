import { type ReactNode, useState } from "react";
import { ConfirmDialog } from "./ConfirmDialog";

interface Props {
  /** As in "token deploy". */
  subject: string;
  revoke: () => Promise<unknown>;
  /** The consequences. */
  children: ReactNode;
}

export function RevokeButton({ subject, revoke, children }: Props) {
  const [isAsking, setAsking] = useState(false);
  return (
    <span className="tools row-actions">
      <button type="button" aria-label={`Revoke ${subject}`} onClick={() => setAsking(true)}>
        Revoke
      </button>
      {isAsking && (
        <ConfirmDialog title={`Revoke ${subject}?`} action="Revoke" confirm={revoke} close={() => setAsking(false)}>
          {children}
        </ConfirmDialog>
      )}
    </span>
  );
}
