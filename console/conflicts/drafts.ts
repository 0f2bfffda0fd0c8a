/** The texts that the user writes to resolve conflicts. They outlive a visit to another page of the console. */
import type { ItemSource } from '../explorer/item-source.ts';
import { Store, useStore } from '../ui/state.ts';
import type { Conflict } from './versions.ts';

interface Draft {
  text: string;
  /** Of a merge: the winner's text that the user has seen. */
  winner?: string;
}

const drafts = new Store<ReadonlyMap<string, Draft>>(new Map());

addEventListener('beforeunload', (event) => {
  if (drafts.value.size > 0) event.preventDefault();
});

export function useDraft(
  { scope }: ItemSource,
  conflict: Conflict,
): [Draft | undefined, (draft: Draft | undefined) => void] {
  const name = `${scope.rid} ${conflict.id}`;
  const setDraft = (draft: Draft | undefined) => {
    const changed = new Map(drafts.value);
    if (draft === undefined) changed.delete(name);
    else changed.set(name, draft);
    drafts.set(changed);
  };
  return [useStore(drafts).get(name), setDraft];
}
