import { Children, type ReactNode } from "react";
import { readable } from "../base/sentences";

/** Renders a sentence of the node, such as a help text or an error, with its code spans. */
export const withCode = (text: string): ReactNode =>
  // biome-ignore lint/suspicious/noArrayIndexKey: the parts never move
  text.split(/`([^`]*)`/).map((part, n) => (n % 2 ? <code key={n}>{part}</code> : readable(part)));

/** Applies `withCode` to the texts among a component's children. */
export const textsWithCode = (children: ReactNode): ReactNode =>
  Children.map(children, (child) => (typeof child === "string" ? withCode(child) : child));
