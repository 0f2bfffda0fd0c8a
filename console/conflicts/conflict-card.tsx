import { useState } from 'preact/hooks';
import { tolerate } from '../api/http.ts';
import { deleteItem, keyHeader, keyOf, readItem, type Scope, saveItem } from '../api/items.ts';
import { type Item, itemText, parseItem } from '../api/json.ts';
import { pathOf, sql } from '../api/sql.ts';
import { ask } from '../ui/dialog.tsx';
import { Diff } from '../ui/diff.tsx';
import { Editor } from '../ui/editor.tsx';
import { formatMs, formatTime } from '../ui/format.ts';
import { Badge, Button, Card, Empty, type Tone } from '../ui/parts.tsx';

interface Source {
  region: string | null;
  timeMs: number;
}

/** An entry of the conflicts feed with its details; see docs/conflicts.md. */
export interface Conflict {
  id: string;
  content: string;
  operationType: string;
  details: Source & { rule: string; winner: (Source & { content: string }) | null };
}

function explain({ rule, timeMs, winner }: Conflict['details'], path: string): string {
  const reasons: Record<string, string> = {
    timestamp: `Last writer wins: the winner was written ${formatMs((winner?.timeMs ?? timeMs) - timeMs)} later.`,
    path: `The higher number at ${path} wins.`,
    order: 'A fixed order decided, the same in every region.',
    delete: 'A delete wins over a concurrent update.',
    uniqueKey: 'Another item claimed the same unique key concurrently, and ranks higher.',
    failover: 'A forced failover fenced this write before it had replicated.',
    superseded: 'This write lost to a concurrent one, and the item has changed again since.',
  };
  return reasons[rule] ?? rule;
}

/** Makes `text` the item (empty: no item), unless `winner` has changed meanwhile. Then ends the conflict. */
async function resolve(scope: Scope, conflict: Conflict, winner: Item | null, text: string): Promise<void> {
  const { writer } = scope;
  const loser = parseItem(conflict.content);
  const key = keyOf(scope, loser);
  // Even an unchanged winner is written: a disconnected region may be discarding it as its own loser.
  if (text) await saveItem(writer, scope, parseItem(text), winner);
  else if (winner) await deleteItem(writer, scope, winner);
  else if (await readItem(writer, scope, String(loser.id), key))
    throw new Error('The item was created again. Review the conflict first.');
  await sql(writer, 'DELETE', pathOf(scope, 'conflicts', conflict.id), undefined, keyHeader(key)).catch(
    tolerate(404),
  );
}

export function ConflictCard({ scope, conflict, path }: { scope: Scope; conflict: Conflict; path: string }) {
  const { details } = conflict;
  const loser = parseItem(conflict.content);
  const winner = details.winner && parseItem(details.winner.content);
  const [winning, losing] = [itemText(winner), conflict.operationType === 'delete' ? '' : itemText(loser)];
  const [merge, setMerge] = useState<{ text: string; base: Item | null }>();
  const choice =
    (action: string, warning: string, text: string, base = winner) =>
    () =>
      ask({ title: `${action}?`, text: warning, action, run: () => resolve(scope, conflict, base, text) });
  return (
    <Card
      title={String(loser.id)}
      actions={<small class="muted">Partition key {keyOf(scope, loser).slice(1, -1)}</small>}
    >
      <p>{explain(details, path)}</p>
      <div class="columns">
        <Version
          label={details.rule === 'superseded' ? 'Current' : 'Winner'}
          tone="good"
          source={details.winner}
          text={winning}
          other={losing}
        />
        <Version label="Loser" tone="bad" source={details} text={losing} other={winning} />
      </div>
      {merge ? (
        <>
          <Editor
            label="Merged item"
            language="json"
            value={merge.text}
            onChange={(text) => setMerge({ ...merge, text })}
          />
          <div class="row">
            <Button
              kind="primary"
              disabled={!merge.text}
              onClick={choice(
                'Save the merge',
                'It replaces both versions in every region.',
                merge.text,
                merge.base,
              )}
            >
              Save the merge
            </Button>
            <Button onClick={() => setMerge(undefined)}>Cancel</Button>
          </div>
        </>
      ) : (
        <div class="row">
          <Button
            onClick={choice('Keep the winner', 'The losing version is discarded in every region.', winning)}
          >
            Keep the winner
          </Button>
          <Button
            onClick={choice('Restore the loser', 'It replaces the current version in every region.', losing)}
          >
            Restore the loser
          </Button>
          {scope.api === 'sql' ? (
            <Button onClick={() => setMerge({ text: itemText({ ...loser, ...winner }), base: winner })}>
              Edit a merge
            </Button>
          ) : (
            <small class="muted">
              These are the stored versions. To merge them, keep one and edit it in the explorer.
            </small>
          )}
        </div>
      )}
    </Card>
  );
}

interface VersionProps {
  label: string;
  tone: Tone;
  source: Source | null;
  text: string;
  other: string;
}

function Version({ label, tone, source, text, other }: VersionProps) {
  return (
    <div class="stack">
      <div class="row">
        <Badge tone={tone}>{label}</Badge>
        {source && (
          <>
            <strong>{source.region ?? 'Unknown region'}</strong>
            <small class="muted">{formatTime(source.timeMs)}</small>
          </>
        )}
      </div>
      {text ? <Diff text={text} other={other} tone={tone} /> : <Empty title="No item" />}
    </div>
  );
}
