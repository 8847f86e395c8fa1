export interface Section {
  path: string;
  name: string;
  /** The permission without which the entry is hidden. */
  needs?: "canReadAll" | "canWrite" | "canConfigure";
}

/** Navigation entries. */
export const SECTIONS: Section[] = [
  { path: "/", name: "Overview" },
  { path: "/resources", name: "Resources" },
  { path: "/topology", name: "Topology" },
  { path: "/network", name: "Network" },
  { path: "/alerts", name: "Alerts" },
  { path: "/actions", name: "Actions" },
  { path: "/uptime", name: "Uptime" },
  { path: "/capacity", name: "Capacity" },
  { path: "/analysis", name: "Analysis" },
  { path: "/status-pages", name: "Status pages" },
  { path: "/explore", name: "Explore" },
  { path: "/dashboards", name: "Dashboards" },
  { path: "/kubernetes", name: "Kubernetes" },
  { path: "/cost", name: "Cost" },
  { path: "/cluster", name: "Cluster", needs: "canReadAll" },
];
