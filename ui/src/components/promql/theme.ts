// The editor's styles. CSS variables are inherited by a shadow root, so one theme serves light and dark.

import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";

const MONOSPACE = "ui-monospace, monospace";

const layout = EditorView.theme({
  // The host element draws the focus ring.
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: MONOSPACE, lineHeight: "inherit", maxHeight: "40vh" },
  ".cm-content": { padding: "var(--space-1) 0", caretColor: "var(--text)" },
  ".cm-line": { padding: "0 var(--space-3)" },
  ".cm-placeholder": { color: "var(--muted)" },
  "&.cm-focused .cm-matchingBracket": { backgroundColor: "var(--line)" },
  ".cm-tooltip-below": { marginTop: "var(--space-2)" },
  ".cm-tooltip": {
    border: "1px solid var(--border)",
    borderRadius: "var(--radius)",
    color: "var(--text)",
    backgroundColor: "var(--card)",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: MONOSPACE, maxHeight: "16em", borderRadius: "inherit" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "var(--space-1) var(--space-3)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li:hover": { background: "var(--subtle)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li[aria-selected]": { color: "var(--card)", background: "var(--link)" },
  ".cm-completionMatchedText": { fontWeight: "700", textDecoration: "none" },
  ".cm-completionDetail": { marginLeft: "var(--space-3)", fontSize: "var(--text-sm)" },
  // The default underline is a `data:` image, which the Content Security Policy forbids.
  ".cm-lintRange": { backgroundImage: "none !important", textDecoration: "underline wavy var(--CRITICAL)" },
  ".cm-diagnostic-error": { borderLeftColor: "var(--CRITICAL)" },
});

const syntax = HighlightStyle.define([
  { tag: [tags.keyword, tags.logicOperator, tags.function(tags.variableName)], color: "var(--link)" },
  { tag: tags.labelName, color: "var(--syntax-label)" },
  { tag: [tags.string, tags.number], color: "var(--syntax-literal)" },
  { tag: tags.comment, color: "var(--muted)" },
]);

export const theme: Extension = [layout, syntaxHighlighting(syntax)];
