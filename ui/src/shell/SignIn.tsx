import { useEffect } from "react";
import { ROOT, send } from "../api/client";
import type { SignInMethods } from "../api/schemas";
import { useQuery } from "../api/useQuery";
import { persistedStore } from "../base/store";
import { buildUrl } from "../base/url";
import { Form } from "../components/toasts";
import unknown from "../icons/unknown.svg";
import { liveState } from "../live/situation";

/** Time of the last redirect to the identity provider. Empty unless the user chose SSO. */
const lastRedirect = persistedStore("provider", "");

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

export function SignIn() {
  const hasProvider = useQuery<SignInMethods>("/auth/methods", 60).data?.provider;
  useEffect(() => {
    // Replace the title and icon, which might otherwise keep showing a healthy status.
    document.title = "Sign in · Bellwether";
    document.querySelector("link[rel=icon]")?.setAttribute("href", unknown);
    // Sessions expire after an hour, and the provider renews them without a prompt. Redirect at most once in 10 minutes
    // to avoid a loop.
    if (hasProvider && lastRedirect.get() && Date.now() - Number(lastRedirect.get()) > 600_000) redirectToProvider();
  }, [hasProvider]);
  // The shared stream resumes once another tab has signed in.
  useEffect(() => liveState.subscribe(() => liveState.get().rejection ?? location.reload()), []);
  return (
    <main className="sign-in">
      <h1>Sign in to Bellwether</h1>
      {hasProvider && (
        <button type="button" className="primary" onClick={redirectToProvider}>
          Sign in with SSO
        </button>
      )}
      <Form action="Sign in with token" submit={signInWithToken}>
        <label>
          Token
          <input name="token" type="password" required placeholder="bw_…" autoComplete="current-password" />
        </label>
      </Form>
      <p className="muted">
        An administrator can create a token with <code>bellwether token create --role viewer NAME</code>.
      </p>
    </main>
  );
}
