import { useSyncExternalStore } from "react";
import { Link } from "wouter";
import { useQuery } from "../api/useQuery";
import { liveState } from "../live/situation";
import type { Section, Tab } from "./sections";

function TabLink({ tab, isCurrent }: { tab: Tab; isCurrent: boolean }) {
  // A new type of resource adds a cell, and may give the tab its first data.
  const cells = useSyncExternalStore(liveState.subscribe, () => liveState.get().situation?.cells.length);
  const { data, failure } = useQuery(tab.hasData ? tab.path : null, 120, { load: tab.hasData, refetchOn: cells });
  // After a failure the tab is shown, so that its page can explain it.
  if (tab.hasData && !data && !failure && !isCurrent) return null;
  return (
    <Link href={tab.path} aria-current={isCurrent ? "page" : undefined}>
      {tab.name}
    </Link>
  );
}

export function Tabs({ section, current }: { section: Section; current?: Tab }) {
  if (section.tabs.length < 2) return null;
  return (
    <nav className="section-tabs" aria-label={section.name}>
      {section.tabs.map((tab) => (
        <TabLink key={tab.path} tab={tab} isCurrent={tab === current} />
      ))}
    </nav>
  );
}
