import { useState } from 'preact/hooks';
import { type Item, itemText, parseItem } from '../api/json.ts';
import { askToDelete } from '../ui/dialog.tsx';
import { Editor } from '../ui/editor.tsx';
import { Button, Card } from '../ui/parts.tsx';
import { setParams } from '../ui/state.ts';
import { perform } from '../ui/tasks.tsx';
import type { ItemSource } from './item-source.ts';

/** Edits an item, or without one creates it. */
export function ItemEditor({
  source,
  item,
  onReload,
}: {
  source: ItemSource;
  item?: Item;
  onReload?: () => void;
}) {
  const { scope } = source;
  // The ETag check uses the version that the text came from, whatever has been loaded since.
  const [base, setBase] = useState(item);
  const [text, setText] = useState(() => itemText(item ?? source.template));
  const save = () =>
    perform(`Save in ${scope.writer}`, async () => {
      const saved = await source.save(parseItem(text), base);
      setBase(saved);
      setParams({ ...source.addressOf(saved), view: undefined });
    });
  const remove = (current: Item) =>
    askToDelete(`the item ${source.addressOf(current).id}`, 'It is deleted in every region.', async () => {
      await source.remove(current);
      setParams({ id: undefined, key: undefined });
    });
  return (
    <Card
      title={base ? source.addressOf(base).id : 'New item'}
      actions={
        base && (
          <Button kind="quiet" onClick={() => setParams({ view: 'regions' })}>
            Compare regions
          </Button>
        )
      }
    >
      <Editor label="Item" language="json" value={text} onChange={setText} onSubmit={save} />
      <div class="row">
        <Button kind="primary" onClick={save}>
          Save in {scope.writer}
        </Button>
        {onReload && <Button onClick={onReload}>Reload</Button>}
        {base && <Button onClick={() => remove(base)}>Delete</Button>}
      </div>
      {base?._etag !== undefined && <small class="muted">ETag {String(base._etag)}</small>}
    </Card>
  );
}
