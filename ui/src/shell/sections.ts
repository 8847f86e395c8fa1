/** Navigation entries. Pages that need access to all resources are hidden from users with a label selector. */
export const SECTIONS = [
  { path: "/", name: "Overview", allowsSelector: true },
  { path: "/resources", name: "Resources", allowsSelector: true },
  { path: "/topology", name: "Topology", allowsSelector: true },
  { path: "/network", name: "Network", allowsSelector: true },
  { path: "/alerts", name: "Alerts", allowsSelector: false },
  { path: "/actions", name: "Actions", allowsSelector: true },
  { path: "/uptime", name: "Uptime", allowsSelector: true },
  { path: "/capacity", name: "Capacity", allowsSelector: true },
  { path: "/analysis", name: "Analysis", allowsSelector: true },
  { path: "/status-pages", name: "Status pages", allowsSelector: false },
  { path: "/explore", name: "Explore", allowsSelector: false },
  { path: "/dashboards", name: "Dashboards", allowsSelector: false },
  { path: "/kubernetes", name: "Kubernetes", allowsSelector: true },
  { path: "/cost", name: "Cost", allowsSelector: false },
  { path: "/cluster", name: "Cluster", allowsSelector: false },
];
