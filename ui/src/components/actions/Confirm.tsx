import { type ReactNode, useState } from "react";
import { write } from "../../api/client";
import { displayName, usePermissions } from "../../api/session";
import { TextField } from "../fields";
import { Dialog } from "../layout";
import { Form, showToast } from "../toasts";

interface Props {
  /** Label of the button that opens the dialog. */
  label: string;
  /** The dialog's title, and the label of its submit button. */
  title: string;
  path: string;
  body?: object;
  /** Text of the toast after a success. */
  done: string;
  children: ReactNode;
}

function ConfirmDialog({ title, path, body, done, children, close }: Props & { close: () => void }) {
  const { caller } = usePermissions();
  // One key per dialog, so that submitting again after a lost response starts no second run. `randomUUID` needs HTTPS.
  const [key] = useState(() => crypto.getRandomValues(new Uint32Array(4)).join("-"));
  const submit = async (field: (name: string) => string) => {
    const [by, comment] = [field("by") || undefined, field("comment") || undefined];
    if (by) displayName.set(by);
    await write("POST", path, { ...body, by, comment }, { "idempotency-key": key });
    showToast({ text: done });
    close();
  };
  return (
    <Dialog title={title} close={close}>
      <Form action={title} submit={submit}>
        {children}
        {!caller?.id && (
          <TextField
            label="Your name"
            name="by"
            required
            pattern=".*\S.*"
            maxLength={100}
            defaultValue={displayName.get()}
          />
        )}
        <TextField label="Comment (optional)" name="comment" maxLength={200} />
      </Form>
    </Dialog>
  );
}

/** A button that sends a request about actions once the user has confirmed it, because there is no undo. */
export function Confirm(props: Props) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" onClick={() => setOpen(true)}>
        {props.label}
      </button>
      {isOpen && <ConfirmDialog {...props} close={() => setOpen(false)} />}
    </>
  );
}
