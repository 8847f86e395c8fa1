import type { ReactNode } from "react";
import { Dialog } from "./layout";
import { Form } from "./toasts";

interface Props {
  title: string;
  /** Label of the button that confirms. */
  action?: string;
  confirm: () => Promise<unknown>;
  close: () => void;
  /** The consequences. */
  children?: ReactNode;
}

/** Asks before an action that cannot be undone. It stays open with the error if the action fails. */
export function ConfirmDialog({ title, action = "Delete", confirm, close, children }: Props) {
  return (
    <Dialog title={title} close={close}>
      <Form action={action} isDestructive submit={() => confirm().then(close)}>
        <div>{children ?? "This cannot be undone."}</div>
      </Form>
    </Dialog>
  );
}
