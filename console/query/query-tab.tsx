/** Several queries side by side. Their texts outlive a reload; their results last while the container is open. */
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Scope } from '../api/items.ts';
import { fieldsOf } from '../api/json.ts';
import type { ItemSource } from '../explorer/item-source.ts';
import { useStored } from '../explorer/stored.ts';
import { askToDiscard, useUnsaved } from '../explorer/unsaved.ts';
import { ask, askToDelete } from '../ui/dialog.tsx';
import { Button } from '../ui/parts.tsx';
import { route, useLoad } from '../ui/state.ts';
import { pathsIn } from './completions.ts';
import { historyOf } from './history.ts';
import { type Draft, type Query, QueryPane } from './query-pane.tsx';
import { exampleOf, languagesOf } from './statements.ts';

interface Workspace {
  drafts: Draft[];
  current: number;
}

const isSame = (a: Query, b: Query) => a.language === b.language && a.text === b.text;

/** Goes to the tab that has the query, or else adds one. */
function withQuery({ drafts }: Workspace, query: Query, isAlwaysNew = false): Workspace {
  const existing = isAlwaysNew
    ? undefined
    : drafts.find((draft) => isSame(draft, query) && (!query.name || draft.name === query.name));
  if (existing) return { drafts, current: existing.id };
  const id = Math.max(0, ...drafts.map((draft) => draft.id)) + 1;
  const { language, text, name } = query;
  return { drafts: [...drafts, { id, language, text, name }], current: id };
}

async function samplePaths(source: ItemSource): Promise<string[]> {
  const { rows, continuation } = await source.list('');
  if (continuation !== undefined) source.release?.(continuation);
  return pathsIn(rows.map(fieldsOf));
}

function useSavedQueries(scope: Scope) {
  const [saved, setSaved, readSaved] = useStored<Query[]>(localStorage, 'savedQueries', scope, () => []);
  // Another browser tab may have saved a query since this one loaded the list.
  const others = (name?: string) => readSaved().filter((query) => query.name !== name);
  const askToSave = ({ language, text, name = '' }: Query, onSaved: (name: string) => void) =>
    ask({
      title: 'Save the query',
      text: 'This browser keeps it for this container.',
      action: 'Save',
      initial: { name },
      fields: () => [{ name: 'name', label: 'Name' }],
      async run(values) {
        if (values.name !== name && readSaved().some((query) => query.name === values.name))
          throw new Error('Another saved query has this name.');
        if (!setSaved([...others(values.name), { language, text, name: values.name }]))
          throw new Error("The browser's storage is full.");
        onSaved(values.name);
      },
    });
  const askToForget = ({ name }: Query) =>
    askToDelete(`the saved query ${name}`, 'Its text stays in this tab.', async () => setSaved(others(name)));
  return { saved, askToSave, askToForget };
}

export function QueryTab({
  scope,
  source,
  isShown,
}: {
  scope: Scope;
  source?: ItemSource;
  isShown: boolean;
}) {
  const blank = { language: scope.api, text: exampleOf(scope.api, scope) };
  const { language, query } = route.value.params;
  const linked = query && {
    language: languagesOf(scope).find((name) => name === language) ?? scope.api,
    text: query,
  };
  const fresh = () => withQuery({ drafts: [], current: 0 }, linked || blank);
  const [workspace, store] = useStored(sessionStorage, 'queryTabs', scope, fresh);
  const [isLost, setLost] = useState(false);
  const setWorkspace = (next: Workspace) => setLost(!store(next));
  useUnsaved(isLost);
  const { drafts, current } = workspace;
  useLayoutEffect(() => {
    const isOpen = linked && drafts.some(({ text }) => text.includes(linked.text));
    if (linked && !isOpen) setWorkspace(withQuery(workspace, linked));
  }, [query]);
  const { saved, askToSave, askToForget } = useSavedQueries(scope);
  const paths = useLoad(
    async () => (isShown && source ? samplePaths(source) : []),
    [isShown, source === undefined],
  );
  const change = (id: number, changes: Partial<Query>) =>
    setWorkspace({
      current,
      drafts: drafts.map((draft) => (draft.id === id ? { ...draft, ...changes } : draft)),
    });
  const close = (draft: Draft) => {
    const rest = drafts.filter((other) => other !== draft);
    const proceed = () =>
      setWorkspace({ drafts: rest, current: draft.id === current ? (rest.at(-1)?.id ?? 0) : current });
    const isKept = [blank, ...saved, ...historyOf(scope)].some((kept) => isSame(kept, draft));
    if (isKept || draft.text.trim() === '') proceed();
    else askToDiscard(proceed);
  };
  const titleOf = ({ id, name }: Draft) => name ?? `Query ${id}`;
  return (
    <>
      <nav class="row query-tabs" aria-label="Queries">
        {drafts.map((draft) => (
          <span key={draft.id} class={draft.id === current ? 'current' : undefined}>
            <button
              type="button"
              aria-current={draft.id === current}
              onClick={() => setWorkspace({ drafts, current: draft.id })}
            >
              {titleOf(draft)}
            </button>
            {drafts.length > 1 && (
              <Button label={`Close ${titleOf(draft)}`} onClick={() => close(draft)}>
                ×
              </Button>
            )}
          </span>
        ))}
        <Button kind="quiet" onClick={() => setWorkspace(withQuery(workspace, blank, true))}>
          New query
        </Button>
      </nav>
      {drafts.map((draft) => (
        <QueryPane
          key={draft.id}
          {...{ scope, source, draft, saved }}
          isShown={isShown && draft.id === current}
          paths={paths.data ?? []}
          onChange={(changes) => change(draft.id, changes)}
          onOpen={(opened) => setWorkspace(withQuery(workspace, opened))}
          onSave={() => askToSave(draft, (name) => change(draft.id, { name }))}
          onForget={() => askToForget(draft)}
        />
      ))}
    </>
  );
}
