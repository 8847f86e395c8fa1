/** Navigation entries. Pages that need access to all resources are hidden from users with a label selector. */
export const SECTIONS = [
  { path: "/", name: "Overview", isForPart: true },
  { path: "/resources", name: "Resources", isForPart: true },
  { path: "/topology", name: "Topology", isForPart: true },
  { path: "/alerts", name: "Alerts", isForPart: false },
  { path: "/uptime", name: "Uptime", isForPart: true },
  { path: "/explore", name: "Explore", isForPart: false },
  { path: "/dashboards", name: "Dashboards", isForPart: false },
  { path: "/kubernetes", name: "Kubernetes", isForPart: true },
  { path: "/cost", name: "Cost", isForPart: false },
  { path: "/cluster", name: "Cluster", isForPart: false },
];
