import { useEffect } from "react";
import { ROOT, send, write } from "../api/client";
import type { SignInMethods } from "../api/schemas";
import { useQuery } from "../api/useQuery";
import { persistedStore } from "../base/store";
import { buildUrl } from "../base/url";
import { Form } from "../components/toasts";
import unknown from "../icons/unknown.svg";
import { liveState } from "../live/situation";

/** Time of the last redirect to the identity provider. Empty unless the user chose SSO. */
export const lastRedirect = persistedStore("provider", "");

function redirectToProvider(): void {
  lastRedirect.set(`${Date.now()}`);
  location.assign(buildUrl(`${ROOT}/auth/sign-in`, { to: location.pathname.slice(ROOT.length) + location.search }));
}

export async function signOut() {
  lastRedirect.set("");
  await send("/auth/sign-out", { method: "POST" });
  location.reload();
  return { text: "Signed out." };
}

async function signInWithToken(field: (name: string) => string): Promise<void> {
  const token = field("token").replace(/^Bearer\s+/i, "");
  if (!/^[!-~]+$/.test(token)) throw new Error("Invalid token. Tokens start with bw_ and contain no spaces.");
  await send("/auth/token", { method: "POST", headers: { authorization: `Bearer ${token}` } });
  lastRedirect.set("");
  location.reload();
}

function PasswordForm() {
  const submit = async (field: (name: string) => string, verbatim: (name: string) => string) => {
    await write("POST", "/auth/password", { name: field("username"), password: verbatim("password") });
    lastRedirect.set("");
    location.reload();
  };
  return (
    <Form action="Sign in with password" submit={submit}>
      <label>
        Name
        <input name="username" required autoComplete="username" autoCapitalize="none" spellCheck={false} />
      </label>
      <label>
        Password
        <input name="password" type="password" required autoComplete="current-password" />
      </label>
    </Form>
  );
}

export function SignIn() {
  const methods = useQuery<SignInMethods & { password: boolean; proxy: boolean }>("/auth/methods", 60).data;
  const hasProvider = methods?.provider;
  useEffect(() => {
    // Replace the title and icon, which might otherwise keep showing a healthy status.
    document.title = "Sign in · Bellwether";
    document.querySelector("link[rel=icon]")?.setAttribute("href", unknown);
    // The provider renews an expired session without a prompt. Redirect at most once in 10 minutes to avoid a loop.
    if (hasProvider && lastRedirect.get() && Date.now() - Number(lastRedirect.get()) > 600_000) redirectToProvider();
  }, [hasProvider]);
  // The shared stream resumes once another tab has signed in.
  useEffect(() => liveState.subscribe(() => liveState.get().rejection ?? location.reload()), []);
  return (
    <main className="sign-in card">
      <h1>Sign in to Bellwether</h1>
      {hasProvider && (
        <button type="button" className="primary" onClick={redirectToProvider}>
          Sign in with SSO
        </button>
      )}
      {methods?.proxy && <p>If your organization has a sign-in proxy, open Bellwether at the proxy's address.</p>}
      {methods?.password && <PasswordForm />}
      <Form action="Sign in with token" submit={signInWithToken}>
        <label>
          Token
          <input
            name="token"
            type="password"
            required
            placeholder="bw_…"
            autoComplete={methods?.password ? "off" : "current-password"}
          />
        </label>
      </Form>
      <p className="muted">
        An administrator can invite you or reset your password under Settings › Users, or create a token with{" "}
        <code>bellwether token create --role viewer NAME</code>.
      </p>
    </main>
  );
}
