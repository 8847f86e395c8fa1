import { useEffect, useState } from "react";
import { Link, useLocation } from "wouter";
import { useRights } from "../api/session";
import { useLetter } from "../base/keys";
import { useVerdict } from "../live/situation";
import { Mark } from "../parts/health";
import { Palette } from "./Palette";
import { Settings } from "./Settings";
import { SECTIONS } from "./sections";

function Pulse() {
  const { health, headline } = useVerdict();
  return (
    <Link href="/" className="brand" title={headline}>
      <Mark health={health} />
      Bellwether
      <span className="unseen" aria-live="polite">
        {headline}
      </span>
    </Link>
  );
}

export function Header() {
  const [[path], { caller }] = [useLocation(), useRights()];
  const [open, setOpen] = useState<"menu" | "palette" | "settings">();
  const close = () => setOpen(undefined);
  useLetter("?", () => setOpen("settings"));
  useEffect(() => {
    const pressed = (event: KeyboardEvent) => {
      if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
      event.preventDefault();
      setOpen("palette");
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);
  const here = `/${path.split("/")[1]}`.replace("/incidents", "/alerts");
  return (
    <header className="top">
      <a className="skip" href="#page">
        Skip to main content
      </a>
      <Pulse />
      <button
        type="button"
        className="plain menu"
        aria-expanded={open === "menu"}
        onClick={() => setOpen(open === "menu" ? undefined : "menu")}
      >
        Menu
      </button>
      <nav aria-label="Main" className={open === "menu" ? "open" : undefined}>
        {SECTIONS.filter(({ isForPart }) => isForPart || !caller?.selector).map(({ path, name }) => (
          <Link key={path} href={path} aria-current={path === here ? "page" : undefined} onClick={close}>
            {name}
          </Link>
        ))}
      </nav>
      <button type="button" className="plain find" onClick={() => setOpen("palette")}>
        Search <kbd>Ctrl K</kbd>
      </button>
      <button type="button" className="plain who" onClick={() => setOpen("settings")}>
        {caller?.name || "Settings"}
      </button>
      {open === "palette" && <Palette close={close} />}
      {open === "settings" && <Settings close={close} />}
    </header>
  );
}
