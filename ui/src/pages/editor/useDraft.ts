import { useRef, useState } from "react";
import { guessCheck } from "../../api/checks";
import { errorMessage } from "../../api/client";
import type { CheckForm, CheckGuess } from "../../api/schemas";
import { Store, useStore } from "../../base/store";
import { type Draft, initialCheck, targetOf, toDraft, withKey } from "./draft";

const GUESS_DELAY = 250;

interface State {
  draft: Draft;
  /** True for a new check until the user selects a kind. The kind and the target then follow the typed address. */
  isGuessing: boolean;
  typed: string;
  guess?: CheckGuess;
  targetError?: string;
}

/** Applies a guess, and retains what the user has changed since the previous one. */
function withGuess({ draft, guess: previous }: State, guess: CheckGuess): Draft {
  const next = toDraft(guess.declaration);
  const before = toDraft(previous?.declaration ?? {});
  const isSameKind = next.kind === draft.kind;
  const isEdited = (key: string) => JSON.stringify(draft.check[key]) !== JSON.stringify(before.check[key]);
  const edits = isSameKind ? Object.keys({ ...before.check, ...draft.check }).filter(isEdited) : [];
  const name = draft.resource.name === before.resource.name ? undefined : draft.resource.name;
  const type = isSameKind ? draft.resource.type : next.resource.type;
  const resource = { ...draft.resource, type, name: name ?? next.resource.name };
  const check = edits.reduce((keys, key) => withKey(keys, key, draft.check[key]), next.check);
  return { resource, kind: next.kind, check };
}

export type DraftEditor = ReturnType<typeof useDraft>;

/** Holds the draft, and fills it from the node's guess for the text that the user pastes. */
export function useDraft(initial: Draft, isNew: boolean) {
  const [store] = useState(
    () => new Store<State>({ draft: initial, isGuessing: isNew && initial.kind === "http", typed: "" }),
  );
  const update = (changes: Partial<State>) => store.set({ ...store.get(), ...changes });
  const pending = useRef<{ target: string; done?: Promise<void> }>(undefined);
  const guessNow = () => {
    const request = pending.current;
    if (!request) return;
    request.done ??= guessCheck(request.target).then(
      (guess) => {
        if (pending.current === request)
          update({ draft: withGuess(store.get(), guess), guess, targetError: undefined });
      },
      (error) => {
        request.done = undefined;
        if (pending.current === request) update({ targetError: errorMessage(error) });
      },
    );
    return request.done;
  };
  return {
    ...useStore(store),
    /** Reads the latest guess, which may have arrived after the last render. */
    hasExporterUrl: () => store.get().isGuessing && store.get().guess?.is_exporter === true,
    change: (changes: Partial<Draft>) => update({ draft: { ...store.get().draft, ...changes } }),
    setTarget(target: string, isPasted: boolean) {
      const request = target.trim() ? { target } : undefined;
      pending.current = request;
      update({ typed: target, targetError: undefined });
      setTimeout(() => pending.current === request && guessNow(), isPasted ? 0 : GUESS_DELAY);
    },
    async setKind(chosen: CheckForm) {
      if (pending.current) await guessNow();
      pending.current = undefined;
      const { draft, guess } = store.get();
      const resource = isNew ? { ...draft.resource, type: chosen.resource_type } : draft.resource;
      const target = targetOf(draft) ?? guess ?? targetOf(initial);
      const check = !isNew && chosen.name === initial.kind ? initial.check : initialCheck(chosen, target);
      update({ draft: { resource, kind: chosen.name, check }, isGuessing: false, targetError: undefined });
    },
    /** Returns the draft once it reflects the latest text, so that a quick Enter never saves an earlier target. */
    async settled(): Promise<Draft> {
      await guessNow();
      const { draft, targetError, isGuessing } = store.get();
      if (isGuessing && !pending.current) throw new Error("Enter a URL or address, or select another kind.");
      if (targetError) throw new Error(targetError);
      return draft;
    },
  };
}
