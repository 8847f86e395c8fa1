import { ROOT } from "../api/client";
import { ownName, useRights } from "../api/session";
import { letterKeys } from "../base/keys";
import { useStore } from "../base/store";
import { theme } from "../base/theme";
import { Choice, Dialog, Facts } from "../parts/layout";
import { act } from "../parts/notices";
import { signOut } from "./SignIn";

const KEYS = {
  "Ctrl K": "Search pages and resources",
  "/": "Filter resources",
  "↑ ↓": "Move between resources",
  a: "Acknowledge the focused incident",
  m: "Silence the focused incident for 1 hour",
  u: "Undo the last action",
  "?": "Show settings and shortcuts",
};

export function Settings({ close }: { close: () => void }) {
  const [{ caller }, colours, letters, name] = [useRights(), useStore(theme), useStore(letterKeys), useStore(ownName)];
  return (
    <Dialog title="Settings" close={close}>
      <div className="form">
        {caller?.id ? (
          <>
            <Facts
              all={[["Signed in as", caller.name, `${caller.role} role for ${caller.selector || "all resources"}`]]}
            />
            <button type="button" onClick={() => act(signOut)}>
              Sign out
            </button>
          </>
        ) : (
          <label>
            Your name (shown on acknowledgements and silences)
            <input value={name} maxLength={100} onChange={(event) => ownName.set(event.target.value)} />
          </label>
        )}
        <Choice
          label="Theme"
          value={colours}
          among={{ system: "System theme", light: "Light theme", dark: "Dark theme" }}
          choose={theme.set}
        />
        <label className="named">
          <input
            type="checkbox"
            checked={letters === "on"}
            onChange={() => letterKeys.set(letters === "on" ? "off" : "on")}
          />
          Enable single-key shortcuts
        </label>
        <dl className="keys">
          {Object.entries(KEYS).map(([key, meaning]) => (
            <div key={key}>
              <dt>
                <kbd>{key}</kbd>
              </dt>
              <dd>{meaning}</dd>
            </div>
          ))}
        </dl>
        <p className="tools">
          <a href={`${ROOT}/docs`}>API reference</a>
          <a href={`${ROOT}/ui/assets/licenses.txt`}>Licences</a>
        </p>
      </div>
    </Dialog>
  );
}
