import { useEffect } from "react";
import { ROOT } from "../api/client";
import { useStore } from "../base/store";
import { pageTitle } from "../components/layout";
import critical from "../icons/critical.svg";
import healthy from "../icons/healthy.svg";
import unknown from "../icons/unknown.svg";
import warning from "../icons/warning.svg";
import { liveState, useOverallStatus } from "../live/situation";

const ICONS = { HEALTHY: healthy, WARNING: warning, CRITICAL: critical, UNKNOWN: unknown, MAINTENANCE: unknown };

/** Keeps the tab's title and icon in sync with the overall status, and shows a banner while the data is stale. */
export function StatusBanner() {
  const [{ health, headline, staleReason: cause }, title] = [useOverallStatus(), useStore(pageTitle)];
  useEffect(() => {
    document.title = [headline, title, "Bellwether"].filter(Boolean).join(" · ");
    document.querySelector("link[rel=icon]")?.setAttribute("href", ICONS[health]);
    document.documentElement.classList.toggle("stale", cause !== undefined);
  }, [health, headline, cause, title]);
  if (cause === undefined) return null;
  const { situation } = liveState.get();
  const isOther = (api: string) => /^https?:\/\//.test(api) && api !== location.origin;
  const others = situation?.nodes.filter(({ api }) => isOther(api) && situation.nodes.length > 1) ?? [];
  return (
    <p className="stale-banner" role="alert">
      <b>{headline}.</b> {cause} {situation && "Showing the last known state."}{" "}
      {others.length > 0 && "Try another node: "}
      {others.map(({ name, api }) => (
        <a key={name} href={api + location.pathname.slice(ROOT.length) + location.search}>
          {name}
        </a>
      ))}
    </p>
  );
}
