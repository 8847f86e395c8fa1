// Labels and matchers as badges. A resource appears under its display name.

import type { Labels } from "../../api/types";
import { ResourceLink } from "../../components/health";
import { Badge } from "../../components/layout";
import { equalityMatchers, formatMatcher, isEquality, type Matcher } from "./matchers";

export function MatcherBadges({ matchers }: { matchers: Matcher[] }) {
  const resource = matchers.find((matcher) => matcher.name === "resource_id" && isEquality(matcher) && matcher.value);
  const others = new Set(matchers.filter((matcher) => matcher !== resource).map(formatMatcher));
  return (
    <span className="tools">
      {resource && <ResourceLink id={resource.value} />}
      <span className="badges">
        {[...others].map((text) => (
          <Badge key={text}>{text}</Badge>
        ))}
      </span>
    </span>
  );
}

/** An alert, without the labels that only repeat its resource. */
export function AlertLabels({ labels: { alertname, ...labels } }: { labels: Labels }) {
  const isRedundant = ({ name, value }: Matcher) => name === "instance" && value === labels.resource_id;
  return (
    <span className="tools">
      {alertname && alertname !== "BellwetherHealth" && <b>{alertname}</b>}
      <MatcherBadges matchers={equalityMatchers(labels).filter((matcher) => !isRedundant(matcher))} />
    </span>
  );
}
