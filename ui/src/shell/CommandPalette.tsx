import { type KeyboardEvent, useState } from "react";
import { Link, useLocation } from "wouter";
import type { Health } from "../api/types";
import { buildUrl, resourcePage } from "../base/url";
import { HealthIcon } from "../components/health";
import { Dialog } from "../components/layout";
import { useFleet } from "../live/fleet";
import type { Section } from "./sections";

const MAX_RESULTS = 10;

/** Command palette for jumping to a page or a resource. */
export function CommandPalette({ sections, close }: { sections: Section[]; close: () => void }) {
  const [[typed, setTyped], [, navigate], { rows, staleReason }] = [useState(""), useLocation(), useFleet()];
  const pages = sections.flatMap(({ name: section, tabs }) =>
    tabs.map(({ path, name }) => ({ path, name: name === section ? name : `${section} › ${name}` })),
  );
  const words = typed.toLowerCase().split(/\s+/).filter(Boolean);
  const matchesInput = (text: string) => words.every((word) => text.includes(word));
  const results: { path: string; name: string; id?: string; health?: Health }[] = pages.filter(({ name }) =>
    matchesInput(name.toLowerCase()),
  );
  if (words.length > 0) {
    const matches = rows.filter((row) => matchesInput(row.text));
    // Rank shorter ids first, as they match the input most closely.
    const nearest = matches.slice(0, 2000).sort((a, b) => a.text.length - b.text.length);
    for (const { resource_id: id, name, health_status: health } of nearest.slice(0, MAX_RESULTS)) {
      results.push({ path: resourcePage(id), name, id, health: staleReason ? undefined : health });
    }
    results.push({ path: buildUrl("/resources", { q: typed }), name: `All resources matching “${typed}”` });
  }
  const pressed = (event: KeyboardEvent<HTMLElement>) => {
    const focusable = [...(event.currentTarget.closest("dialog")?.querySelectorAll<HTMLElement>("input, li a") ?? [])];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) focusable[focusable.indexOf(event.currentTarget) + step]?.focus();
    else if (event.key === "Enter" && event.currentTarget === focusable[0] && results[0]) {
      navigate(results[0].path);
      close();
    } else return;
    event.preventDefault();
  };
  return (
    <Dialog title="Search" close={close}>
      <input
        className="full-width"
        aria-label="Search pages and resources"
        placeholder="Search pages and resources"
        value={typed}
        onChange={(event) => setTyped(event.target.value)}
        onKeyDown={pressed}
      />
      <ul className="results">
        {results.map(({ path, name, id, health }) => (
          <li key={path}>
            <Link href={path} className="with-icon" onClick={close} onKeyDown={pressed}>
              {health && <HealthIcon health={health} />}
              {name}
              {id !== name && <span className="muted">{id}</span>}
            </Link>
          </li>
        ))}
      </ul>
    </Dialog>
  );
}
