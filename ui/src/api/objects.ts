// Types and messages that all kinds of configuration object share.

export interface Ownership {
  /** `api`, `config`, or the id of the source of a custom resource. */
  managed_by: string;
  declared_in?: string | null;
  version?: string | null;
  /** The selector of the team that the object belongs to. */
  scope?: string | null;
}

export interface NodeState {
  name: string;
  state: "ok" | "failed" | "stale" | "unreachable";
  problems: string[];
}

export const ownerName = ({ managed_by }: Ownership): string =>
  managed_by === "api" ? "API" : managed_by === "config" ? "Configuration" : managed_by;

/** Appends the object's scope, if it has one, to the description of its owner. */
export const withScope = (owner: string | undefined, { scope }: Pick<Ownership, "scope">): string =>
  [owner, scope && `Scope: ${scope}`].filter(Boolean).join(" · ");

/** Returns the toast for a save. It names the nodes that do not run the object; a stale node does run it. */
export function savedToast(subject: string, { nodes = [] }: { nodes?: NodeState[] }) {
  const behind = nodes
    .filter(({ state }) => state === "failed" || state === "unreachable")
    .map(({ name, state, problems }) =>
      state === "failed" ? `Node ${name} failed: ${problems.join("; ")}.` : `Node ${name} is unreachable.`,
    );
  return { text: [`Saved the ${subject}.`, ...behind].join(" "), isError: behind.length > 0 };
}
