import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { etagOf, type Item, itemText } from '../api/json.ts';
import { askToDelete } from '../ui/dialog.tsx';
import { Editor } from '../ui/editor.tsx';
import { Button, Card, Empty, Loaded } from '../ui/parts.tsx';
import { route, setParams, useLoad, useSingleRun } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import { formatTime, isSameAddress } from './item-list.ts';
import type { ItemAddress, ItemSource } from './item-source.ts';
import { askToDiscard, releaseDrafts, useUnsaved } from './unsaved.ts';

interface Props {
  source: ItemSource;
  /** `before` is missing for a new item, and `after` for a deleted one. */
  onChange(before: Item | undefined, after: Item | undefined): void;
}

export function closeItem(): void {
  setParams({ id: undefined, key: undefined, view: undefined });
}

export function OpenItem({ address, ...props }: Props & { address: ItemAddress }) {
  const { scope } = props.source;
  const [reloads, setReloads] = useState(0);
  const loaded = useRef<Item | null>(null);
  // Once it has the item, the editor stays, even if another client deletes the item.
  const loading = useLoad(async () => {
    loaded.current ??= await props.source.read(scope.reader, address);
    return loaded.current;
  }, [reloads]);
  const reload = () => {
    loaded.current = null;
    setReloads(reloads + 1);
  };
  return (
    <Loaded from={loading}>
      {(item) =>
        item ? (
          <ItemEditor {...props} item={item} onReload={reload} />
        ) : (
          <div class="card">
            <Empty title={`${scope.reader} does not have this item`}>
              <div class="row">
                <Button onClick={() => setParams({ view: 'regions' })}>Compare regions</Button>
                <Button onClick={closeItem}>Close</Button>
              </div>
            </Empty>
          </div>
        )
      }
    </Loaded>
  );
}

/** Edits an item, or without one creates it. */
export function ItemEditor({
  source,
  item,
  onChange,
  onReload,
}: Props & { item?: Item; onReload?: () => void }) {
  const { scope } = source;
  // The check for a concurrent change uses the version that the text came from.
  const [{ base, text, savedText }, setDraft] = useState(() => {
    const text = item ? itemText(item) : source.template;
    return { base: item, text, savedText: text };
  });
  const buttons = useRef<HTMLDivElement>(null);
  // On a narrow page the editor opens above the grid.
  useLayoutEffect(() => {
    const card = buttons.current?.parentElement;
    const visibleTop = Math.max(0, card?.closest('main')?.getBoundingClientRect().top ?? 0);
    if (card && card.getBoundingClientRect().top < visibleTop) card.scrollIntoView();
  }, []);
  const isDirty = text !== savedText;
  useUnsaved(isDirty, 'id', 'key', 'view', 'elements');
  const save = useSingleRun(() =>
    perform(`Save in ${scope.writer}`, async () => {
      const sent = (!base && source.settle?.(text)) || text;
      setDraft((draft) => (draft.text === text ? { ...draft, text: sent } : draft));
      const saved = await source.save(sent, base);
      const savedText = itemText(saved);
      setDraft((draft) => ({ base: saved, savedText, text: draft.text === sent ? savedText : draft.text }));
      onChange(base, saved);
      const { params } = route.value;
      const isOpen = base ? isSameAddress(params, source.addressOf(base)) : params.view === 'new';
      // A new item, or one with a new id, has a new address.
      if (!isOpen || isSameAddress(params, source.addressOf(saved))) return;
      releaseDrafts();
      setParams({ ...source.addressOf(saved), view: undefined });
    }),
  );
  const remove = (current: Item) =>
    askToDelete(`the item ${source.addressOf(current).id}`, deletionText(source), async () => {
      await source.remove(current);
      onChange(current, undefined);
      releaseDrafts();
      closeItem();
    });
  const etag = base && etagOf(base);
  const remark = useLoad(async () => base && source.remark?.(base), [base]);
  return (
    <Card
      title={base ? source.addressOf(base).id : 'New item'}
      actions={
        <>
          {base && (
            <Button kind="quiet" onClick={() => setParams({ view: 'regions' })}>
              Compare regions
            </Button>
          )}
          <Button kind="quiet" onClick={closeItem}>
            Close
          </Button>
        </>
      }
    >
      <Editor
        label="Item"
        language="json"
        value={text}
        onChange={(value) => setDraft((draft) => ({ ...draft, text: value }))}
        onSubmit={save}
      />
      <div class="row" ref={buttons}>
        <Button kind="primary" onClick={save}>
          Save in {scope.writer}
        </Button>
        {onReload && <Button onClick={() => (isDirty ? askToDiscard(onReload) : onReload())}>Reload</Button>}
        {base && <Button onClick={() => remove(base)}>Delete</Button>}
        {isDirty && <small class="muted">Not saved</small>}
      </div>
      {scope.api === 'sql' && base && (
        <small class="muted">Last changed {formatTime(Number(base._ts))}</small>
      )}
      {remark.data && <small class="muted">{remark.data}</small>}
      {etag !== undefined && <small class="muted grow">ETag {etag}</small>}
    </Card>
  );
}

export function deletionText({ scope }: ItemSource): string {
  return `This deletes in every region.${scope.api === 'gremlin' ? ' A vertex takes its edges with it.' : ''}`;
}
