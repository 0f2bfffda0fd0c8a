/** Asks before the user leaves an edit that is not saved. */
import { useLayoutEffect, useRef } from 'preact/hooks';
import { ask } from '../ui/dialog.tsx';
import { navigate, route, routeGuards } from '../ui/state.ts';

interface Draft {
  isDirty: boolean;
  /** The parameters of the address whose change closes the editor. */
  params: string[];
}

const drafts = new Set<Draft>();

export function askToDiscard(proceed: () => void): void {
  ask({
    title: 'Discard your changes?',
    text: 'They are not saved.',
    action: 'Discard',
    isDestructive: true,
    isSilent: true,
    run: async () => proceed(),
  });
}

/** Lets the next navigation pass, because the edits are saved or their subject is deleted. */
export function releaseDrafts(): void {
  for (const draft of drafts) draft.isDirty = false;
}

routeGuards.add(({ page, params }) => {
  const now = route.value;
  const isLeft = (draft: Draft) =>
    page !== now.page || draft.params.some((name) => (params[name] || '') !== (now.params[name] || ''));
  if (![...drafts].some((draft) => draft.isDirty && isLeft(draft))) return false;
  askToDiscard(() => {
    releaseDrafts();
    navigate(page, params);
  });
  return true;
});

addEventListener('beforeunload', (event) => {
  if ([...drafts].some(({ isDirty }) => isDirty)) event.preventDefault();
});

/** Guards an editor, which a change of the container, the tab or one of `params` closes. */
export function useUnsaved(isDirty: boolean, ...params: string[]): void {
  const draft = useRef<Draft>({
    isDirty,
    params: ['database', 'container', 'tab', 'region', ...params],
  }).current;
  draft.isDirty = isDirty;
  useLayoutEffect(() => {
    drafts.add(draft);
    return () => void drafts.delete(draft);
  }, []);
}
