// Setting a password through an invitation or reset link, and changing it.

import { useEffect, useState } from "react";
import { type ApiError, ROOT, write } from "../api/client";
import { Dialog, Hint } from "../components/layout";
import { Form } from "../components/toasts";
import { lastRedirect } from "./SignIn";

function NewPasswordFields() {
  return (
    <>
      <label>
        New password (at least 12 characters){" "}
        <input name="password" type="password" required minLength={12} autoComplete="new-password" />
      </label>
      <label>
        Repeat the new password
        <input name="repeated" type="password" required autoComplete="new-password" />
      </label>
    </>
  );
}

function newPassword(verbatim: (name: string) => string): string {
  if (verbatim("password") !== verbatim("repeated")) throw new Error("The new passwords differ. Enter them again.");
  return verbatim("password");
}

/** The page of a link, `/ui/set-password#KEY`. It needs no session. */
export function SetPassword() {
  const [key, setKey] = useState(() => location.hash.slice(1));
  useEffect(() => {
    document.title = "Set your password · Bellwether";
    // The key is a credential, so it must not stay in the address bar or the tab's history.
    const takeKey = () => {
      if (location.hash) setKey(location.hash.slice(1));
      history.replaceState(null, "", location.pathname);
    };
    takeKey();
    // Opening a link in this tab changes only the fragment, which does not load the page again.
    addEventListener("hashchange", takeKey);
    return () => removeEventListener("hashchange", takeKey);
  }, []);
  const submit = async (_: unknown, verbatim: (name: string) => string) => {
    await write("POST", "/auth/set-password", { key, password: newPassword(verbatim) });
    lastRedirect.set("");
    location.replace(`${ROOT}/ui/`);
  };
  return (
    <main className="sign-in card">
      <h1>Set your password</h1>
      {key ? (
        <Form action="Set password and sign in" submit={submit}>
          <NewPasswordFields />
        </Form>
      ) : (
        <Hint>Open the complete link that you received, or ask an administrator for a new one.</Hint>
      )}
    </main>
  );
}

export function PasswordDialog({ name, close }: { name: string; close: () => void }) {
  const submit = async (_: unknown, verbatim: (name: string) => string) => {
    const body = { current: verbatim("current"), password: newPassword(verbatim) };
    await write("PUT", "/api/v1/me/password", body).catch((error: ApiError) => {
      throw error.fields["/current"] ? new Error("The current password is wrong.") : error;
    });
    // The change ends all sessions, including that of the live stream, and starts a new one.
    location.reload();
  };
  return (
    <Dialog title="Change password" close={close}>
      <Form action="Change password" submit={submit}>
        <label>
          Current password
          <input name="current" type="password" required autoComplete="current-password" />
        </label>
        <NewPasswordFields />
        {/* Password managers use the name to find the entry to update. */}
        <input hidden readOnly name="username" value={name} autoComplete="username" />
      </Form>
    </Dialog>
  );
}
