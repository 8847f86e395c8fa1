import { X } from "lucide-react";
import { createContext, type ReactNode, useEffect, useId, useRef } from "react";
import type { QueryState } from "../api/useQuery";
import { Store } from "../base/store";
import { textsWithCode } from "./withCode";

/** The page's part of the tab title, shown after the overall status. */
export const pageTitle = new Store("");

export function useTitle(title: string): void {
  useEffect(() => pageTitle.set(title), [title]);
}

/** Page title with page-level actions. */
export function Heading({ title, mark, children }: { title: string; mark?: ReactNode; children?: ReactNode }) {
  useTitle(title);
  return (
    <div className="heading">
      <h1>
        {mark}
        <span>{title}</span>
      </h1>
      <div className="tools">{children}</div>
    </div>
  );
}

export function Card({ title, tools, children }: { title: string; tools?: ReactNode; children: ReactNode }) {
  return (
    <section className="card">
      <header>
        <h2>{title}</h2>
        {tools && <div className="tools">{tools}</div>}
      </header>
      {children}
    </section>
  );
}

export function Warning({ children }: { children: ReactNode }) {
  return (
    <p className="inline-warning" role="status">
      {textsWithCode(children)}
    </p>
  );
}

export const Hint = ({ children }: { children: ReactNode }) => <p className="muted">{textsWithCode(children)}</p>;

/** Takes the place of an empty list: says what belongs there, and offers the next step. */
export function Empty({ title, action, children }: { title: string; action?: ReactNode; children?: ReactNode }) {
  return (
    <div className="empty-state">
      <b>{title}</b>
      {children && <p className="muted">{children}</p>}
      {action && <div className="tools">{action}</div>}
    </div>
  );
}

/** A short attribute, such as a label or a state. */
export function Badge({ title, children }: { title?: string; children: ReactNode }) {
  return (
    <span className="badge" title={title}>
      {children}
    </span>
  );
}

/** Renders a query's loading, error or data state. Missing data never looks like an empty result. */
export function QueryView<T>({ query, children }: { query: QueryState<T>; children: (data: T) => ReactNode }) {
  const { data, failure } = query;
  return (
    <>
      {failure && (
        <Warning>
          {data === undefined ? "" : "This data is out of date. "}
          {failure.message.replace(/^./, (first) => first.toUpperCase())}
        </Warning>
      )}
      {data === undefined ? !failure && <p className="muted loading">Loading…</p> : children(data)}
    </>
  );
}

/** Labelled values shown side by side. */
export function StatList({ all }: { all: [string, ReactNode, ReactNode?][] }) {
  return (
    <dl className="stat-list">
      {all.map(([name, value, note]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd className="large-value">{value}</dd>
          {note && <dd className="muted">{note}</dd>}
        </div>
      ))}
    </dl>
  );
}

export interface Column<T> {
  name: string;
  cell: (row: T) => ReactNode;
  /** `number` columns are right-aligned, and a `wide` column takes the remaining width. */
  kind?: "number" | "wide";
}

interface TableProps<T> {
  rows: T[];
  columns: Column<T>[];
  id: (row: T) => string | number;
  /** Shown instead of an empty table. */
  emptyText?: ReactNode;
  /** An `Empty`, for a table that is the subject of its page. */
  empty?: ReactNode;
}

/** A table for short lists. On narrow screens each row becomes a block. */
export function Table<T>({ rows, columns, id, emptyText, empty }: TableProps<T>) {
  if (rows.length === 0) return empty ?? <Hint>{emptyText}</Hint>;
  return (
    <table className={columns.length > 3 ? "table stacks" : "table"}>
      <thead>
        <tr>
          {columns.map(({ name, kind }) => (
            <th key={name} className={kind} scope="col">
              {name === "Actions" ? <span className="sr-only">{name}</span> : name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => (
          <tr key={id(row)} data-id={id(row)}>
            {columns.map(({ name, kind, cell }) => (
              <td key={name} className={kind} data-name={name}>
                {cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

/** Closes the surrounding dialog, if there is one. */
export const CloseDialog = createContext<(() => void) | undefined>(undefined);

interface DialogProps {
  title: string;
  close: () => void;
  wide?: boolean;
  children: ReactNode;
}

/** A modal dialog that is open while mounted. It traps the focus and restores it on close. */
export function Dialog({ title, close, wide, children }: DialogProps) {
  const [dialog, id] = [useRef<HTMLDialogElement>(null), useId()];
  useEffect(() => {
    const before = document.activeElement;
    dialog.current?.showModal();
    dialog.current?.querySelector<HTMLElement>("input, textarea, select")?.focus();
    return () => (before instanceof HTMLElement ? before.focus() : undefined);
  }, [dialog]);
  return (
    <dialog
      ref={dialog}
      aria-labelledby={id}
      className={wide ? "wide-dialog" : undefined}
      // React also reports the close of a dialog within this one.
      onClose={({ target, currentTarget }) => target === currentTarget && close()}
    >
      <div className="heading">
        <h2 id={id}>{title}</h2>
        <button type="button" className="icon-button" aria-label="Close" onClick={close}>
          <X />
        </button>
      </div>
      <CloseDialog value={close}>{children}</CloseDialog>
    </dialog>
  );
}

interface SelectProps {
  label: string;
  value: string;
  /** Option labels by value. */
  options: Record<string, string>;
  onChange: (value: string) => void;
}

export function Select({ label, value, options, onChange }: SelectProps) {
  return (
    <select aria-label={label} value={value} onChange={(event) => onChange(event.target.value)}>
      {Object.entries(Object.hasOwn(options, value) ? options : { [value]: value, ...options }).map(([key, name]) => (
        <option key={key} value={key}>
          {name}
        </option>
      ))}
    </select>
  );
}
