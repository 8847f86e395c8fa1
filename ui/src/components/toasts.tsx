// Toasts that report the result of an action and offer ten seconds to undo it.

import { type FormEvent, type ReactNode, useContext, useState } from "react";
import { errorMessage } from "../api/client";
import { Store, useStore } from "../base/store";
import { CloseDialog, Warning } from "./layout";
import { withCode } from "./withCode";

interface Toast {
  text: string;
  undo?: () => Promise<unknown>;
  isError?: boolean;
}

const toast = new Store<Toast | undefined>(undefined);

export function showToast(next: Toast): void {
  toast.set(next);
  if (!next.isError) setTimeout(() => toast.get() === next && toast.set(undefined), 10_000);
}

/** Returns a toast that stays until it is dismissed if the response had warnings. */
export function withWarnings(text: string, warnings: string[] = []): Toast {
  return { text: [text, ...warnings.map((warning) => `Warning: ${warning}.`)].join(" "), isError: warnings.length > 0 };
}

/** Runs an action and shows its result in a toast. Errors stay until they are dismissed. */
export function runAction(action: () => Promise<Toast>): void {
  action().then(showToast, (error) => showToast({ text: errorMessage(error), isError: true }));
}

export function undoLast(): void {
  const undo = toast.get()?.undo;
  if (!undo) return;
  toast.set(undefined);
  runAction(() => undo().then(() => ({ text: "Undone." })));
}

export function Toasts() {
  const shown = useStore(toast);
  return (
    <div role="status" className="toasts">
      {shown && (
        <p className={shown.isError ? "failed" : undefined}>
          <span>{withCode(shown.text)}</span>
          {shown.undo && (
            <button type="button" onClick={undoLast}>
              Undo
            </button>
          )}
          {shown.isError && (
            <button type="button" onClick={() => toast.set(undefined)}>
              Dismiss
            </button>
          )}
        </p>
      )}
    </div>
  );
}

/** Returns the value of the field with this name. */
export type ReadField = (name: string) => string;

interface FormProps {
  /** Label of the submit button. */
  action: string;
  /** `field` trims the value. `verbatim` does not, because a password may start or end with a space. */
  submit: (field: ReadField, verbatim: ReadField) => Promise<unknown>;
  isDestructive?: boolean;
  /** Further buttons beside the one that submits. */
  buttons?: ReactNode;
  children: ReactNode;
}

/** A form that keeps its input and shows the error if submitting fails. */
export function Form({ action, submit, isDestructive, buttons, children }: FormProps) {
  const closeDialog = useContext(CloseDialog);
  const [state, setState] = useState<{ isBusy?: boolean; failure?: string }>({});
  const send = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    if (state.isBusy) return;
    const fields = new FormData(event.currentTarget);
    setState({ isBusy: true });
    const verbatim = (name: string) => String(fields.get(name) ?? "");
    submit((name) => verbatim(name).trim(), verbatim).then(
      () => setState({}),
      (error) => setState({ failure: errorMessage(error) }),
    );
  };
  return (
    <form className="form" onSubmit={send}>
      {children}
      {state.failure && <Warning>{state.failure}</Warning>}
      <div className="form-buttons">
        <button type="submit" className={isDestructive ? "primary danger" : "primary"} aria-disabled={state.isBusy}>
          {action}
        </button>
        {buttons}
        {closeDialog && (
          <button type="button" onClick={closeDialog}>
            Cancel
          </button>
        )}
      </div>
    </form>
  );
}
