import { useEffect, useState } from "react";
import { Link, useLocation } from "wouter";
import { useHasActions } from "../api/actions";
import { usePermissions } from "../api/session";
import { useShortcut } from "../base/shortcuts";
import { HealthIcon } from "../components/health";
import { useOverallStatus } from "../live/situation";
import { CommandPalette } from "./CommandPalette";
import { Settings } from "./Settings";
import { SECTIONS } from "./sections";

function Brand() {
  const { health, headline } = useOverallStatus();
  return (
    <Link href="/" className="brand" title={headline}>
      <HealthIcon health={health} />
      Bellwether
      <span className="sr-only" aria-live="polite">
        {headline}
      </span>
    </Link>
  );
}

export function Header() {
  const [[path], permissions, hasActions] = [useLocation(), usePermissions(), useHasActions()];
  const [open, setOpen] = useState<"menu" | "palette" | "settings">();
  const sections = SECTIONS.filter(
    ({ path, needs }) => (hasActions || path !== "/actions") && (!needs || permissions[needs]),
  );
  const close = () => setOpen(undefined);
  useShortcut("?", () => setOpen("settings"));
  useEffect(() => {
    const pressed = (event: KeyboardEvent) => {
      if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      setOpen("palette");
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);
  const currentSection = `/${path.split("/")[1]}`.replace(/^\/(incidents|receivers)$/, "/alerts");
  return (
    <header className="top">
      <a className="skip" href="#page">
        Skip to main content
      </a>
      <Brand />
      <button
        type="button"
        className="plain menu"
        aria-expanded={open === "menu"}
        onClick={() => setOpen(open === "menu" ? undefined : "menu")}
      >
        Menu
      </button>
      <nav aria-label="Main" className={open === "menu" ? "open" : undefined}>
        {sections.map(({ path, name }) => (
          <Link key={path} href={path} aria-current={path === currentSection ? "page" : undefined} onClick={close}>
            {name}
          </Link>
        ))}
      </nav>
      <button type="button" className="plain search" onClick={() => setOpen("palette")}>
        Search <kbd>Ctrl K</kbd>
      </button>
      <button type="button" className="plain account" onClick={() => setOpen("settings")}>
        {permissions.caller?.name || "Settings"}
      </button>
      {open === "palette" && <CommandPalette sections={sections} close={close} />}
      {open === "settings" && <Settings close={close} />}
    </header>
  );
}
