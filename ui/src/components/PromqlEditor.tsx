// A form field for PromQL. CodeMirror is large, so it is loaded when the first field is shown.

import { type ReactNode, useEffect, useEffectEvent, useLayoutEffect, useRef, useState } from "react";
import type { Editor, EditorOptions } from "./promql/editor";
import "../styles/metrics.css";

interface Props {
  label: string;
  value: string;
  onChange: (value: string) => void;
  /** Called on Enter, and Shift+Enter then starts a new line. */
  onRun?: (value: string) => void;
  hint?: ReactNode;
  /** Announced to screen readers. The form itself must reject an empty value. */
  required?: boolean;
}

export function PromqlEditor({ label, value, onChange, onRun, hint, required = false }: Props) {
  const host = useRef<HTMLDivElement>(null);
  const [editor, setEditor] = useState<Editor>();
  const [hasFailed, setFailed] = useState(false);
  const change = useEffectEvent(onChange);
  const run = useEffectEvent((text: string): boolean => {
    onRun?.(text);
    return onRun !== undefined;
  });
  const currentValue = useEffectEvent(() => value);

  useEffect(() => {
    let created: Editor | undefined;
    let isMounted = true;
    import("./promql/editor").then(
      ({ createEditor }) => {
        if (!isMounted || !host.current) return;
        const options: EditorOptions = { label, required, value: currentValue(), change, run };
        created = createEditor(host.current, options);
        setEditor(created);
      },
      // The node may be down, or upgraded since the page was loaded. The form must stay usable.
      () => setFailed(true),
    );
    return () => {
      isMounted = false;
      created?.destroy();
    };
  }, [label, required]);

  // A passive effect could run after the next keystroke, and overwrite it.
  useLayoutEffect(() => editor?.setValue(value), [editor, value]);

  return (
    <div className="form-field promql">
      {/* A <label> cannot refer into a shadow root, so the editor has its own accessible name. */}
      <span className="promql-label" aria-hidden="true" onClick={() => editor?.focus()}>
        {label}
      </span>
      {hasFailed ? (
        <textarea
          aria-label={label}
          spellCheck={false}
          value={value}
          onChange={({ target }) => onChange(target.value)}
        />
      ) : (
        <div ref={host} className={editor ? "promql-input" : "promql-input loading"} />
      )}
      {hasFailed && <div className="form-hint">Completion could not be loaded. Reload the page to retry.</div>}
      {hint && <div className="form-hint">{hint}</div>}
    </div>
  );
}
