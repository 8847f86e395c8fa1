import { useEffect } from "react";
import { ROOT, send } from "../api/client";
import type { SignInMethods } from "../api/schemas";
import { useAsk } from "../api/useAsk";
import { address } from "../base/address";
import { setting } from "../base/store";
import blind from "../icons/blind.svg";
import { heard } from "../live/situation";
import { Form } from "../parts/notices";

/** Time of the last redirect to the identity provider. Empty unless the user chose SSO. */
const sent = setting("provider", "");

function toProvider(): void {
  sent.set(`${Date.now()}`);
  location.assign(address(`${ROOT}/auth/sign-in`, { to: location.pathname.slice(ROOT.length) + location.search }));
}

export async function signOut() {
  sent.set("");
  await send("/auth/sign-out", { method: "POST" });
  location.reload();
  return { text: "Signed out." };
}

async function withToken(field: (name: string) => string): Promise<void> {
  const token = field("token").replace(/^Bearer\s+/i, "");
  if (!/^[!-~]+$/.test(token)) throw new Error("Invalid token. Tokens start with bw_ and contain no spaces.");
  await send("/auth/token", { method: "POST", headers: { authorization: `Bearer ${token}` } });
  sent.set("");
  location.reload();
}

export function SignIn() {
  const hasProvider = useAsk<SignInMethods>("/auth/methods", 60).data?.provider;
  useEffect(() => {
    // Replace the title and icon, which might otherwise keep showing a healthy status.
    document.title = "Sign in · Bellwether";
    document.querySelector("link[rel=icon]")?.setAttribute("href", blind);
    // Sessions expire after an hour, and the provider renews them without a prompt. Redirect at most once in 10 minutes
    // to avoid a loop.
    if (hasProvider && sent.get() && Date.now() - Number(sent.get()) > 600_000) toProvider();
  }, [hasProvider]);
  // The shared stream resumes once another tab has signed in.
  useEffect(() => heard.subscribe(() => heard.get().refusal ?? location.reload()), []);
  return (
    <main className="door">
      <h1>Sign in to Bellwether</h1>
      {hasProvider && (
        <button type="button" className="primary" onClick={toProvider}>
          Sign in with SSO
        </button>
      )}
      <Form action="Sign in with token" submit={withToken}>
        <label>
          Token
          <input name="token" type="password" required placeholder="bw_…" autoComplete="current-password" />
        </label>
      </Form>
      <p className="quiet">
        An administrator can create a token with <code>bellwether token create --role viewer NAME</code>.
      </p>
    </main>
  );
}
