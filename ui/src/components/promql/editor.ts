// CodeMirror with Prometheus's PromQL extension.
//
// Invariant: the editor is in a shadow root. There CodeMirror uses constructed style sheets instead of a <style>
// element, which the Content Security Policy forbids.

import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  closeCompletion,
} from "@codemirror/autocomplete";
import { history, historyKeymap, insertNewlineAndIndent, standardKeymap } from "@codemirror/commands";
import { bracketMatching } from "@codemirror/language";
import { nextDiagnostic } from "@codemirror/lint";
import { Transaction } from "@codemirror/state";
import { EditorView, keymap, placeholder } from "@codemirror/view";
import { flushSync } from "react-dom";
import { promqlLanguage } from "./language";
import { theme } from "./theme";

export interface EditorOptions {
  label: string;
  required: boolean;
  value: string;
  change: (value: string) => void;
  /** Handles Enter. Returns false to start a new line instead. */
  run: (value: string) => boolean;
}

export interface Editor {
  /** Replaces the text without reporting a change. */
  setValue: (value: string) => void;
  focus: () => void;
  destroy: () => void;
}

/** Outside of the shadow root, typing `/` would look like a single-key shortcut. */
const hideTypingFromPage = EditorView.domEventObservers({
  keydown(event) {
    if (event.key.length === 1 && !event.ctrlKey && !event.metaKey) event.stopPropagation();
  },
});

/** Chrome would copy the colour of overtyped text into a `style` attribute, which violates the policy too. */
const overtypeWithoutStyle = EditorView.domEventHandlers({
  beforeinput(event, view) {
    // In a shadow root, Chrome's event has no target ranges. Other browsers do not have this method there.
    const selection = (view.root as Partial<Document>).getSelection?.();
    const range = selection?.rangeCount ? selection.getRangeAt(0) : undefined;
    const text = event.data;
    if (event.inputType !== "insertText" || !text || !range || range.collapsed) return false;
    const from = view.posAtDOM(range.startContainer, range.startOffset);
    const to = view.posAtDOM(range.endContainer, range.endOffset);
    const insert = view.state.toText(text);
    const replace = () =>
      view.state.update({
        changes: { from, to, insert },
        selection: { anchor: from + insert.length },
        userEvent: "input.type",
      });
    // One of the input handlers encloses the selection if a bracket is typed.
    const isHandled = view.state.facet(EditorView.inputHandler).some((handle) => handle(view, from, to, text, replace));
    if (!isHandled) view.dispatch(replace());
    return true;
  },
});

/** CodeMirror closes open suggestions on blur, but would still open those that were loading then. */
const closeLateSuggestions = EditorView.updateListener.of(({ view }) => {
  if (!view.root.activeElement) closeCompletion(view);
});

export function createEditor(host: HTMLElement, { label, required, value, change, run }: EditorOptions): Editor {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const language = promqlLanguage();
  const submit = (target: EditorView): boolean => {
    closeCompletion(target);
    return run(target.state.doc.toString());
  };
  const view = new EditorView({
    root,
    parent: root,
    doc: value,
    extensions: [
      language.asExtension(),
      theme,
      history(),
      bracketMatching(),
      closeBrackets(),
      // Nothing is preselected, so that Enter runs `up` instead of completing it to `uptime_seconds`.
      autocompletion({ icons: false, selectOnOpen: false }),
      placeholder("Type a metric or function name"),
      hideTypingFromPage,
      overtypeWithoutStyle,
      closeLateSuggestions,
      // Tab and Escape are handled only while suggestions are open. Otherwise they leave the field or the dialog.
      keymap.of([
        { key: "Enter", run: submit, shift: insertNewlineAndIndent },
        { key: "Tab", run: acceptCompletion },
        { key: "F8", run: nextDiagnostic },
        ...closeBracketsKeymap,
        ...standardKeymap,
        ...historyKeymap,
      ]),
      EditorView.lineWrapping,
      EditorView.contentAttributes.of({ "aria-label": label, "aria-required": `${required}`, tabindex: "0" }),
      EditorView.updateListener.of(({ transactions, state }) => {
        const isEdited = transactions.some((one) => one.docChanged && !one.annotation(Transaction.remote));
        // React would otherwise render later, and could pass an older text back to `setValue`.
        if (isEdited) flushSync(() => change(state.doc.toString()));
      }),
    ],
  });
  return {
    setValue(text) {
      if (text === view.state.doc.toString()) return;
      view.dispatch({
        changes: { from: 0, to: view.state.doc.length, insert: text },
        annotations: Transaction.remote.of(true),
      });
    },
    focus: () => view.focus(),
    destroy() {
      view.destroy();
      language.destroy();
    },
  };
}
