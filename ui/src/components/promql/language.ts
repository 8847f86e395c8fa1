// Completion and linting of PromQL. Suggestions come from the node, which limits them to the caller's scope.

import { PromQLExtension } from "@prometheus-io/codemirror-promql";
import { send, withTimeout } from "../../api/client";
import { now } from "../../base/clock";

/** A label such as `resource_id` can have 100,000 values, and the browser filters them on each keystroke. */
const MAX_SUGGESTIONS = 10_000;
/** Suggestions include the series of a job that runs once a day. */
const LOOKBACK_SECONDS = 86_400;

const STRING_OR_COMMENT = /"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`|#.*/g;
/** The start of a dashboard variable, or of an objective's `{{.window}}`. */
const PLACEHOLDER = /\$[\w{]|\[\[\w|\{\{\s*\./;

function fetchSuggestions(resource: RequestInfo, init?: RequestInit): Promise<Response> {
  const { pathname, searchParams } = new URL(String(resource), location.origin);
  searchParams.set("limit", `${MAX_SUGGESTIONS}`);
  // The extension's own lookback would use the browser's clock, which may be wrong.
  searchParams.set("start", `${Math.floor(now() / 1000) - LOOKBACK_SECONDS}`);
  return send(`${pathname}?${searchParams}`, { signal: withTimeout(init?.signal ?? undefined) });
}

/** A template is valid PromQL only after substitution, so its errors are left to the node. */
function canLint(expr: string): boolean {
  return expr.trim() !== "" && !PLACEHOLDER.test(expr.replace(STRING_OR_COMMENT, ""));
}

export function promqlLanguage(): PromQLExtension {
  const extension = new PromQLExtension();
  const lint = extension.getLinter().promQL();
  return extension
    .setComplete({ remote: { httpMethod: "GET", fetchFn: fetchSuggestions } })
    .setLinter({ promQL: () => (view) => (canLint(view.state.doc.toString()) ? lint(view) : []) });
}
