// Toasts that report the result of an action and offer ten seconds to undo it.

import { type FormEvent, type ReactNode, useState } from "react";
import { why } from "../api/client";
import { Store, useStore } from "../base/store";
import { Trouble } from "./layout";

interface Notice {
  text: string;
  undo?: () => Promise<unknown>;
  isFailure?: boolean;
}

const notice = new Store<Notice | undefined>(undefined);

export function say(said: Notice): void {
  notice.set(said);
  if (!said.isFailure) setTimeout(() => notice.get() === said && notice.set(undefined), 10_000);
}

/** Runs an action and shows its result in a toast. Errors stay until they are dismissed. */
export function act(action: () => Promise<Notice>): void {
  action().then(say, (error) => say({ text: why(error), isFailure: true }));
}

export function undoLast(): void {
  const undo = notice.get()?.undo;
  if (!undo) return;
  notice.set(undefined);
  act(() => undo().then(() => ({ text: "Undone." })));
}

export function Notices() {
  const shown = useStore(notice);
  return (
    <div role="status" className="notices">
      {shown && (
        <p className={shown.isFailure ? "failed" : undefined}>
          <span>{shown.text}</span>
          {shown.undo && (
            <button type="button" onClick={undoLast}>
              Undo
            </button>
          )}
          {shown.isFailure && (
            <button type="button" onClick={() => notice.set(undefined)}>
              Dismiss
            </button>
          )}
        </p>
      )}
    </div>
  );
}

interface FormProps {
  /** Label of the submit button. */
  action: string;
  submit: (field: (name: string) => string) => Promise<unknown>;
  children: ReactNode;
}

/** A form that keeps its input and shows the error if submitting fails. */
export function Form({ action, submit, children }: FormProps) {
  const [state, setState] = useState<{ isBusy?: boolean; failure?: string }>({});
  const send = (event: FormEvent<HTMLFormElement>) => {
    event.preventDefault();
    if (state.isBusy) return;
    const fields = new FormData(event.currentTarget);
    setState({ isBusy: true });
    submit((name) => String(fields.get(name) ?? "").trim()).then(
      () => setState({}),
      (error) => setState({ failure: why(error) }),
    );
  };
  return (
    <form className="form" onSubmit={send}>
      {children}
      {state.failure && <Trouble>{state.failure}</Trouble>}
      <button type="submit" className="primary" aria-disabled={state.isBusy}>
        {action}
      </button>
    </form>
  );
}
