import { type Item, itemText } from '../api/json.ts';
import type { ItemSource } from '../explorer/item-source.ts';
import { ask } from '../ui/dialog.tsx';
import { Editor } from '../ui/editor.tsx';
import { formatTime } from '../ui/format.ts';
import { Badge, Button, Card } from '../ui/parts.tsx';
import { useDraft } from './drafts.ts';
import { type Conflict, resolve } from './versions.ts';

/** An item that has lost a unique value to another. It can return only with a value that is free. */
export function HiddenItem({
  source,
  conflict,
  item,
}: {
  source: ItemSource;
  conflict: Conflict;
  item: Item;
}) {
  const [draft, setDraft] = useDraft(source, conflict);
  const text = draft?.text ?? itemText(item);
  const { id, key } = source.addressOf(item);
  const { region, timeMs } = conflict.details;
  const choice = (action: string, warning: string, outcome: string | null) => () =>
    ask({
      title: `${action}?`,
      text: warning,
      action,
      run: () =>
        resolve(source, conflict, { winner: null, loser: item }, outcome).then(() => setDraft(undefined)),
    });
  return (
    <Card
      title={id}
      actions={source.scope.api === 'sql' && <small class="muted">Partition key {key.slice(1, -1)}</small>}
    >
      <p>
        Another item took the same unique value concurrently, so clients do not see this one. To bring it
        back, give it a value that is free.
      </p>
      <div class="row">
        <Badge tone="bad">Hidden</Badge>
        <strong>{region ?? 'Unknown region'}</strong>
        <small class="muted">{formatTime(timeMs)}</small>
      </div>
      <Editor
        label="Hidden item"
        language="json"
        value={text}
        onChange={(value) => setDraft({ text: value })}
      />
      <div class="row">
        <Button
          kind="primary"
          disabled={!text}
          onClick={choice('Bring the item back', 'It becomes visible in every region.', text)}
        >
          Bring the item back
        </Button>
        <Button onClick={choice('Discard the item', 'It is deleted in every region.', null)}>
          Discard the item
        </Button>
      </div>
    </Card>
  );
}
